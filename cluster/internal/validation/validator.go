package validation

// Most writes are decided on the caller's goroutine, by the view in memory. A write that the view cannot decide begins a queue for its
// writer, with a goroutine that ends when the queue is empty. Later writes of that writer join the queue, even if their ids are known:
//
//	writer 1: A (id 7, new)  B (id 3)     A waits for a read of the registry, B waits for A; then both are decided
//	writer 2: C (id 3)                    decided at once
//
// If A gets no view in time, B fails with it. Otherwise B would be stored before the retry of A.
//
// The queues need no limit of their own: each write is charged to its gateway's memory until it has a response, and waits for at most
// maxWait.

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
	"github.com/millstream-io/millstream/state/schema"
)

const (
	// refreshAge is the age of the view from which a write has the registry read again, without waiting for that.
	refreshAge = time.Second
	// maxViewAge is how long a deleted version may still be accepted. It is longer than the election of a leader for _schemas takes.
	maxViewAge = 5 * time.Second
	// maxWait is how long a write waits for the registry.
	maxWait = 5 * time.Second
)

// Registry is the node's schema registry. Its methods block, as long as their ctx allows.
type Registry interface {
	// Read calls ask with a state that has every change that was acknowledged before the call.
	Read(ctx context.Context, ask func(*schema.Registry) error) error
	// ReadRevision is Read, and also passes a comparable value that differs whenever the state does.
	ReadRevision(ctx context.Context, ask func(s *schema.Registry, revision any)) error
}

// Writer names the writes that keep their order: those of one client to one topic.
type Writer struct {
	ClientID, Remote string
	Topic            record.TopicID
}

// Write is records that ask to be appended.
type Write struct {
	Writer   Writer
	Topic    string
	Rules    *config.Validation // nil: the write is not inspected, and only keeps its place behind those that wait
	Deadline time.Time

	// Inspect passes each record to the Check. It may be called several times, on any goroutine; only the last call counts.
	Inspect func(*Check)
	// Done runs exactly once, and must not block. Without an error, the verdicts of the last Inspect hold.
	Done func(error)

	readsBefore uint64 // how many reads of the registry had begun when it arrived
	expires     time.Time
}

// Validator validates the writes to the partitions that a node leads. It is safe for concurrent use. A nil Validator is that of a node
// without a registry.
type Validator struct {
	now     func() time.Time
	running context.Context // ends at Close
	stop    context.CancelFunc

	view    atomic.Pointer[view]
	reads   atomic.Uint64 // that have begun
	reading atomic.Bool   // the goroutine that reads the registry runs; changed under mu

	// queued counts the queues by the last byte of their topic's id, so that writes to other topics need no lock.
	queued [256]atomic.Int32

	mu         sync.Mutex
	registry   Registry // nil before Open
	queues     map[Writer][]*Write
	next       *read // requested, and not begun
	goroutines sync.WaitGroup
}

// New returns a Validator whose writes wait until Open.
func New(now func() time.Time) *Validator {
	v := &Validator{now: now, queues: map[Writer][]*Write{}}
	v.running, v.stop = context.WithCancel(context.Background())
	return v
}

// Open gives the Validator its registry.
func (v *Validator) Open(r Registry) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.registry = r
}

// Close fails the writes that wait, and returns when no goroutine is left. It is idempotent.
func (v *Validator) Close() {
	if v == nil {
		return
	}
	v.mu.Lock() // no goroutine starts after this
	v.stop()
	v.mu.Unlock()
	v.goroutines.Wait()
}

// MayHoldWrites reports whether writes to a topic may be waiting. Later writes must then go through Admit, even if the topic no longer
// validates.
func (v *Validator) MayHoldWrites(topic record.TopicID) bool {
	return v != nil && v.queuedFor(topic).Load() > 0
}

func (v *Validator) queuedFor(topic record.TopicID) *atomic.Int32 {
	return &v.queued[topic[len(topic)-1]]
}

