package index

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

func distinct(o record.Offset) string { return "k." + strconv.Itoa(int(o)) }

// Goal: beyond the most subjects, reading goes on and what needs them says why not. Method: pass a low limit, and purge.
func TestTooManySubjects(t *testing.T) {
	t.Parallel()
	x := begin(t, Options{MaxSubjects: 100, Limits: Limits{MaxPerSubject: 1}})
	fill(x, 5000, distinct)
	if _, err := x.LastPerSubject(nil); !errors.Is(err, fault.PolicyViolation) || len(x.subjects.named) > 0 {
		t.Fatalf("%d subjects in memory: %v", len(x.subjects.named), err)
	}
	f := NewFilter("k.50", "k.4500")
	e, _ := x.Next(f, 51)
	if last, _ := x.Last(f); e.Offset != 4500 || last != 4500 || x.Count(f, 0) != 2 {
		t.Fatalf("next %+v, last %d", e, last)
	}
	if went, end := x.Purge(nil, 0, 0); went != 5000 || end != 5000 {
		t.Fatalf("%d are purged, up to %d", went, end)
	}
	fill(x, 5010, distinct)
	if n, last := x.Subject("k.5003"); n != 1 || last != 5003 || x.SubjectsErr() != nil {
		t.Errorf("after a purge %d records, the last %d: %v", n, last, x.SubjectsErr())
	}
}

// Goal: a work queue's subjects do not pile up, and a limit beyond what a subject knows by heart holds. Method: many blocks of each.
func TestSubjectsStayBounded(t *testing.T) {
	t.Parallel()
	x := begin(t, Options{Limits: Limits{MaxRecords: 10}})
	if fill(x, 3*blockOffsets+1, distinct); len(x.subjects.named) > 11 || len(x.blocks) > 2 {
		t.Errorf("%d subjects and %d blocks for 10 records", len(x.subjects.named), len(x.blocks))
	}
	x = begin(t, Options{Limits: Limits{MaxPerSubject: 5 * maxOwn}})
	if fill(x, long, rare); x.Count(NewFilter("often.3"), long-10*5*maxOwn) != 5*maxOwn || x.Records() != 10*5*maxOwn+2 {
		t.Errorf("%d records", x.Records())
	}
}

// Goal: very long keys and ids take bounded room, and are still told apart; ids are bounded in number. Method: differ in the last byte.
func TestLongNamesAndManyIDs(t *testing.T) {
	t.Parallel()
	x, stem := begin(t, Options{MaxIDs: 2, Limits: Limits{MaxPerSubject: 1, DuplicateWindow: time.Hour}}), strings.Repeat("k", 9000)
	for o, end := range []string{"a", "b", "c"} {
		name := []byte(stem + end)
		x.Add(noon, &record.Record{
			Offset: record.Offset(o), TimestampMs: noon.UnixMilli(), Key: name, Headers: []record.Header{{Key: nats.HeaderMsgID, Value: name}},
		})
	}
	if e, _ := x.Next(NewFilter(stem+"b"), 0); e.Offset != 1 || len(e.Subject) != MaxSubjectBytes || len(x.LastID()) != MaxSubjectBytes {
		t.Errorf("offset %d, a subject of %d bytes, an id of %d", e.Offset, len(e.Subject), len(x.LastID()))
	}
	_, first := x.Duplicate(noon, []byte(stem+"a"))
	if o, _ := x.Duplicate(noon, []byte(stem+"b")); first || o != 1 {
		t.Errorf("the first id is known: %t; the second is at %d", first, o)
	}
}

// Goal: records that take the offsets of lost ones are not removed in their stead. Method: a checkpoint beyond the end of the log.
func TestLogShorterThanCheckpoint(t *testing.T) {
	t.Parallel()
	x, table := begin(t, Options{}), map[string][]byte{}
	fill(x, 10, distinct)
	x.Remove(2)
	x.Remove(7)
	apply(table, x.Changes())
	for _, end := range []record.Offset{5, 10} {
		x = begin(t, Options{End: end}, rowsOf(table)...)
		if fill(x, 10, distinct); x.Has(2) || !x.Has(7) || x.Unsaved() != (end == 5) {
			t.Fatalf("the log ends at %d: removed %v", end, x.Removed(9))
		}
		apply(table, x.Changes())
	}
}

// Goal: what one replica's log lacked does not come back with another's. Method: a checkpoint over a compacted log, then the whole one.
func TestLessCompactedLog(t *testing.T) {
	t.Parallel()
	o := Options{End: 3, Limits: Limits{MaxPerSubject: 1}}
	x := begin(t, o)
	x.Add(noon, &record.Record{Offset: 0, Key: []byte("a")})
	x.Add(noon, &record.Record{Offset: 2, Key: []byte("b")})
	x = begin(t, o, x.Changes()...)
	if fill(x, 3, func(o record.Offset) string { return "abb"[o : o+1] }); x.Has(1) || x.Records() != 2 {
		t.Errorf("%d records", x.Records())
	}
}

