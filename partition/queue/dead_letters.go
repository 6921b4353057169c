package queue

import (
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
)

// MaxReasonBytes is how much of Settlement.Reason a dead letter gets.
const MaxReasonBytes = 256

// maxReasons is how many pending dead letters may keep a worker's reason. Further ones get ReasonRejected, so that the rows stay
// small.
const maxReasons = 16 << 10

// The reasons of dead letters for which no worker has given one.
const (
	ReasonRejected  = "rejected"
	ReasonExhausted = "too many deliveries"
)

// deadLetterBackoff is the delay after dead letters could not be written.
var deadLetterBackoff = backoff.Policy{Min: 100 * time.Millisecond, Max: 10 * time.Second}

// DeadLetter is a record that is given up, and has to be copied to Config.DeadLetters.
type DeadLetter struct {
	Offset     record.Offset
	Deliveries int
	Reason     string
}

// deadLetterWrites is the state of writing dead letters.
type deadLetterWrites struct {
	inFlight bool
	failure  string
	delay    time.Duration
	retryAt  time.Time
}

// DeadLetters returns at most limit records to copy now, by offset. Once it has returned any, it returns none until Copied is
// called. Call it after every method that takes a time. The records count as unacknowledged until they are copied, so a queue
// whose dead letters cannot be written stops at MaxOut.
func (q *Queue) DeadLetters(now time.Time, limit int) (due []DeadLetter) {
	if q.dying.count == 0 || q.letters.inFlight || q.letters.backsOff(now) {
		return nil
	}
	for _, n := range q.dying.appendFirst(nil, limit) {
		due = append(due, DeadLetter{Offset: n.offset, Deliveries: int(n.count), Reason: n.words})
	}
	q.letters.inFlight = len(due) > 0
	return due
}

// Copied reports the result of DeadLetters: the copies of these records are durable, or the records are no longer in the log. The
// others are returned again, after a backoff if there is an error.
func (q *Queue) Copied(now time.Time, written []record.Offset, err error) {
	for _, offset := range written {
		if n := q.dying.find(offset); n != nil {
			q.givenUp++
			q.finish(now, n)
		}
	}
	if err == nil {
		q.letters = deadLetterWrites{}
		return
	}
	delay := deadLetterBackoff.Next(q.letters.delay)
	q.letters = deadLetterWrites{failure: err.Error(), delay: delay, retryAt: now.Add(delay)}
}

func (q *Queue) exhausted(n *note) bool {
	return q.cfg.MaxDeliveries > 0 && int(n.count) >= q.cfg.MaxDeliveries
}

// Abandoned is a record that a queue has given up, with or without a dead letter.
type Abandoned struct {
	Offset     record.Offset
	Deliveries int
	Sequence   uint64 // of its newest delivery; 0 if an earlier incarnation has made that
	Rejected   bool   // by a worker; otherwise it has run out of deliveries
	Reason     string // the worker's
}

// NewlyAbandoned returns the records that were given up since the last call, except by a share group. The caller owns them.
func (q *Queue) NewlyAbandoned() []Abandoned {
	all := q.abandoned
	q.abandoned = nil
	return all
}

func (q *Queue) noteAbandoned(n *note, rejected bool, reason string) {
	if !q.Shared() {
		q.abandoned = append(q.abandoned, Abandoned{n.offset, int(n.count), n.sequence, rejected, reason})
	}
}

func (q *Queue) exhaust(now time.Time, n *note) {
	q.noteAbandoned(n, false, "")
	if q.cfg.DeadLetters == "" {
		q.keep(now, n)
	} else {
		q.markDead(n, ReasonExhausted)
	}
}

func (q *Queue) reject(now time.Time, n *note, reason string) {
	q.noteAbandoned(n, true, strings.Clone(reason[:min(len(reason), MaxReasonBytes)]))
	switch {
	case q.cfg.DeadLetters == "":
		q.givenUp++
		q.finish(now, n)
	case reason == "" || q.dying.count >= maxReasons:
		q.markDead(n, ReasonRejected)
	default:
		q.markDead(n, strings.Clone(strings.ToValidUTF8(reason[:min(len(reason), MaxReasonBytes)], "")))
	}
}

func (q *Queue) markDead(n *note, reason string) {
	q.erase(n)
	q.enter(&q.dying, n)
	q.schedule(n, dying, 0)
	n.words = reason
}

// keep gives up a record without a dead letter.
func (q *Queue) keep(now time.Time, n *note) {
	q.givenUp++
	if q.Shared() {
		q.losses.Dropped++
		q.dropped = append(q.dropped, n.offset)
	}
	if !q.retaining || q.kept.count >= MostKept {
		q.finish(now, n)
		return
	}
	q.forget(now, n)
	q.enter(&q.kept, n)
	q.schedule(n, kept, 0)
}

// backsOff reports whether the next attempt must wait. A clock that has gone back ends the wait, which it would otherwise prolong.
func (w *deadLetterWrites) backsOff(now time.Time) bool {
	return now.Before(w.retryAt) && w.retryAt.Sub(now) <= w.delay
}

// Exhausted returns the first records that are kept after their last delivery; see SetRetaining.
func (q *Queue) Exhausted(limit int) (offsets []record.Offset) {
	for _, n := range q.kept.appendFirst(nil, limit) {
		offsets = append(offsets, n.offset)
	}
	return offsets
}

// KeepExhausted makes the copy of a queue need a record before its cursor, which has run out of deliveries in the original. It reports
// whether the queue needs the record now.
func (q *Queue) KeepExhausted(offset record.Offset) bool {
	if offset < q.cursor && q.retaining && q.kept.count < MostKept && q.find(offset) == nil {
		n := q.newNote(offset)
		n.count = 1
		q.givenUp++
		q.enter(&q.kept, n)
		q.schedule(n, kept, 0)
	}
	return q.Needs(offset)
}
