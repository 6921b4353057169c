package queue

import (
	"math"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// maxAdopted bounds the notes of a queue that catches up with what an earlier incarnation has delivered.
const maxAdopted = 2*MostOut + MostDelayed

// Settle applies outcomes, in order. A record that was given up stays given up.
//
// A restored queue also accepts outcomes for records that it has not delivered, since an earlier incarnation may have. For that,
// its Source must have caught up with that incarnation's: an offset from Source.End on is not a record. With AckUpTo, an Ack
// covers all earlier records except undelivered ones that a header delays, even if its own record is gone.
//
// Error: fault.InvalidRequest, for the first invalid settlement. The others still apply.
func (q *Queue) Settle(now time.Time, settlements []Settlement) (err error) {
	for i := 0; i < len(settlements); {
		run := i + 1
		for settlements[i].Outcome == Unsent && run < len(settlements) && settlements[run].Outcome == Unsent {
			run++
		}
		// Unsent deliveries are undone newest first, which frees their sequence numbers.
		for j := run - 1; j >= i; j-- {
			if refusal := q.settle(now, &settlements[j]); err == nil {
				err = refusal
			}
		}
		i = run
	}
	return err
}

func (q *Queue) settle(now time.Time, s *Settlement) error {
	switch {
	case s.Outcome > Unsent:
		return fault.New(fault.InvalidRequest, "there is no outcome %d", s.Outcome).WithHint("acknowledge, put off or reject the record")
	case s.Outcome == Unsent:
		q.undo(s)
		return nil
	case q.cfg.Acks == AckNone:
		return nil
	}
	upTo := s.Outcome == Ack && q.cfg.Acks == AckUpTo
	if s.Offset >= q.cursor {
		err := q.catchUp(s.Offset, upTo)
		coversEarlier := upTo && q.inherited && s.Offset < q.end
		if err != nil || s.Offset >= q.cursor && !coversEarlier {
			return err
		}
	}
	if n := q.find(s.Offset); n != nil {
		q.apply(now, n, s)
	}
	for n := q.plain.first(); upTo && n != nil && n.offset < s.Offset; n = q.plain.first() {
		if n.count == 0 {
			q.inherit(now, n, 1)
		}
		q.finish(now, n)
	}
	return nil
}

// catchUp moves the cursor past a record that an earlier incarnation has delivered. Those before it stay pending.
func (q *Queue) catchUp(offset record.Offset, evenIfGone bool) error {
	if !q.inherited || offset >= q.end {
		return nil
	}
	if _, there := q.src.Get(offset); !evenIfGone && (!there || !q.wants(offset)) {
		return nil
	}
	room := int64(maxAdopted - q.plain.count - q.delayed.count - q.dying.count)
	if int64(offset-q.cursor) >= room && q.fresh-q.src.Count(offset+1) > room {
		return fault.New(fault.InvalidRequest, "offset %d is too far past %d, up to which the queue has delivered", offset, q.cursor).
			WithHint("settle only records that the queue has handed out")
	}
	for e, ok := q.atCursor(); ok && e.Offset <= offset; e, ok = q.atCursor() {
		q.putAside(e)
	}
	return nil
}

// inherit notes a delivery that an earlier incarnation has made.
func (q *Queue) inherit(now time.Time, n *note, count int32) {
	q.delivered = Position{Next: max(q.delivered.Next, n.offset+1), Sequence: q.delivered.Sequence + 1, At: now}
	q.hold(now, n, count)
}

func (q *Queue) apply(now time.Time, n *note, s *Settlement) {
	if n.state == dying || n.state == kept {
		if n.state == kept && s.Outcome == Ack {
			q.finish(now, n)
		}
		return
	}
	if count := int32(min(max(s.Count, 1), math.MaxInt32)); count > n.count && q.inherited && n.sequence == 0 {
		q.inherit(now, n, count)
	}
	switch {
	case n.count == 0 && !q.inherited:
	case n.count == 0: // this incarnation's delivery was undone, so the outcome is of an earlier incarnation's
		if s.Outcome == Ack || s.Outcome == Reject {
			q.inherit(now, n, 1)
			q.apply(now, n, s)
		}
	case s.Outcome == Ack:
		q.finish(now, n)
	case s.Outcome == Reject:
		q.reject(now, n, s.Reason)
	case s.Count != 0 && s.Count != int(n.count):
	case s.Outcome == Working:
		if n.state != waiting {
			q.schedule(n, held, after(nanos(now), q.cfg.wait(n.count)))
		}
	case q.exhausted(n):
		q.exhaust(now, n)
	case s.Delay > 0:
		q.schedule(n, waiting, after(nanos(now), s.Delay))
	default:
		q.schedule(n, ready, nanos(now))
	}
}

// undo takes back a delivery that no worker received.
func (q *Queue) undo(s *Settlement) {
	n := q.find(s.Offset)
	newest := s.Offset+1 == q.delivered.Next
	switch {
	case n != nil && n.state == held && (s.Count == 0 || s.Count == int(n.count)):
		if n.sequence != 0 && n.sequence == q.delivered.Sequence {
			q.delivered.Sequence--
		}
		q.setCount(n, n.count-1)
	case n == nil && q.cfg.Acks == AckNone && s.Offset >= q.start && s.Offset < q.cursor && q.plain.count < MostOut:
		if _, there := q.src.Get(s.Offset); !there {
			return
		}
		if newest && q.delivered.Sequence > 0 {
			q.delivered.Sequence--
		}
		n = q.newNote(s.Offset)
		q.enter(&q.plain, n)
		q.floor.Next = min(q.floor.Next, n.offset)
	default:
		return
	}
	if n.count == 0 && newest {
		q.delivered.Next--
	}
	q.floor.Sequence = min(q.floor.Sequence, q.delivered.Sequence)
	q.schedule(n, ready, n.since)
}
