//go:build integration

package jobs

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/jobs/tally"
	"github.com/millstream-io/millstream/tests/stateful"
)

// timeBytes stand before the value in a row: the time of the record that made it.
const timeBytes = 8

// evidence is what a run has left.
type evidence struct {
	logs map[string]*stateful.Changelog // what is committed of changelogs and outputs, by "topic/partition"
	dbs  []stateful.Database            // the rows of the program that had all tasks in the end
}

func (r *run) changelogs() (topics []string) {
	for _, s := range r.topo.Graph().Stores {
		topics = append(topics, s.Changelog)
	}
	return topics
}

// gather reads the topics, and the rows of a program that has ended.
func (r *run) gather(dir string) evidence {
	r.t.Helper()
	topics := append(r.changelogs(), r.app+tally.Seen, r.app+tally.Totals)
	first, _, _ := strings.Cut(r.address, ",")
	return evidence{stateful.ReadAll(r.t, first, topics...), stateful.Left(r.t, dir)}
}

// records are those of a topic, partition after partition.
func (e evidence) records(topic string) (all []*kgo.Record) {
	for p := range partitions {
		all = append(all, e.logs[fmt.Sprint(topic, "/", p)].Records...)
	}
	return all
}

// table is the last value of each key of a changelog, without its time.
func (e evidence) table(topic string) map[string][]byte {
	last := map[string][]byte{}
	for _, r := range e.records(topic) {
		if delete(last, string(r.Key)); r.Value != nil {
			last[string(r.Key)] = r.Value[timeBytes:]
		}
	}
	return last
}

// verdict ends the test where there are faults.
func verdict(t *testing.T, when string, faults []error) {
	t.Helper()
	if len(faults) > 0 {
		t.Fatalf("%s: %d faults, the first ones %v", when, len(faults), faults[:min(5, len(faults))])
	}
}

// verify returns the differences between the evidence and what follows from the input. once forbids duplicate outputs.
func (r *run) verify(e evidence, once bool) []error {
	return slices.Concat(r.verifyRows(e), r.verifyResults(e), r.verifyOutputs(e, once))
}

// verifyRows wants a database of each task, which is the replay of its whole changelogs.
func (r *run) verifyRows(e evidence) []error {
	faults := stateful.Compare(e.dbs, e.logs, false)
	marked := 0
	for _, db := range e.dbs {
		for _, s := range db.Mark.GetStores() {
			marked++
			l := e.logs[s.Changelog+"/"+db.Task[strings.LastIndexByte(db.Task, '_')+1:]]
			if n := len(l.Records); n > 0 && l.Records[n-1].Offset >= int64(s.ChangelogNext) {
				faults = append(faults, fmt.Errorf("%s: store %s ends at %d, before its changelog", db.Task, s.Name, s.ChangelogNext))
			}
		}
	}
	if want := partitions * len(r.topo.Graph().Stores); marked != want {
		faults = append(faults, fmt.Errorf("the disk has %d partitions of stores, and not %d", marked, want))
	}
	return faults
}

// verifyResults wants each order counted once in each changelog that has results.
func (r *run) verifyResults(e evidence) (faults []error) {
	want := map[string]map[string][]byte{"counted": {}, "paid": {}, "windows": {}}
	for c := range customers {
		want["counted"][tally.Counter(customer(c))], _ = json.Marshal(tally.Progress{Orders: r.sent}) // numbers cannot fail
		want["paid"][customer(c)] = binary.BigEndian.AppendUint64(nil, uint64(r.sent))
		each := int64(tally.Window / tick)
		for first := int64(0); first < r.sent; first += each {
			row := append(binary.BigEndian.AppendUint64(nil, uint64(r.timeOf(first).UnixMilli())), customer(c)...)
			want["windows"][string(row)] = binary.BigEndian.AppendUint64(nil, uint64(min(each, r.sent-first)))
		}
	}
	for store, rows := range want {
		got := e.table(r.app + "-" + store + "-changelog")
		if len(got) != len(rows) {
			faults = append(faults, fmt.Errorf("store %s has %d rows, and not %d", store, len(got), len(rows)))
		}
		for key, value := range rows {
			if !slices.Equal(got[key], value) {
				faults = append(faults, fmt.Errorf("store %s has %q for %q, and not %q", store, got[key], key, value))
			}
		}
	}
	return faults
}

