package trace

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// How long tracing stays on, and how long traces are kept after that.
const (
	While = 5 * time.Minute
	Kept  = 10 * time.Minute
)

// MaxBytes limits the traces in all Books of a node, unless its memory is small. One Book takes at most half of it.
const MaxBytes = 64 << 20

// Book buffers the record traces of one application. The zero value is empty and off. It is safe for concurrent use.
type Book struct {
	until atomic.Int64 // milliseconds since 1970; 0: it is off and empty

	mu      sync.Mutex
	share   int // its bytes; 0 until Share is called
	entries map[key]*entry
	queues  [2]entryQueue // the second is for records that were alone in their batch, so that a flood does not evict them
}

type key struct {
	topic     string
	partition record.Partition
	offset    record.Offset
}

type entry struct {
	trace *task.Trace
	ended <-chan struct{} // closed when the attempt that reported it has ended
	at    time.Time       // when it was first reported
	queue *entryQueue
}

// entryQueue holds entries, oldest first.
type entryQueue struct {
	entries []*entry
	bytes   int
}

func keyOf(t *task.Trace) key { return key{t.Topic, t.Partition, t.Offset} }

// sizeOf estimates the bytes that a trace takes in a Book.
func sizeOf(t *task.Trace) int { return 320 + 64*cap(t.Visits) + 48*cap(t.Outputs) + 8*cap(t.Stores) }

// SwitchOn enables tracing for the duration While.
func (b *Book) SwitchOn(now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.until.Store(now.Add(While).UnixMilli())
}

// Share divides bytes among those of a node's books that are in use. It is called when one has been switched on.
func Share(now time.Time, books []*Book, bytes int) {
	books = slices.DeleteFunc(slices.Clone(books), func(b *Book) bool { return !b.On(now) && b.until.Load() == 0 })
	for _, b := range books {
		b.mu.Lock()
		b.share = bytes / max(2, len(books))
		b.trim()
		b.mu.Unlock()
	}
}

// On reports whether records are to be traced. It drops the traces once the duration Kept has passed.
func (b *Book) On(now time.Time) bool {
	until := b.until.Load()
	if until == 0 {
		return false
	}
	if now.UnixMilli() >= until+Kept.Milliseconds() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if b.until.CompareAndSwap(until, 0) {
			b.entries, b.queues = nil, [2]entryQueue{}
		}
	}
	return now.UnixMilli() < until
}

// Put stores a trace, and replaces an earlier trace of the same record. ended is closed when the reporting attempt has ended.
func (b *Book) Put(now time.Time, t *task.Trace, ended <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.until.Load() == 0 {
		return
	}
	e := b.entries[keyOf(t)]
	switch {
	case e == nil:
		e = &entry{at: now, queue: &b.queues[0]}
		if t.Alone {
			e.queue = &b.queues[1]
		}
		if b.entries == nil {
			b.entries = map[key]*entry{}
		}
		b.entries[keyOf(t)], e.queue.entries = e, append(e.queue.entries, e)
	case !t.Done && over(ended):
		return // the next attempt may have reported the record already
	default:
		e.queue.bytes -= sizeOf(e.trace)
	}
	e.trace, e.ended = t, ended
	e.queue.bytes += sizeOf(t)
	b.trim()
}

// trim drops the oldest traces of each queue that is over its limit.
func (b *Book) trim() {
	most := cmp.Or(b.share, MaxBytes/2) / len(b.queues)
	for i := range b.queues {
		for s := &b.queues[i]; s.bytes > most; s.entries = s.entries[1:] {
			oldest := s.entries[0].trace
			s.bytes, s.entries[0] = s.bytes-sizeOf(oldest), nil
			delete(b.entries, keyOf(oldest))
		}
	}
}

func over(ended <-chan struct{}) bool {
	select {
	case <-ended:
		return true
	default:
		return false
	}
}