// Goal: compaction is a limit for each subject. Method: a table.
func TestLimitsOf(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		topic config.Topic
		want  Limits
	}{
		{config.Default(), Limits{}},
		{config.Topic{Compact: true, KeepPerKey: 5, RetentionMs: 7}, Limits{MaxPerSubject: 5, MaxAge: 7 * time.Millisecond}},
		{config.Topic{Compact: true, KeepPerKey: 5, Stream: &config.Stream{MaxPerSubject: 2}}, Limits{MaxPerSubject: 2}},
		{config.Topic{KeepPerKey: 1, Stream: &config.Stream{MaxPerSubject: 2, MaxBytes: 9}}, Limits{MaxPerSubject: 2, MaxBytes: 9}},
	} {
		if got := LimitsOf(&c.topic); got != c.want {
			t.Errorf("%+v, want %+v", got, c.want)
		}
	}
}

var workloads = map[string]Limits{"unlimited": {}, "per-subject=1": {MaxPerSubject: 1}, "records=1000": {MaxRecords: 1000}}

// adder returns what adds the next record, of 100 subjects in turn.
func adder(x *Index) func() {
	var keys [100][]byte
	for i := range keys {
		keys[i] = []byte("eu.customer" + strconv.Itoa(i))
	}
	r := &record.Record{TimestampMs: noon.UnixMilli(), Value: make([]byte, 1024)}
	return func() {
		r.Offset, r.Key = x.End(), keys[x.End()%100]
		x.Add(noon, r)
	}
}

// Goal: a record of a known subject allocates nothing but its share of a block. Method: count over two blocks.
func TestAddDoesNotAllocate(t *testing.T) {
	for name, limits := range workloads {
		if n := testing.AllocsPerRun(2*blockOffsets, adder(begin(t, Options{Prefix: "orders.", Limits: limits}))); n != 0 {
			t.Errorf("%s: %v allocations", name, n)
		}
	}
}

func BenchmarkAdd(b *testing.B) {
	for name, limits := range workloads {
		b.Run(name, func(b *testing.B) {
			add := adder(begin(b, Options{Prefix: "orders.", Limits: limits, Open: new(disk).open}))
			b.ReportAllocs()
			for b.Loop() {
				add()
			}
		})
	}
}

// Goal: gaps of any length take bounded memory and time, also in a rebuild. Method: many long gaps, and one of 2^60 offsets.
func TestLongGaps(t *testing.T) {
	t.Parallel()
	const records, last = 100, 1 << 60
	build := func(rows ...state.StateRow) *Index {
		x := begin(t, Options{End: last + 1, StoresGaps: true}, rows...)
		for i := range record.Offset(records) {
			x.Add(noon, &record.Record{Offset: i << 34, Key: []byte("k")})
		}
		x.Add(noon, &record.Record{Offset: last, Key: []byte("k")})
		return x
	}
	x := build()
	x.Remove(1 << 34)
	rows := x.Changes()
	if x = build(rows...); len(rows) > 3*records+3 || x.Records() != records || x.Has(1<<34) || !x.Has(last) {
		t.Errorf("%d rows, %d records", len(rows), x.Records())
	}
	if x.Trim(last); x.Evicted(0, last) != records-1 {
		t.Errorf("%d are evicted", x.Evicted(0, last))
	}
}

// Goal: a record in a gap never comes back, and a gap hides no record that is written after the log has lost it. Method: rebuilds from a
// log that is less compacted, and from one that ends in the gap and grows again, with every prefix of its next checkpoint.
func TestGapsOfOtherLogs(t *testing.T) {
	t.Parallel()
	const compacted, cut, fresh, last = 1 << 27, 1<<28 + 5, 1 << 29, 1 << 30
	build := func(table map[string][]byte, end record.Offset, offsets ...record.Offset) *Index {
		x := begin(t, Options{End: end, StoresGaps: true}, rowsOf(table)...)
		for _, o := range offsets {
			x.Add(noon, &record.Record{Offset: o, Key: []byte("k")})
		}
		x.Advance(end)
		return x
	}
	table := map[string][]byte{}
	for _, row := range build(table, last+1, 0, last).Changes() {
		table[string(row.Key)] = row.Value
	}
	if x := build(table, last+1, 0, compacted, cut-1, last); len(table) > 4 || x.Records() != 2 {
		t.Fatalf("%d rows, %d records", len(table), x.Records())
	}
	x := build(table, cut, 0)
	x.Add(noon, &record.Record{Offset: cut, Key: []byte("k")})
	x.Add(noon, &record.Record{Offset: fresh, Key: []byte("k")})
	var rebuilt *Index
	for _, row := range x.Changes() {
		table[string(row.Key)] = row.Value
		if rebuilt = build(table, cut, 0, compacted, cut-1); rebuilt.Records() != 1 {
			t.Errorf("after row %q: %d records", row.Key, rebuilt.Records())
		}
	}
	if rebuilt = build(table, fresh+1, 0, compacted, cut-1, cut, fresh); rebuilt.Records() != 3 || !rebuilt.Has(cut) || !rebuilt.Has(fresh) {
		t.Errorf("%d records", rebuilt.Records())
	}
	if rebuilt.Trim(fresh); slices.ContainsFunc(rebuilt.Changes(), func(r state.StateRow) bool { return isGap(r) && r.Value != nil }) ||
		len(rebuilt.saved.storedGaps) > 0 {
		t.Errorf("gaps before the first record: %v", rebuilt.saved.storedGaps)
	}
}
