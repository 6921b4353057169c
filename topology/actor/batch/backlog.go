package batch

import (
	"cmp"
	"container/list"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
)

// The backlog lets a task read on while handlers run. Each unfinished message is in the queue of its actor, which keeps
// that actor's order, and in one list by offset, which tells the oldest unfinished message of the task. A queue is in
// exactly one of these places:
//
//	ready → running → done → ready, or gone if it is empty
//	  ↑ backingOff ←───┘
//
// ready queues wait for a batch, running ones are in one, and done ones wait for the task to apply their result. Only a
// ready queue can join a batch, so an actor is never in two. dispatch.go moves the queues.
//
// Example: InFlight is 1 and BatchMessages is 2. Actor a has messages at the offsets 10, 12 and 13, and b one at 11. The
// first batch has 10 and 12. a then returns to the end of ready, so the second has 11 and 13. Between the two, Oldest is 11.
//
// Special cases:
//   - A message for an actor that has a queue only joins that queue, wherever it is.
//   - The task stops reading when the ready queues can fill every free slot and one more batch for each slot. A queue
//     counts with at most one batch of messages, so that one busy actor does not keep the others from being read.
//   - An empty backlog is never Full, so one message fits whatever its size.
//   - A queue goes straight to done if its first message is skipped, or if the handler is inline. Neither needs a batch.
//   - A parked actor has no queue, or one with only a page of its messages: see parking.go. Pages are not in the list
//     by offset, because their messages are older than those that were read since, and are in the store already.

// backlog holds the unfinished messages of a task.
type backlog struct {
	parking
	o        *operator
	order    list.List // of *pending, by offset, without pages; those that are in the store come first
	bytes    int       // with pages
	memory   memory
	outdated []*chunk // that the next snapshot writes again
	queues   map[string]*queue
	requests map[string]int         // how many messages have a mailbox.RequestKey
	skips    map[record.Offset]bool // the rows with mailbox.SkipPrefix

	ready      []*queue
	batchable  int                 // the sum over the ready queues
	backingOff []*queue            // by retryAt
	running    map[uint64][]*queue // by the ID of their call
	done       []*queue
	lastCall   uint64

	unavailableWait time.Duration // the last wait for the handler; 0: it works
	resumeAt        time.Time     // when that wait ends
	storeErr        error         // from Start, which cannot return it; Finish does
}

// pending is an unfinished message.
type pending struct {
	Message
	row     []byte // never changes; Message and rec point into it
	rec     record.Record
	element *list.Element // nil in a page
	chunk   *chunk        // nil: it is not in the store
	skipped bool          // on request
}

// queue is the unfinished messages of one actor.
type queue struct {
	id         string
	messages   []*pending
	paged      bool      // they are a page of those that wait in the store
	batchable  int       // how many of them fit into a batch; 0 unless it is ready and not paged
	failures   int       // of the first message
	suspects   int       // this many of the next messages get a batch each, to find the one that fails
	retryAt    time.Time // while it is backing off
	retryCause error     // why the first message waits for the policy's next attempt

	actor       Actor   // as the handler got it
	result      *Result // nil: the first message may need no handler
	resultBytes int
}

func newBacklog(o *operator) *backlog {
	return &backlog{
		o: o, parking: newParking(o.Config), memory: unlimitedMemory(), skips: map[record.Offset]bool{},
		queues: map[string]*queue{}, requests: map[string]int{}, running: map[uint64][]*queue{},
	}
}

func (b *backlog) has(id string) bool { return b.queues[id] != nil }

// mayHaveRequest reports whether an unfinished message may have a mailbox.RequestKey. Those in the store are not searched.
func (b *backlog) mayHaveRequest(key []byte) (bool, error) {
	parked, err := b.parked(mailbox.ActorOfRequest(key))
	return b.requests[string(key)] > 0 || parked.Stored, err
}

// add queues a message, and keeps its row. in is nil unless it comes from a chunk.
func (b *backlog) add(offset record.Offset, row []byte, in *chunk) error {
	q, err := b.enqueue(offset, row, in)
	switch {
	case err != nil:
	case len(q.messages) == 1: // the queue is new
		b.schedule(q)
	case q.batchable > 0 && q.batchable < b.o.BatchMessages: // it is ready, and its next batch has room
		q.batchable++
		b.batchable++
	}
	return err
}

// enqueue is add, but leaves a new queue in no place.
func (b *backlog) enqueue(offset record.Offset, row []byte, in *chunk) (*queue, error) {
	p, err := b.decode(offset, row)
	if err != nil {
		return nil, err
	}
	p.element = b.order.PushBack(p)
	if in != nil {
		in.add(p)
	}
	q := b.queues[p.ID]
	if q == nil {
		q = &queue{id: p.ID}
		b.queues[p.ID] = q
	}
	b.hold(q, p)
	return q, nil
}

// decode returns a message that keeps its row.
func (b *backlog) decode(offset record.Offset, row []byte) (_ *pending, err error) {
	p := &pending{Message: Message{Offset: offset}, row: row, skipped: b.skips[offset]}
	p.Source.Topic = b.o.message.Source.Topic // saves Decode an allocation
	if p.rec, err = mailbox.DecodeUnfinished(row); err != nil {
		return nil, err
	}
	return p, p.Decode(&p.rec)
}

