package queue

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Acknowledgement is the outcome of a range of records. Later has no delay.
type Acknowledgement struct {
	Range
	Outcome Outcome
}

// Acknowledge applies a holder's outcomes, all or none. As in Kafka, offsets below the floor are ignored. Rows name no holders, so a
// restored queue accepts any holder for the records that it has not redelivered. Errors: fault.InvalidRequest unless the ranges
// ascend; fault.InvalidRecordState if the holder does not hold one of the records.
func (q *Queue) Acknowledge(now time.Time, holder string, acks []Acknowledgement) error {
	q.Tick(now)
	end := record.Offset(0)
	for _, a := range acks {
		if a.From < end || a.To <= a.From || a.Outcome > Unsent {
			return fault.New(fault.InvalidRequest, "the acknowledgement of offsets %d to %d is malformed or out of order", a.From, a.To-1).
				WithHint("send ascending ranges that do not overlap")
		}
		if offset, found := q.firstNotHeld(holder, a.Range); found {
			return fault.New(fault.InvalidRecordState, "the member does not hold the record at offset %d", offset).
				WithHint("its lock may have expired: renew locks, or raise share.record.lock.duration.ms")
		}
		end = a.To
	}
	for _, a := range acks {
		if a.Outcome == Ack {
			q.finishRange(now, a.Range)
			continue
		}
		for _, n := range slices.Collect(q.plain.between(a.Range)) {
			q.settleHeld(now, n, holder, a.Outcome)
		}
	}
	return nil
}

// Release is Later for all records of a holder.
func (q *Queue) Release(now time.Time, holder string) {
	for _, n := range q.plain.notes() {
		if n.state == held && n.words == holder {
			q.settleHeld(now, n, holder, Later)
		}
	}
}

// firstNotHeld looks for a record that the holder may not acknowledge. One that has left the Source since its delivery is none.
func (q *Queue) firstNotHeld(holder string, r Range) (offset record.Offset, found bool) {
	if r.To > q.cursor {
		return max(r.From, q.cursor), true
	}
	next := max(r.From, q.floor.Next)
	for n := range q.plain.between(r) {
		if next < n.offset {
			if e, ok := q.src.Next(next); ok && e.Offset < n.offset {
				return e.Offset, true
			}
		}
		inherited := q.inherited && n.sequence == 0 && n.count > 0 && n.words == ""
		if !inherited && (n.state != held || n.words != holder) {
			return n.offset, true
		}
		next = n.offset + 1
	}
	if next >= r.To {
		return 0, false
	}
	e, ok := q.src.Next(next)
	return e.Offset, ok && e.Offset < r.To
}

func (q *Queue) settleHeld(now time.Time, n *note, holder string, outcome Outcome) {
	switch s := (Settlement{Offset: n.offset, Outcome: outcome}); outcome {
	case Unsent:
		q.undo(&s)
	case Working:
		q.schedule(n, held, after(nanos(now), q.cfg.wait(n.count)))
		n.words = holder
	default:
		q.apply(now, n, &s)
	}
}

// finishRange is finish for the delivered records of a range.
func (q *Queue) finishRange(now time.Time, r Range) {
	spares := len(q.spare)
	for n := range q.plain.between(r) {
		q.loosen(n)
		q.tally(n, -1)
		q.tellDone(n.offset)
		if len(q.spare) < maxSpare {
			q.spare = append(q.spare, n)
		}
	}
	q.plain.removeRange(r)
	q.raiseFloor(now, r.From)
	for _, n := range q.spare[spares:] {
		*n = note{}
	}
	if q.plain.count == 0 && q.fresh == 0 {
		q.spare = nil
	}
}
