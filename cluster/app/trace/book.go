package trace

import (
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

// shelfBytes bounds each of the two shelves of a book.
const shelfBytes = 4 << 20

// Book has the traces of one application. The zero value is empty and off. It is safe for concurrent use.
type Book struct {
	until atomic.Int64 // milliseconds since 1970; 0: it is off and empty

	mu      sync.Mutex
	entries map[key]*entry
	shelves [2]shelf // records that were alone in their batches have the second, where a flood does not push them out
}

type key struct {
	topic     string
	partition record.Partition
	offset    record.Offset
}

type entry struct {
	trace *task.Trace
	ended <-chan struct{} // closed when the life that has told it is over
	at    time.Time       // when it was first told
	shelf *shelf
}

// shelf is entries, the oldest first.
type shelf struct {
	entries []*entry
	bytes   int
}

func keyOf(t *task.Trace) key { return key{t.Topic, t.Partition, t.Offset} }

// sizeOf is about the bytes that a trace takes in a book.
func sizeOf(t *task.Trace) int { return 320 + 64*cap(t.Visits) + 48*cap(t.Outputs) + 8*cap(t.Stores) }

// SwitchOn has records traced from now on, for a While.
func (b *Book) SwitchOn(now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.until.Store(now.Add(While).UnixMilli())
}

// On reports whether records are to be traced. It forgets the traces when they have been Kept.
func (b *Book) On(now time.Time) bool {
	until := b.until.Load()
	if until == 0 {
		return false
	}
	if now.UnixMilli() >= until+Kept.Milliseconds() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if b.until.CompareAndSwap(until, 0) {
			b.entries, b.shelves = nil, [2]shelf{}
		}
	}
	return now.UnixMilli() < until
}

// Left is how long tracing is still on; 0: it is off.
func (b *Book) Left(now time.Time) time.Duration {
	if !b.On(now) {
		return 0
	}
	return max(0, time.UnixMilli(b.until.Load()).Sub(now))
}

// Put keeps a trace in place of an earlier one of its record. ended is closed when the life that tells it is over.
func (b *Book) Put(now time.Time, t *task.Trace, ended <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.until.Load() == 0 {
		return
	}
	e := b.entries[keyOf(t)]
	switch {
	case e == nil:
		e = &entry{at: now, shelf: &b.shelves[0]}
		if t.Alone {
			e.shelf = &b.shelves[1]
		}
		if b.entries == nil {
			b.entries = map[key]*entry{}
		}
		b.entries[keyOf(t)], e.shelf.entries = e, append(e.shelf.entries, e)
	case !t.Done && over(ended):
		return // the next life may have told of it already
	default:
		e.shelf.bytes -= sizeOf(e.trace)
	}
	e.trace, e.ended = t, ended
	s := e.shelf
	for s.bytes += sizeOf(t); s.bytes > shelfBytes; s.entries[0], s.entries = nil, s.entries[1:] {
		oldest := s.entries[0].trace
		s.bytes -= sizeOf(oldest)
		delete(b.entries, keyOf(oldest))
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
