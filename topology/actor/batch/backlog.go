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

// backlog holds the unfinished messages of a task, in a queue for each actor. A queue is in exactly one of these places:
//
//	ready → running → done → ready, or gone if it is empty
//	  ↑ backingOff ←───┘
//
// A parked actor has no queue, or one with only a page of its messages: see parking.go.
type backlog struct {
	parking
	o        *operator
	order    list.List // of *pending, by offset, without pages; those that are in the store come first
	bytes    int       // with pages
	memory   memory
	outdated []*chunk
	queues   map[string]*queue
	requests map[string]int         // how many messages have a mailbox.RequestKey
	skips    map[record.Offset]bool // the rows with mailbox.SkipPrefix

	ready      []*queue
	weight     int      // of the ready queues
	backingOff []*queue // by until
	running    map[uint64][]*queue
	done       []*queue
	lastCall   uint64

	unavailable time.Duration // the last wait for the handler; 0: it works
	resume      time.Time     // when that wait ends
	broken      error         // of a store, while a batch was made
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
	id       string
	messages []*pending
	paged    bool // they are a page of those that wait in the store
	weight   int  // how many of them fit into a batch; 0 unless it is ready and not paged
	failures int  // of the first message
	alone    int  // this many of the next messages get a batch each, to find the one that fails
	until    time.Time
	retried  error // why the first message waits for the policy's next attempt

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
	case len(q.messages) == 1:
		b.offer(q)
	case q.weight > 0 && q.weight < b.o.BatchMessages:
		q.weight, b.weight = q.weight+1, b.weight+1
	}
	return err
}

// enqueue is add, but leaves a new queue in no place.
func (b *backlog) enqueue(offset record.Offset, row []byte, in *chunk) (*queue, error) {
	p, err := b.decode(offset, row)
	if err != nil {
		return nil, err
	}
	if p.element = b.order.PushBack(p); in != nil {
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
	q.messages, b.bytes = append(q.messages, p), b.bytes+len(p.row)
	if q.paged {
		b.pages.messages, b.pages.bytes = b.pages.messages+1, b.pages.bytes+len(p.row)
	}
	if p.RequestID != "" {
		b.requests[string(mailbox.RequestKey(&p.Message.Message))]++
	}
}

// release takes the first n messages of a queue out of memory.
func (b *backlog) release(q *queue, n int) {
	for range n {
		p := pop(&q.messages)
		if b.bytes -= len(p.row); q.paged {
			b.pages.messages, b.pages.bytes = b.pages.messages-1, b.pages.bytes-len(p.row)
		} else {
			b.order.Remove(p.element)
		}
		if p.RequestID != "" {
			key := string(mailbox.RequestKey(&p.Message.Message))
			if b.requests[key]--; b.requests[key] == 0 {
				delete(b.requests, key)
			}
		}
		b.unstore(p)
	}
}

// offer gives a queue that is in no place its next turn.
func (b *backlog) offer(q *queue) {
	b.deactivate(q)
	switch {
	case len(q.messages) == 0:
		delete(b.queues, q.id)
	case q.messages[0].skipped, b.o.inline != nil:
		b.done = append(b.done, q)
	case q.paged: // with a weight, pages would keep the task from reading
		b.ready = append(b.ready, q)
	default:
		q.weight = min(len(q.messages), b.o.BatchMessages)
		b.ready, b.weight = append(b.ready, q), b.weight+q.weight
	}
}

func (b *backlog) backOff(q *queue, until time.Time) {
	b.deactivate(q)
	q.until = until
	at, _ := slices.BinarySearchFunc(b.backingOff, until, func(q *queue, t time.Time) int { return cmp.Or(q.until.Compare(t), -1) })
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
	q.failures, q.retried, q.alone = 0, nil, max(0, q.alone-n)
	return nil
}

func pop[T any](fifo *[]*T) *T {
	first := (*fifo)[0]
	(*fifo)[0], *fifo = nil, (*fifo)[1:]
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
	c, n := &b.o.Config, b.Unfinished()
	return n > 0 && (n >= c.Backlog || b.bytes >= b.messageLimit() || b.weight >= (2*c.InFlight-len(b.running))*c.BatchMessages)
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
	leaves := func(q *queue) bool {
		if q.messages[0].skipped {
			b.done, b.weight, q.weight = append(b.done, q), b.weight-q.weight, 0
		}
		return q.messages[0].skipped
	}
	b.ready, b.backingOff = slices.DeleteFunc(b.ready, leaves), slices.DeleteFunc(b.backingOff, leaves)
}

// Wake implements plan.Calls.
func (b *backlog) Wake(bool) time.Time {
	at := b.resume
	if len(b.backingOff) > 0 && at.IsZero() {
		at = b.backingOff[0].until
	}
	if check := b.nextRoundCheck(); at.IsZero() || !check.IsZero() && check.Before(at) {
		return check
	}
	return at
}

var _ plan.Calls = (*backlog)(nil)
