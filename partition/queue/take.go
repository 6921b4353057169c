package queue

import (
	"math"
	"time"
)

// Ask is the limits of one take.
type Ask struct {
	Records int // at most
	Bytes   int // at most, of Entry.Bytes and Extra for each; 0: any
	Extra   int
	Strict  bool // not even the first record may be larger than Bytes
	Holder  string
}

// Take delivers records: first redeliveries, then new records, each kind by offset. The caller owns the deliveries. tooLarge
// means that the next record would have exceeded Ask.Bytes. The last delivery of a share group's record is taken alone.
func (q *Queue) Take(now time.Time, ask Ask) (deliveries []Delivery, tooLarge bool) {
	q.Tick(now)
	bytes := 0
	for len(deliveries) < ask.Records {
		e, n, ok := q.peek(now)
		alone := q.isLastAttempt(n)
		if !ok || alone && len(deliveries) > 0 {
			break
		}
		bytes += e.Bytes + ask.Extra
		if ask.Bytes > 0 && bytes > ask.Bytes && (ask.Strict || len(deliveries) > 0) {
			return deliveries, true
		}
		if deliveries == nil {
			deliveries = make([]Delivery, 0, min(int64(ask.Records), q.Pending()+int64(q.again.count), 1024))
		}
		deliveries = append(deliveries, q.deliver(now, e, n, ask.Holder))
		if alone {
			break
		}
	}
	return deliveries, false
}

// Ready reports whether Take would deliver a record. Like Take, it may change rows.
func (q *Queue) Ready(now time.Time) bool {
	q.Tick(now)
	_, _, ok := q.peek(now)
	return ok
}

// Tick ends the waits that are over. Take, Ready, Hold and Describe do that too.
func (q *Queue) Tick(now time.Time) {
	for n := q.timers.top(); n != nil && n.due <= nanos(now); n = q.timers.top() {
		if q.exhausted(n) {
			q.exhaust(now, n)
			continue
		}
		// The row is unchanged: the next incarnation derives the same from its due time.
		q.loosen(n)
		q.stage(n, ready)
	}
}

// NextTick returns when to call Tick, and then DeadLetters and Ready, if nothing else happens before; zero: never. Any call
// that changes the queue may change it.
func (q *Queue) NextTick(now time.Time) (next time.Time) {
	if n := q.timers.top(); n != nil {
		next = time.Unix(0, n.due)
	}
	consider := func(matters bool, t time.Time) {
		if matters && t.After(now) && (next.IsZero() || t.Before(next)) {
			next = t
		}
	}
	consider(q.Pending() > 0 || q.again.count > 0, q.cfg.PausedUntil)
	consider(q.dying.count > 0 && !q.letters.inFlight, q.letters.retryAt)
	consider(q.fresh > 0, q.stuckUntil)
	return next
}

func (q *Queue) paused(now time.Time) bool {
	return !q.cfg.PausedUntil.IsZero() && now.Before(q.cfg.PausedUntil)
}

func (q *Queue) full() bool {
	return q.out >= MostOut || q.cfg.MaxOut > 0 && q.out >= q.cfg.MaxOut
}

// peek returns the record to deliver next, and its note if it has one. It puts delayed records aside on its way.
func (q *Queue) peek(now time.Time) (Entry, *note, bool) {
	if q.paused(now) {
		return Entry{}, nil, false
	}
	for {
		n := q.again.top()
		if n == nil && !q.full() {
			n = q.first.top()
		}
		if n == nil {
			break
		}
		if e, there := q.src.Get(n.offset); there || n.offset >= q.src.End() {
			return e, n, there
		}
		q.forget(now, n)
	}
	q.stuckUntil = time.Time{}
	for !q.full() {
		e, ok := q.atCursor()
		if !ok || e.NotBefore.IsZero() || nanos(e.NotBefore) <= nanos(now) {
			return e, nil, ok
		}
		if q.delayed.count >= MostDelayed {
			q.stuckUntil = e.NotBefore
			break
		}
		q.putAside(e)
	}
	return Entry{}, nil, false
}

func (q *Queue) deliver(now time.Time, e Entry, n *note, holder string) Delivery {
	d := Delivery{Offset: e.Offset, Count: 1}
	if n == nil {
		q.pass(e)
		if q.cfg.Acks != AckNone {
			n = q.newNote(e.Offset)
			q.enter(&q.plain, n)
		}
	}
	q.delivered = Position{Next: max(q.delivered.Next, e.Offset+1), Sequence: q.delivered.Sequence + 1, At: now}
	switch {
	case n == nil:
		q.raiseFloor(now, e.Offset)
		q.tellDone(e.Offset)
	case q.cfg.Acks == AckNone:
		q.finish(now, n)
	default:
		q.hold(now, n, min(n.count, math.MaxInt32-1)+1)
		n.words, n.sequence, d.Count = holder, q.delivered.Sequence, int(n.count)
	}
	d.Sequence, d.Pending = q.delivered.Sequence, q.Pending()
	return d
}

// hold starts the ack wait of a delivery.
func (q *Queue) hold(now time.Time, n *note, count int32) {
	if n.page.ledger == &q.delayed {
		q.erase(n)
		q.enter(&q.plain, n)
	}
	q.setCount(n, count)
	n.since = nanos(now)
	q.schedule(n, held, after(n.since, q.cfg.wait(count)))
}