// verifyOutputs wants every order and every total in its topic, the first time in order.
func (r *run) verifyOutputs(e evidence, once bool) (faults []error) {
	for topic, numberOf := range map[string]func([]byte) int64{
		tally.Seen: func(value []byte) int64 { return int64(binary.BigEndian.Uint64(value)) },
		tally.Totals: func(value []byte) int64 {
			var p tally.Progress
			_ = json.Unmarshal(value, &p) // then its number is none
			return p.Orders - 1
		},
	} {
		next := map[string]int64{}
		for _, record := range e.records(r.app + topic) {
			key, n := string(record.Key), numberOf(record.Value)
			if n > next[key] || n < 0 || once && n < next[key] {
				faults = append(faults, fmt.Errorf("%s has number %d of %s where %d is next", topic, n, key, next[key]))
			}
			next[key] = max(next[key], n+1)
		}
		if ends := slices.Collect(maps.Values(next)); !slices.Equal(ends, slices.Repeat([]int64{r.sent}, customers)) {
			faults = append(faults, fmt.Errorf("%s has %v of each customer, and not %d", topic, ends, r.sent))
		}
	}
	return faults
}

// copied is evidence that can be spoiled.
func (e evidence) copied() evidence {
	c := evidence{logs: map[string]*stateful.Changelog{}, dbs: slices.Clone(e.dbs)}
	for name, l := range e.logs {
		c.logs[name] = &stateful.Changelog{End: l.End, Records: slices.Clone(l.Records)}
	}
	for i := range c.dbs {
		c.dbs[i].Rows = maps.Clone(c.dbs[i].Rows)
	}
	return c
}

// checkVerifier is the negative control: it corrupts valid evidence in one way at a time, and expects the matching check to fail.
func (r *run) checkVerifier(sound evidence) {
	outputs := func(once bool) func(evidence) []error {
		return func(e evidence) []error { return r.verifyOutputs(e, once) }
	}
	edit := func(topic string, f func([]*kgo.Record) []*kgo.Record) func(*evidence) {
		return func(e *evidence) { l := e.logs[r.app+topic+"/0"]; l.Records = f(l.Records) }
	}
	first := func(l []*kgo.Record) []*kgo.Record { return l[1:] }
	last := func(l []*kgo.Record) []*kgo.Record { return l[:len(l)-1] }
	twice := func(l []*kgo.Record) []*kgo.Record { return append(l, l[0]) }
	later := func(l []*kgo.Record) []*kgo.Record {
		return append(l, &kgo.Record{Key: l[0].Key, Value: make([]byte, 2*timeBytes), Offset: 1 << 40})
	}
	for name, c := range map[string]struct {
		spoil  func(*evidence)
		verify func(evidence) []error
	}{
		"a task without rows":           {func(e *evidence) { e.dbs = e.dbs[1:] }, r.verifyRows},
		"rows that are lost":            {func(e *evidence) { clear(e.dbs[0].Rows) }, r.verifyRows},
		"a change that is not logged":   {edit("-paid-changelog", last), r.verifyRows},
		"a change that is not in a row": {edit("-paid-changelog", later), r.verifyRows},
		"a wrong count":                 {edit("-counted-changelog", later), r.verifyResults},
		"a wrong join":                  {edit("-paid-changelog", later), r.verifyResults},
		"a wrong window":                {edit("-windows-changelog", later), r.verifyResults},
		"a first output that is lost":   {edit(tally.Seen, first), outputs(false)},
		"a last output that is lost":    {edit(tally.Totals, last), outputs(false)},
		"an output twice":               {edit(tally.Seen, twice), outputs(true)},
	} {
		e := sound.copied()
		if c.spoil(&e); len(c.verify(e)) == 0 {
			r.t.Errorf("%s: not found", name)
		}
	}
}