// hold appends a message to a queue, and counts it.
func (b *backlog) hold(q *queue, p *pending) {
	q.messages = append(q.messages, p)
	b.bytes += len(p.row)
	if q.paged {
		b.pages.messages++
		b.pages.bytes += len(p.row)
	}
	if p.RequestID != "" {
		b.requests[string(mailbox.RequestKey(&p.Message.Message))]++
	}
}

// release takes the first n messages of a queue out of memory.
func (b *backlog) release(q *queue, n int) {
	for range n {
		p := pop(&q.messages)
		b.bytes -= len(p.row)
		if q.paged {
			b.pages.messages--
			b.pages.bytes -= len(p.row)
		} else {
			b.order.Remove(p.element)
		}
		if p.RequestID != "" {
			key := string(mailbox.RequestKey(&p.Message.Message))
			b.requests[key]--
			if b.requests[key] == 0 {
				delete(b.requests, key)
			}
		}
		b.leaveChunk(p)
	}
}

// schedule gives a queue that is in no place its next turn.
func (b *backlog) schedule(q *queue) {
	b.deactivate(q)
	switch {
	case len(q.messages) == 0:
		delete(b.queues, q.id)
	case q.messages[0].skipped, b.o.inline != nil:
		b.done = append(b.done, q)
	case q.paged: // if pages counted as batchable, they would keep the task from reading
		b.ready = append(b.ready, q)
	default:
		q.batchable = min(len(q.messages), b.o.BatchMessages)
		b.batchable += q.batchable
		b.ready = append(b.ready, q)
	}
}

// backOff has a queue that is in no place wait until a time.
func (b *backlog) backOff(q *queue, until time.Time) {
	b.deactivate(q)
	q.retryAt = until
	// An equal time counts as earlier, so that such queues keep their order.
	at, _ := slices.BinarySearchFunc(b.backingOff, until, func(q *queue, t time.Time) int { return cmp.Or(q.retryAt.Compare(t), -1) })
	b.backingOff = slices.Insert(b.backingOff, at, q)
}

// remove drops the first n messages of a queue, which are finished.
func (b *backlog) remove(q *queue, n int) error {
	if q.paged {
		if err := b.deleteWaiting(q, n); err != nil {
			return err
		}
	}
	b.release(q, n)
	q.failures = 0
	q.retryCause = nil
	q.suspects = max(0, q.suspects-n)
	return nil
}

func pop[T any](fifo *[]*T) *T {
	first := (*fifo)[0]
	(*fifo)[0] = nil // the array must not keep it alive
	*fifo = (*fifo)[1:]
	return first
}

// Settle implements plan.Calls. Nothing fails after a message has been added or removed, but the tally must follow the store.
func (b *backlog) Settle(done bool) {
	if done {
		b.settled = b.tally
	} else {
		b.tally = b.settled
	}
}

// Unfinished implements plan.Calls.
func (b *backlog) Unfinished() int { return b.order.Len() + b.pages.messages }

// Running implements plan.Calls.
func (b *backlog) Running() int { return len(b.running) }

// Full implements plan.Calls. Reading more than the next batches would only add rows to store.
func (b *backlog) Full() bool {
	unfinished := b.Unfinished()
	if unfinished == 0 {
		return false
	}
	c := &b.o.Config
	freeSlots := c.InFlight - len(b.running)
	fillsNextBatches := b.batchable >= (freeSlots+c.InFlight)*c.BatchMessages
	return fillsNextBatches || unfinished >= c.Backlog || b.bytes >= b.messageLimit()
}

// Oldest implements plan.Calls. Parked messages count, so that watermarks, bounded runs and skips wait for them.
func (b *backlog) Oldest(_ string, next record.Offset) record.Offset {
	return b.oldestInMemory(min(next, b.oldestParked))
}

func (b *backlog) oldestInMemory(next record.Offset) record.Offset {
	if b.order.Len() == 0 {
		return next
	}
	return min(next, b.order.Front().Value.(*pending).Offset)
}

// Skip implements plan.Calls.
func (b *backlog) Skip(skipped func(topic string, offset record.Offset) bool) {
	b.isSkipped = func(offset record.Offset) bool { return skipped(b.o.plan.Source.Topic, offset) }
	for _, q := range b.queues {
		for _, p := range q.messages {
			p.skipped = p.skipped || b.isSkipped(p.Offset)
		}
	}
	b.beginSweep(sweepSkipped, b.tally.Blocks)
	// Running queues stay where they are. Finish looks at the marks before it applies their results.
	moveToDone := func(q *queue) bool {
		if !q.messages[0].skipped {
			return false
		}
		b.done = append(b.done, q)
		b.batchable -= q.batchable
		q.batchable = 0
		return true
	}
	b.ready = slices.DeleteFunc(b.ready, moveToDone)
	b.backingOff = slices.DeleteFunc(b.backingOff, moveToDone)
}

// Wake implements plan.Calls.
func (b *backlog) Wake(bool) time.Time {
	at := b.resumeAt // until then Start ends no backoff
	if len(b.backingOff) > 0 && at.IsZero() {
		at = b.backingOff[0].retryAt
	}
	check := b.nextRoundCheck()
	checkIsEarlier := !check.IsZero() && check.Before(at)
	if at.IsZero() || checkIsEarlier {
		return check
	}
	return at
}

var _ plan.Calls = (*backlog)(nil)
