package engine

import (
	"errors"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state"
)

// holdFirstSync makes the first sync beside a committer wait for release, which says how it ends.
func holdFirstSync() (_ *Faults, began <-chan struct{}, release func(error)) {
	waits, verdict := make(chan struct{}), make(chan error, 1)
	var first, released sync.Once
	hold := func(state.Class) (err error) {
		first.Do(func() { close(waits); err = <-verdict })
		return err
	}
	return &Faults{Sync: hold}, waits, func(err error) { released.Do(func() { verdict <- err }) }
}

// heldFlush is a store with a durable log 1 and a relaxed log 2, whose first flush has begun and waits for the test.
type heldFlush struct {
	*Store
	c       *class
	last    uint64 // of the relaxed log
	covered uint64 // the last group that the flush covers
	durable uint64 // the last one before it
	end     int64  // of that one in the frame file
	release func(error)
	flushed chan uint64 // the durable group, after each flush
}

const flushedEntry = 256 << 10

func holdFlush(t *testing.T) *heldFlush {
	t.Helper()
	h := &heldFlush{flushed: make(chan uint64, 64)}
	faults, began, release := holdFirstSync()
	h.release = release
	o := Observer{Committed: func(_ state.Class, rows int, _ int64, _ time.Duration) {
		if rows == 0 {
			h.flushed <- h.c.durable.Load()
		}
	}}
	var err error
	if h.Store, err = Open(Options{Dir: t.TempDir(), BallastBytes: -1, Faults: faults, Observer: o}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.release(nil); _ = h.Close() }) // a fenced store closes with its error
	h.c = h.classes[state.ClassRelaxed]
	appended(t, h.Store, state.ClassLong, looseWrite(1, new(uint64), 100, 0))
	appended(t, h.Store, state.ClassRelaxed, looseWrite(2, &h.last, 100, 0))
	h.durable, h.end = h.c.durable.Load(), h.c.active.b.(*frameBucket).frames.end
	for range flushBytes / flushedEntry {
		h.write(t)
	}
	h.covered = h.durable + flushBytes/flushedEntry
	<-began
	return h
}

func (h *heldFlush) write(t *testing.T) {
	t.Helper()
	appended(t, h.Store, state.ClassRelaxed, looseWrite(2, &h.last, flushedEntry, time.Hour))
}

// Goal: a flush begins long before its time where much is written, holds no writer up, and counts only for what was written
// before it began. Method: hold the flush and write on; cut the power in a copy, which takes the first group that it covers;
// let it end.
func TestFlushRunsBesideWrites(t *testing.T) {
	t.Parallel()
	h := holdFlush(t)
	for range 3 {
		h.write(t)
	}
	if got := h.c.durable.Load(); got != h.durable {
		t.Fatalf("group %d is durable while the flush runs, want %d", got, h.durable)
	}
	cut := copyDir(t, h.o.Dir)
	tear(t, filepath.Join(cut, state.ClassRelaxed.String(), h.c.active.id.String(), framesName), h.end+frameBlock)
	reopened(t, cut, 1, 1, 1)
	h.release(nil)
	if got := <-h.flushed; got != h.covered {
		t.Errorf("group %d is durable after the flush, want %d", got, h.covered)
	}
	if got := logOf(t, h.Store, 2); got != h.last {
		t.Errorf("the log ends at %d, want %d", got, h.last)
	}
}

// Goal: however slow the disk is, no more than the limit is acknowledged before it is durable. Method: hold the flush, send more
// than the limit, and let it end when all that fits is acknowledged.
func TestFlushHoldsWritersAtTheLimit(t *testing.T) {
	t.Parallel()
	h := holdFlush(t)
	const limit = mostLooseBytes / flushedEntry
	early := make(chan bool, 2*limit)
	sent := 0
	for ; h.last < limit+16; sent++ {
		h.Append(state.ClassRelaxed, looseWrite(2, &h.last, flushedEntry, time.Hour), func(err error) {
			if err != nil {
				t.Error(err)
			}
			early <- h.c.durable.Load() == h.durable
		})
	}
	loose := flushBytes / flushedEntry
	for range sent {
		if <-early {
			loose++
		}
		if loose >= limit-groupValueBytes/flushedEntry { // no further group fits
			h.release(nil)
		}
	}
	if loose > limit {
		t.Errorf("%d entries were acknowledged while none was durable, the limit is %d", loose, limit)
	}
}

// Goal: a flush that fails is never made good by a later sync. Method: a write that must be durable waits after a held flush,
// which then fails.
func TestFailedFlushFences(t *testing.T) {
	t.Parallel()
	h := holdFlush(t)
	done := make(chan error, 1)
	h.Append(state.ClassRelaxed, looseWrite(2, &h.last, 100, 0), func(err error) { done <- err })
	h.release(errors.New("the disk is gone"))
	if err := <-done; fault.CodeOf(err) != fault.StorageError {
		t.Errorf("the write behind it: %v", err)
	}
	if got := h.c.durable.Load(); got != h.durable {
		t.Errorf("group %d is durable, want %d", got, h.durable)
	}
}
