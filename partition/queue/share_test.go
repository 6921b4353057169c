package queue

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

var kafkaDefaults = ShareSettings{LockDuration: 30 * time.Second, DeliveryLimit: 5, MaxLocks: 2000}

func shareQueue(l *offsetLog, s ShareSettings) *Queue {
	return New(t0, Config{Share: Share{Group: "a.b", Unindexed: true}}.WithShareSettings(s), l, Begin{})
}

func acquireNext(q *Queue, l *offsetLog) []Acquired {
	from, _ := q.Upcoming(t0)
	a := l.read(from, 10)
	a.Holder, a.Records, a.WholeBatches = "m", 500, true
	return q.Acquire(t0, a)
}

// Goal: a record that crashes its worker every time costs no other record. Method: a member disconnects whenever it gets offset 1.
func TestLastAttemptIsAlone(t *testing.T) {
	t.Parallel()
	l := &offsetLog{end: 3, batches: []Range{{0, 3}}}
	q := shareQueue(l, kafkaDefaults)
	var got []Acquired
	for q.Ready(t0) {
		r := acquireNext(q, l)[0]
		if got = append(got, r); r.From <= 1 && 1 < r.To {
			q.Release(t0, "m")
		} else {
			equal(t, "accepting", q.Acknowledge(t0, "m", []Acknowledgement{{Range: r.Range}}), nil)
		}
	}
	equal(t, "acquired", fmt.Sprint(got), "[{{0 3} 1} {{0 3} 2} {{0 3} 3} {{0 3} 4} {{0 1} 5} {{1 2} 5} {{2 3} 5}]")
	equal(t, "losses", q.NewLosses(), Losses{Dropped: 1})
	equal(t, "losses once more", q.NewLosses(), Losses{})
}

// Goal: gaps and acknowledgements cost nothing per offset. Method: a compacted log with 2^60 offsets between its two batches.
func TestHugeRanges(t *testing.T) {
	t.Parallel()
	const far = 1 << 60
	l := &offsetLog{end: far + 1, batches: []Range{{0, 1}, {far, far + 1}}}
	q := shareQueue(l, kafkaDefaults)
	equal(t, "ranges", len(acquireNext(q, l)), 2)
	all := []Acknowledgement{{Range: Range{0, far + 1}}}
	equal(t, "over the gap", fault.CodeOf(q.Acknowledge(t0, "m", all)), fault.InvalidRecordState)
	equal(t, "the first", q.Acknowledge(t0, "m", []Acknowledgement{{Range: Range{0, 1}}}), nil)
	equal(t, "from below the floor", q.Acknowledge(t0, "m", all), nil)
	equal(t, "floor", q.Floor().Next, far+1)
}

// shareRows has every field that share groups add to rows.
func shareRows() (disk, *offsetLog, *Queue) {
	s, l, d := kafkaDefaults, &offsetLog{start: 7, end: 9}, disk{}
	s.ReadCommitted, s.DeadLetters, s.CopyRecords = true, "dead", true
	q := shareQueue(l, s)
	q.Trim(t0, l.start)
	d.save(q.Changes())
	return d, l, q
}

// Goal: the rows of a share group restore its settings and losses, and one that is cut short is refused. Method: every prefix.
func TestShareRows(t *testing.T) {
	t.Parallel()
	d, l, before := shareRows()
	q, err := d.restore(t0, l)
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "share", q.Config().Share, before.Config().Share)
	equal(t, "losses", q.Losses(), Losses{Removed: 7})
	equal(t, "new losses", q.NewLosses(), Losses{})
	for _, row := range d.rows() {
		for n := range row.Value {
			d[string(row.Key)] = row.Value[:n]
			_, err := d.restore(t0, l)
			equal(t, "a short row", fault.CodeOf(err), fault.CorruptRecord)
		}
		d[string(row.Key)] = row.Value
	}
}

// Goal: no two groups share a queue name, and every name fits a row key. Method: awkward ids, and their names as further ids.
func TestShareName(t *testing.T) {
	t.Parallel()
	equal(t, "a printable id", ShareName("é a.b/*"), "é a.b/*")
	for _, id := range []string{"a\x00b", "\xff", strings.Repeat("x", MaxNameBytes+1)} {
		if name := ShareName(id); name == id || len(name) > MaxNameBytes || ShareName(name) == name {
			t.Errorf("%q has the name %q", id, name)
		}
	}
}

// BenchmarkShare acquires, saves and accepts 500 records at a time.
func BenchmarkShare(b *testing.B) {
	q := shareQueue(&offsetLog{end: 1 << 60}, kafkaDefaults)
	b.ReportAllocs()
	for from := record.Offset(0); b.Loop(); from += 500 {
		r := Range{from, from + 500}
		q.Acquire(t0, Acquisition{Holder: "m", Read: r, Batches: []Range{r}, Records: 500})
		q.Changes()
		if err := q.Acknowledge(t0, "m", []Acknowledgement{{Range: r}}); err != nil {
			b.Fatal(err)
		}
	}
}
