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
type backlog struct {
	o        *operator
	order    list.List // of *pending, by offset; those that are in the store come first
	bytes    int
	memory   memory
	outdated []*chunk
	queues   map[string]*queue
	requests map[string]int // how many messages have a mailbox.RequestKey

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
	element *list.Element
	chunk   *chunk // nil: it is not in the store
	skipped bool   // on request
}

// queue is the unfinished messages of one actor.
type queue struct {
	id       string
	messages []*pending
	weight   int // how many of them fit into a batch; 0 unless it is ready
	failures int // of the first message
	alone    int // this many of the next messages get a batch each, to find the one that fails
	until    time.Time

	actor       Actor   // as the handler got it
	result      *Result // nil: the first message may need no handler
	resultBytes int
}

func newBacklog(o *operator) *backlog {
	return &backlog{o: o, memory: unlimitedMemory(), queues: map[string]*queue{}, requests: map[string]int{}, running: map[uint64][]*queue{}}
}

func (b *backlog) has(id string) bool { return b.queues[id] != nil }

func (b *backlog) hasRequest(key []byte) bool { return b.requests[string(key)] > 0 }

// add queues a message, and keeps its row. in is nil unless it comes from the store.
func (b *backlog) add(offset record.Offset, row []byte, in *chunk) (err error) {
	p := &pending{Message: Message{Offset: offset}, row: row}
	p.Source.Topic = b.o.message.Source.Topic // saves Decode an allocation
	p.rec, err = mailbox.DecodeUnfinished(row)
	if err := cmp.Or(err, p.Decode(&p.rec)); err != nil {
		return err
	}
	p.element, b.bytes = b.order.PushBack(p), b.bytes+len(row)
	if in != nil {
		in.add(p)
	}
	if p.RequestID != "" {
		b.requests[string(mailbox.RequestKey(&p.Message.Message))]++
	}
	q := b.queues[p.ID]
	if q == nil {
		q = &queue{id: p.ID, messages: []*pending{p}}
		b.queues[p.ID] = q
		b.offer(q)
		return nil
	}
	if q.messages = append(q.messages, p); q.weight > 0 && q.weight < b.o.BatchMessages {
		q.weight, b.weight = q.weight+1, b.weight+1
	}
	return nil
}

// offer gives a queue that is in no place its next turn.
func (b *backlog) offer(q *queue) {
	b.deactivate(q)
	switch {
	case len(q.messages) == 0:
		delete(b.queues, q.id)
	case q.messages[0].skipped:
		b.done = append(b.done, q)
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
func (b *backlog) remove(q *queue, n int) {
	for range n {
		p := pop(&q.messages)
		b.order.Remove(p.element)
		b.bytes -= len(p.row)
		if p.RequestID != "" {
			key := string(mailbox.RequestKey(&p.Message.Message))
			if b.requests[key]--; b.requests[key] == 0 {
				delete(b.requests, key)
			}
		}
		b.unstore(p)
	}
	q.failures, q.alone = 0, max(0, q.alone-n)
}

func pop[T any](fifo *[]*T) *T {
	first := (*fifo)[0]
	(*fifo)[0], *fifo = nil, (*fifo)[1:]
	return first
}

// Settle implements plan.Calls. Nothing fails after a message has been added.
func (b *backlog) Settle(bool) {}

// Unfinished implements plan.Calls.
func (b *backlog) Unfinished() int { return b.order.Len() }

// Running implements plan.Calls.
func (b *backlog) Running() int { return len(b.running) }

// Full implements plan.Calls. Reading more than the next batches would only add rows to store. An inline handler waits for all that an
// earlier version has left.
func (b *backlog) Full() bool {
	c, n := &b.o.Config, b.order.Len()
	return n > 0 && (c.Inline != nil || n >= c.Backlog || b.bytes >= b.messageLimit() ||
		b.weight >= (2*c.InFlight-len(b.running))*c.BatchMessages)
}

// Oldest implements plan.Calls.
func (b *backlog) Oldest(_ string, next record.Offset) record.Offset {
	if b.order.Len() == 0 {
		return next
	}
	return min(next, b.order.Front().Value.(*pending).Offset)
}

// Skip implements plan.Calls.
func (b *backlog) Skip(skipped func(topic string, offset record.Offset) bool) {
	for e := b.order.Front(); e != nil; e = e.Next() {
		p := e.Value.(*pending)
		p.skipped = p.skipped || skipped(b.o.plan.Source.Topic, p.Offset)
	}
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
	if len(b.backingOff) > 0 && b.resume.IsZero() {
		return b.backingOff[0].until
	}
	return b.resume
}

var _ plan.Calls = (*backlog)(nil)
