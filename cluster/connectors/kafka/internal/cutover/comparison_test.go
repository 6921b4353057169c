package cutover

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
)

type modelLog struct {
	records    []record.Record
	start, end record.Offset
}

// model is a mirrored partition whose two logs change between any two reads.
type model struct {
	rand               *rand.Rand
	logs               [2]modelLog
	compacted, expires bool
	keys               int
	busy               bool
}

func newModel(seed uint64) *model {
	m := &model{rand: rand.New(rand.NewPCG(seed, 1)), compacted: seed%4 > 0, expires: seed%3 == 0, busy: true}
	m.keys = 2 + m.rand.IntN(30)
	return m
}

func (m *model) produce(key string, tombstone bool) record.Offset {
	l := &m.logs[there]
	r := record.Record{Offset: l.end, TimestampMs: int64(l.end), Key: []byte(key), Value: fmt.Append(nil, l.end)}
	if tombstone {
		r.Value = nil
	}
	l.records, l.end = append(l.records, r), l.end+1+record.Offset(m.rand.IntN(2))
	return r.Offset
}

func (m *model) copyUpTo(end record.Offset) {
	l := &m.logs[here]
	for _, r := range m.logs[there].records {
		if l.end <= r.Offset && r.Offset < end {
			l.records = append(l.records, r)
		}
	}
	l.end = max(l.end, end)
}

// compact cleans a prefix. The source keeps the tombstones that are not copied yet: without them the copy really differs.
func (m *model) compact(s side) {
	l := &m.logs[s]
	upTo, tombstones := record.Offset(m.rand.Int64N(int64(l.end)+1)), m.rand.IntN(2) == 0
	newest := map[string]record.Offset{}
	for _, r := range l.records {
		if r.Offset < upTo {
			newest[string(r.Key)] = r.Offset
		}
	}
	l.records = slices.DeleteFunc(slices.Clone(l.records), func(r record.Record) bool {
		expired := tombstones && r.Value == nil && r.Offset < m.logs[here].end
		return r.Offset < upTo && !strings.HasPrefix(string(r.Key), "kept") && (r.Offset < newest[string(r.Key)] || expired)
	})
}

func (m *model) step() {
	s := side(m.rand.IntN(2))
	switch n := m.rand.IntN(20); {
	case n < 10:
		m.produce(fmt.Sprint(m.rand.IntN(m.keys)), m.rand.IntN(4) == 0)
	case n < 14:
		m.copyUpTo(m.logs[there].end - record.Offset(m.rand.IntN(6)))
	case n < 19 && m.compacted:
		m.compact(s)
	case n == 19 && m.expires:
		l := &m.logs[s]
		l.start = min(l.end, l.start+record.Offset(m.rand.IntN(12)))
		l.records = slices.DeleteFunc(slices.Clone(l.records), func(r record.Record) bool { return r.Offset < l.start })
	}
}

func (m *model) steps(n int) {
	for range n {
		m.step()
	}
}

func (m *model) reader(s side) readFunc {
	return func(_ context.Context, from record.Offset) (chunk, error) {
		if m.busy {
			m.steps(m.rand.IntN(6))
		}
		l := &m.logs[s]
		got := chunk{next: max(from, min(l.end, from+1+record.Offset(m.rand.IntN(25)))), start: l.start, end: l.end}
		if from < l.start {
			got.next = l.start
		}
		for _, r := range l.records {
			if from <= r.Offset && r.Offset < got.next {
				got.records = append(got.records, r)
			}
		}
		return got, nil
	}
}

func (m *model) compare(t *testing.T) *comparison {
	c := &comparison{
		logs: [2]readFunc{m.reader(here), m.reader(there)}, from: max(m.logs[here].start, m.logs[there].start), to: m.logs[here].end,
		compacted: m.compacted, mirrored: true, expiresHere: m.expires, limit: 1 + m.rand.IntN(40),
	}
	if err := c.run(t.Context()); err != nil {
		t.Fatal(err)
	}
	return c
}

// Goal: compaction, expiry of tombstones and retention, on either side and at any time, are no difference.
// Method: seeded histories that go on between any two reads, with so few suspects allowed that many runs need several passes.
func TestAFaithfulCopyIsEqual(t *testing.T) { compareFaithfulCopies(t, 0, 300) }

