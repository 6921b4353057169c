package compaction

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Goal: each rule about transactions by itself. Method: short logs, one pass over all, and what is left in words.
func TestTransactions(t *testing.T) {
	of := func(words string) record.Batch { return plainly(t, words) }
	by := func(id record.ProducerID, words string) record.Batch { return inside(of(words), id, 0) }
	rows := func(words string) record.Batch { return inside(of(words), 1, record.NoSequence) }
	commit, abort, tail := ending(1, true), ending(1, false), of("z=end")
	for _, c := range []struct {
		name                string
		log                 *testLog
		tombstones, waiting uint64
		want                string
	}{
		{"committed records hide", newLog().append(of("a=1"), by(1, "a=2"), commit, tail), 0, 1, "1:a=2|2:marker|3:z=end"},
		{"aborted ones do not", newLog().append(of("a=1"), by(1, "a=2"), abort, tail), 0, 1, "0:a=1|1:-|2:marker|3:z=end"},
		{"nor their tombstones", newLog().append(of("a=1"), by(1, "a="), abort, tail), 1, 0, "0:a=1|1:-|3:z=end"},
		{"rows leave no header", newLog().append(rows("a=1"), abort, rows("b=1"), commit, tail), 1, 0, "2:b=1|4:z=end"},
		{"the order of the log counts", newLog().append(rows("a=1"), of("a=2"), commit, tail), 1, 0, "1:a=2|3:z=end"},
		{"another's abort", newLog().append(by(1, "a=1"), by(2, "b=1"), abort, ending(2, true), tail), 1, 0, "0:-|1:b=1|4:z=end"},
		{"a marker ends the log", newLog().append(by(1, "a=1"), commit), 1, 0, "0:a=1|1:-"},
		{"one is open", newLog().append(of("a=1")).append(of("b=1"), by(1, "a=2")).append(of("a=3")), 3, 0, "0:a=1 1:b=1|2:whole 3:a=3"},
		{"its marker is behind an open one", newLog().append(of("a=1"), rows("a=2")).append(by(2, "b=1"), abort), 0, 0,
			"0:a=1 2:whole|3:marker"},
	} {
		got, p := c.log.compact(t, 0, c.log.last(), c.tombstones, roomy)
		if s := strings.Join(got.words(t), " "); s != c.want || p.Facts().Waiting != c.waiting {
			t.Errorf("%s: %s with %d waiting, want %s with %d", c.name, s, p.Facts().Waiting, c.want, c.waiting)
		}
	}
}

// Goal: a log of many transactions over few keys does not grow. Method: rounds of a hundred transactions, in each of which the markers
// of the round before may go.
func TestManyTransactionsLeaveLittle(t *testing.T) {
	l, cleaned := newLog(), uint64(0)
	for round := range 5 {
		for i := range 100 {
			l.append(inside(plainly(t, "a=1 b=2"), 1, record.Sequence(200*round+2*i))).append(ending(1, i%3 > 0))
		}
		l, _ = l.compact(t, cleaned, l.last(), cleaned, roomy)
		cleaned = l.last()
		if n := len(l.batches(t)); n != 102 { // the markers of this round, the last committed records, the last header
			t.Errorf("round %d: %d batches", round, n)
		}
	}
}

// Goal: only commit markers go before tombstones, and no aborted transaction is forgotten for them. Method: an abort and a tombstone,
// then two commits in entries of their own, of which none, one or both are released.
func TestCommitMarkersGoSooner(t *testing.T) {
	by := func(id record.ProducerID, words string) record.Batch { return inside(plainly(t, words), id, 0) }
	l := newLog().append(by(1, "a=1"), ending(1, false), by(2, "b="), ending(2, true))
	first := l.last()
	l.append(by(3, "c=1"), ending(3, true))
	for _, c := range []struct {
		commits, last uint64
		want          string
	}{
		{0, l.last(), "0:-|1:marker|2:b=|3:marker 4:c=1|5:marker"},
		{first, l.last(), "0:-|1:marker|2:b= 4:c=1|5:marker"},
		{l.last(), 0, "0:-|1:marker|2:b= 4:c=1|5:-"},
	} {
		b := l.build(t, 0, l.last(), roomy)
		b.Release(c.commits)
		p := b.Plan(0, l.next())
		got, f := strings.Join(l.rewrite(t, p).words(t), " "), p.Facts()
		if got != c.want || f.Commits.Last != c.last || f.Unmarked != (Place{}) || f.Waiting != first {
			t.Errorf("through %d: %s with %+v, want %s", c.commits, got, f, c.want)
		}
	}
}

// Goal: released markers pay for a pass as dirty bytes do, and force none. Method: a clean log of which they are little, and much.
func TestReleasedMarkersCountAsDirty(t *testing.T) {
	l := Log{Spans: []state.Span{{First: 1, Last: 10, Bytes: 1000, Sealed: true}}, Bound: 10, Cleaned: 10}
	for bytes, worth := range map[int64]bool{0: false, 100: false, 600: true} {
		l.Released = Commits{Last: 9, AppendTimeMs: 7, Bytes: bytes}
		w := Policy{MinDirtyRatio: 0.5}.Weigh(50, l)
		if w.Worth != worth || w.Overdue || w.Dirty != bytes || worth && w.SinceMs != 7 {
			t.Errorf("%d bytes: %+v", bytes, w)
		}
	}
}
