package queue

import (
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
)

// MaxReasonBytes is how much of Settlement.Reason a dead letter gets.
const MaxReasonBytes = 256

// mostReasons is how many dead letters may wait with a worker's reason. More get ReasonRejected, so that the rows stay small.
const mostReasons = 16 << 10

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

// letters is how the writing of dead letters goes.
type letters struct {
	underWay bool
	failure  string
	delay    time.Duration
	retryAt  time.Time
}

// DeadLetters returns at most limit records to copy now, by offset. After any, it returns none until Copied is called. Ask
// after every call that takes a time. Until they are copied they count as out, so a queue whose dead letters cannot be
// written stops at MaxOut.
func (q *Queue) DeadLetters(now time.Time, limit int) (due []DeadLetter) {
	if q.dying.count == 0 || q.letters.underWay || now.Before(q.letters.retryAt) {
		return nil
	}
	for _, n := range q.dying.appendFirst(nil, limit) {
		due = append(due, DeadLetter{Offset: n.offset, Deliveries: int(n.count), Reason: n.words})
	}
	q.letters.underWay = len(due) > 0
	return due
}

// Copied answers DeadLetters: the copies of these are durable, or the log has the records no more. The others come again,
// after a pause if there is an error.
func (q *Queue) Copied(now time.Time, written []record.Offset, err error) {
	for _, offset := range written {
		if n := q.dying.find(offset); n != nil {
			q.givenUp++
			q.finish(now, n)
		}
	}
	if err == nil {
		q.letters = letters{}
		return
	}
	delay := deadLetterBackoff.Next(q.letters.delay)
	q.letters = letters{failure: err.Error(), delay: delay, retryAt: now.Add(delay)}
}

func (q *Queue) exhausted(n *note) bool {
	return q.cfg.MaxDeliveries > 0 && int(n.count) >= q.cfg.MaxDeliveries
}

func (q *Queue) exhaust(now time.Time, n *note) {
	if q.cfg.DeadLetters == "" {
		q.keep(now, n)
	} else {
		q.condemn(n, ReasonExhausted)
	}
}

func (q *Queue) reject(now time.Time, n *note, reason string) {
	switch {
	case q.cfg.DeadLetters == "":
		q.givenUp++
		q.finish(now, n)
	case reason == "" || q.dying.count >= mostReasons:
		q.condemn(n, ReasonRejected)
	default:
		q.condemn(n, strings.Clone(strings.ToValidUTF8(reason[:min(len(reason), MaxReasonBytes)], "")))
	}
}

func (q *Queue) condemn(n *note, reason string) {
	q.erase(n)
	q.enter(&q.dying, n)
	q.schedule(n, dying, 0)
	n.words = reason
}

// keep gives up a record of which there will be no copy.
func (q *Queue) keep(now time.Time, n *note) {
	q.givenUp++
	if !q.retaining || q.kept.count >= MostKept {
		q.finish(now, n)
		return
	}
	q.forget(now, n)
	q.enter(&q.kept, n)
	q.schedule(n, kept, 0)
}
