package queue

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Range is the offsets [From, To).
type Range struct{ From, To record.Offset }

// Acquired is a range of records that were delivered together.
type Acquired struct {
	Range
	Count int // deliveries of each, this one included
}

// Acquisition requests the available records among the batches of one read of the log.
type Acquisition struct {
	Holder  string
	Read    Range
	Batches []Range // those with records to deliver, ascending; the other offsets of Read have none
	Records int     // at most
	// WholeBatches exceeds Records, and an unindexed queue's MaxOut, up to the end of a batch. Otherwise a large batch would be sent
	// to several workers.
	WholeBatches bool
	// NoLastAttempt stops at a record that has one delivery left. Otherwise such a record is acquired alone.
	NoLastAttempt bool
}

// Upcoming returns the offset of the next record to deliver, and the cursor, before which that lies if it is a redelivery. The queue
// must be Ready.
func (q *Queue) Upcoming(now time.Time) (next, cursor record.Offset) {
	e, _, _ := q.peek(now)
	return e.Offset, q.cursor
}

// Acquire is Take for a caller that has already read the log, on a queue with AckEach. It stops at the first record outside the read.
// An unindexed queue is done with the offsets that the read shows to have no record. The ranges ascend, and the caller owns them.
func (q *Queue) Acquire(now time.Time, a Acquisition) (acquired []Acquired) {
	q.Tick(now)
	left, lastBatch := a.Records, -1
	for {
		e, n, ok := q.peek(now)
		if !ok || e.Offset < a.Read.From || e.Offset >= a.Read.To {
			break
		}
		i := sort.Search(len(a.Batches), func(i int) bool { return a.Batches[i].To > e.Offset })
		if i == len(a.Batches) || a.Batches[i].From > e.Offset {
			if !q.Unindexed() {
				break
			}
			q.skipGap(now, n, a, i)
			continue
		}
		alone := q.isLastAttempt(n)
		if left <= 0 && (!a.WholeBatches || i != lastBatch) || alone && (len(acquired) > 0 || a.NoLastAttempt) {
			break
		}
		got := Acquired{Range{e.Offset, e.Offset + 1}, 1}
		if n == nil && q.Unindexed() {
			got.To = min(a.Batches[i].To, q.end, e.Offset+record.Offset(q.room(left, a.WholeBatches)))
			q.deliverRange(now, got.Range, a.Holder)
		} else {
			got.Count = q.deliver(now, e, n, a.Holder).Count
		}
		acquired, left, lastBatch = appendAcquired(acquired, got), left-int(got.To-got.From), i
		if alone {
			break
		}
	}
	slices.SortFunc(acquired, func(a, b Acquired) int { return cmp.Compare(a.From, b.From) })
	return acquired
}

// isLastAttempt reports whether a share group's record has failed, and has one delivery left. It is delivered alone, so that a record
// which crashes workers does not take its neighbours to the limit.
func (q *Queue) isLastAttempt(n *note) bool {
	return n != nil && n.count > 0 && int(n.count) == q.cfg.MaxDeliveries-1 && q.Shared()
}

// LastAttemptIsNext reports whether the next record to deliver would be delivered alone.
func (q *Queue) LastAttemptIsNext(now time.Time) bool {
	q.Tick(now)
	_, n, ok := q.peek(now)
	return ok && q.isLastAttempt(n)
}

// HasHolder reports whether a holder that passes a test holds a record. It visits all records that are out.
func (q *Queue) HasHolder(test func(holder string) bool) bool {
	for n := range q.plain.between(Range{0, q.cursor}) {
		if n.state == held && test(n.words) {
			return true
		}
	}
	return false
}

// skipGap passes offsets without records before batch i: that of a note, or else all from the cursor on.
func (q *Queue) skipGap(now time.Time, n *note, a Acquisition, i int) {
	switch {
	case n != nil:
		q.forget(now, n)
	case i < len(a.Batches):
		q.SkipTo(now, min(a.Batches[i].From, q.end))
	default:
		q.SkipTo(now, min(a.Read.To, q.end))
	}
}

// room returns how many new records of one batch may be delivered.
func (q *Queue) room(wanted int, wholeBatch bool) int {
	switch {
	case wholeBatch:
		return MostOut - q.out
	case q.cfg.MaxOut > 0:
		wanted = min(wanted, q.cfg.MaxOut-q.out)
	}
	return min(wanted, MostOut-q.out)
}

// deliverRange is deliver for consecutive records at the cursor.
func (q *Queue) deliverRange(now time.Time, r Range, holder string) {
	since := nanos(now)
	due := after(since, q.cfg.wait(1))
	for offset := r.From; offset < r.To; offset++ {
		n := q.newNote(offset)
		q.delivered.Sequence++
		n.sequence, n.since, n.due, n.words, n.count, n.state = q.delivered.Sequence, since, due, holder, 1, held
		q.plain.push(n, int(r.To-offset-1))
		q.timers.push(n)
	}
	q.cursor, q.delivered.Next, q.delivered.At = r.To, r.To, now
	q.fresh, q.out = q.fresh-int64(r.To-r.From), q.out+int(r.To-r.From)
}

func appendAcquired(all []Acquired, next Acquired) []Acquired {
	if last := len(all) - 1; last >= 0 && all[last].To == next.From && all[last].Count == next.Count {
		all[last].To = next.To
		return all
	}
	return append(all, next)
}