// Admit decides a write, now or later. It does not block. Errors, for Done: fault.NotEnoughReplicas if the registry cannot be read,
// fault.Closing, and fault.PolicyViolation on a node without a registry.
func (v *Validator) Admit(w Write) {
	if v == nil {
		w.Done(fault.New(fault.PolicyViolation, "topic %q validates schema ids, and the node that leads the partition has no schema registry",
			w.Topic).WithHint("set Config.Schemas to languages.All() on every node, or set %s and %s to false",
			config.KeyKeyValidation, config.KeyValueValidation))
		return
	}
	now := v.now()
	w.readsBefore = v.reads.Load()
	w.expires = now.Add(min(maxWait, w.Deadline.Sub(now)/4*3)) // before the deadline, so that the caller gets the cause
	if v.MayHoldWrites(w.Writer.Topic) && v.joinQueue(w) {
		return
	}
	if v.inspect(&w, now).isDecided() {
		w.Done(nil)
	} else if !v.beginQueue(w) {
		w.Done(closing())
	}
}

// inspect makes one pass over a write with the newest view.
func (v *Validator) inspect(w *Write, now time.Time) *Check {
	c := &Check{topic: w.Topic}
	if w.Rules == nil {
		return c
	}
	c.rules = *w.Rules
	if seen := v.view.Load(); seen != nil {
		age := now.Sub(seen.began)
		c.current = seen.read > w.readsBefore
		if c.current || age >= 0 && age <= maxViewAge {
			c.catalog = seen.catalog
		}
		if age > refreshAge && !v.reading.Load() {
			v.requestRead()
		}
	}
	w.Inspect(c)
	return c
}

// joinQueue reports whether the writer has a queue.
func (v *Validator) joinQueue(w Write) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	queue, exists := v.queues[w.Writer]
	if exists {
		v.queues[w.Writer] = append(queue, &w)
	}
	return exists
}

// beginQueue reports false after Close.
func (v *Validator) beginQueue(w Write) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.running.Err() != nil {
		return false
	}
	queue, exists := v.queues[w.Writer] // the tasks of a node are one writer, on several goroutines
	v.queues[w.Writer] = append(queue, &w)
	if !exists {
		v.queuedFor(w.Writer.Topic).Add(1)
		v.goroutines.Go(func() { v.drain(w.Writer) })
	}
	return true
}

// drain decides the writes of a queue. The queue exists until the last of them has been passed on, so that none is overtaken.
func (v *Validator) drain(writer Writer) {
	for w := v.take(writer); w != nil; w = v.take(writer) {
		err := v.decide(w)
		if err == nil {
			w.Done(nil)
			continue
		}
		v.mu.Lock()
		behind := v.queues[writer]
		v.queues[writer] = nil
		v.mu.Unlock()
		w.Done(err)
		for _, later := range behind {
			later.Done(err)
		}
	}
}

// take removes the first write of a queue, or else the queue.
func (v *Validator) take(writer Writer) *Write {
	v.mu.Lock()
	defer v.mu.Unlock()
	queue := v.queues[writer]
	if len(queue) == 0 {
		delete(v.queues, writer)
		v.queuedFor(writer.Topic).Add(-1)
		return nil
	}
	w := queue[0]
	queue[0], v.queues[writer] = nil, queue[1:]
	return w
}

// decide inspects a write until a pass has left nothing open.
func (v *Validator) decide(w *Write) error {
	ctx, cancel := context.WithTimeout(v.running, w.expires.Sub(v.now()))
	defer cancel()
	for {
		var err error
		switch c := v.inspect(w, v.now()); {
		case c.isDecided():
			return nil
		case c.needsRead:
			err = v.awaitView(ctx, w.readsBefore)
		default:
			err = v.parse(ctx, c.needsNames)
		}
		if err != nil && v.running.Err() != nil {
			return closing()
		}
		if err != nil {
			// Kafka's producers retry after this code without looking for another leader.
			return unapplied.Mark(fault.New(fault.NotEnoughReplicas,
				"the schema ids of records for %q cannot be validated, because the schema registry is unavailable: %v", w.Topic, err).
				WithHint("retry in a moment: nothing was appended; `millstream cluster health` shows whether the topic _schemas has a leader"))
		}
	}
}

func closing() error {
	return unapplied.Mark(fault.New(fault.Closing, "the node is closing, and validates no more schema ids").WithHint("retry at another node"))
}