// Goal and method: those of the test above, with more seeds.
func TestMoreFaithfulCopiesAreEqual(t *testing.T) {
	integration.Slow(t)
	compareFaithfulCopies(t, 300, 3000)
}

func compareFaithfulCopies(t *testing.T, from, to uint64) {
	var compared int64
	for seed := from; seed < to; seed++ {
		m := newModel(seed)
		m.steps(200)
		c := m.compare(t)
		if compared += c.compared; len(c.differences)+len(c.undecided) > 0 {
			t.Fatalf("seed %d: %v", seed, c.differences)
		}
	}
	if compared < 10*int64(to-from) {
		t.Errorf("only %d records were compared", compared)
	}
}

// Goal: every kind of difference is found and named, while the other keys are being compacted.
// Method: the negative controls of the test above: one record of a key that nothing replaces is changed, dropped or invented.
func TestDifferencesAreFound(t *testing.T) {
	change := func(edit func(*record.Record)) func(*model, record.Offset) {
		return func(m *model, at record.Offset) {
			edit(&m.logs[here].records[slices.IndexFunc(m.logs[here].records, func(r record.Record) bool { return r.Offset == at })])
		}
	}
	drop := func(s side) func(*model, record.Offset) {
		return func(m *model, at record.Offset) {
			m.logs[s].records = slices.DeleteFunc(m.logs[s].records, func(r record.Record) bool { return r.Offset == at })
		}
	}
	for _, c := range []struct {
		want      string
		tombstone bool
		mutate    func(*model, record.Offset)
	}{
		{"different keys", false, change(func(r *record.Record) { r.Key = []byte("kept too") })},
		{"different values", false, change(func(r *record.Record) { r.Value = []byte("x") })},
		{"different values", true, change(func(r *record.Record) { r.Value = []byte{} })},
		{"different headers", false, change(func(r *record.Record) { r.Headers = []record.Header{{}} })},
		{"different times", false, change(func(r *record.Record) { r.TimestampMs++ })},
		{"only the other cluster has", false, drop(here)},
		{"only the other cluster has", true, drop(here)},
		{"only this cluster has", false, drop(there)},
		{"only this cluster has", true, drop(there)},
	} {
		for seed := range uint64(24) {
			m := newModel(seed)
			m.expires = false
			m.produce("kept", false)
			m.steps(100)
			at := m.produce("kept", c.tombstone)
			m.steps(100)
			m.copyUpTo(m.logs[there].end)
			c.mutate(m, at)
			if got := m.compare(t).differences; len(got) != 1 || got[0].offset != at || !strings.Contains(got[0].what, c.want) {
				t.Fatalf("seed %d: found %v, want %q at %d", seed, got, c.want, at)
			}
		}
	}
}

// Goal: a key that may have been deleted after the cut is neither equal nor different. Method: our log has grown, and lacks a value.
func TestForgottenTombstoneIsUndecided(t *testing.T) {
	m := newModel(1)
	m.busy = false
	m.produce("a", false)
	to := m.logs[there].end
	m.logs[here].end = to + 2
	c := comparison{logs: [2]readFunc{m.reader(here), m.reader(there)}, to: to, compacted: true, forgets: true, limit: 1}
	if err := c.run(t.Context()); err != nil || len(c.differences) > 0 || !slices.Equal(c.undecided, []record.Offset{0}) {
		t.Errorf("differences %v, undecided %v, %v", c.differences, c.undecided, err)
	}
}

// Goal: a log that cannot be read to its end is an error. Method: one that returns nothing, and one that outruns its reader.
func TestUnfinishedReadsFail(t *testing.T) {
	for want, c := range map[string]cursor{
		"nothing can be read": {to: 5, read: func(context.Context, record.Offset) (chunk, error) { return chunk{end: 5}, nil }},
		"grows faster": {to: growingEnd, read: func(_ context.Context, from record.Offset) (chunk, error) {
			return chunk{next: from + 1, end: from + 2}, nil
		}},
	} {
		if _, err := c.peek(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
