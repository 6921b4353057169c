package engine

import (
	"fmt"
	"time"
)

// A flush starts when this much is loose (written but not synced), long before a limit blocks writers. Small flushes also keep
// the disk free for the durable classes, whose groups queue after all earlier I/O.
const (
	flushBytes  = 4 << 20
	flushGroups = mostLooseGroups / 2
)

// flush is one sync of groups that were written without one. It may run concurrently with the committer, which keeps writing
// after them.
type flush struct {
	c        *class
	b        bucket
	groups   uint64 // how many of the loose groups it covers
	bytes    int64
	sequence uint64 // of the last of the groups

	done chan struct{} // closed when it is over
	took time.Duration
}

// newFlush makes the flush of all that has been written.
func (c *class) newFlush() *flush {
	return &flush{c: c, b: c.active.b, groups: c.loose.groups, bytes: c.loose.bytes, sequence: c.group.sequence, done: make(chan struct{})}
}

// flushLoose makes the flush of all that is loose. No other one runs.
func (c *class) flushLoose() *flush {
	c.loose.disarm()
	c.loose.flush = c.newFlush()
	return c.loose.flush
}

// run waits for the disk, on any goroutine. An error fences the store at once, so that nothing more is acknowledged.
func (f *flush) run() {
	defer close(f.done)
	s := f.c.s
	began := s.o.Now()
	var err error
	if fail := s.o.Faults.Sync; fail != nil {
		err = fail(f.c.id)
	}
	if err == nil {
		err = f.b.sync()
	}
	if err != nil {
		_ = s.fence(fmt.Errorf("sync class %s: %w", f.c.id, err)) // wait returns the error
	}
	f.took = s.o.Now().Sub(began)
}

// over reports whether run has returned.
func (f *flush) over() bool {
	select {
	case <-f.done:
		return true
	default:
		return false
	}
}

// wait blocks until run has returned. Error: fault.StorageError, also for a concurrent failure.
func (f *flush) wait() error {
	<-f.done
	return f.c.s.fencedErr()
}

// flushBeside starts a flush in the background. No other flush is running.
func (c *class) flushBeside() {
	if c.loose.groups == 0 || c.s.fencedErr() != nil {
		return
	}
	f := c.flushLoose()
	c.s.background(func() {
		f.run()
		c.onCommitter(func() {
			if c.loose.flush == f && c.awaitFlush() == nil { // else the committer has waited for it
				c.flushIfMuch()
			}
		})
	})
}

// flushIfMuch begins a flush where much is loose and none runs.
func (c *class) flushIfMuch() {
	if l := &c.loose; l.flush == nil && (l.bytes >= flushBytes || l.groups >= flushGroups) {
		c.flushBeside()
	}
}

// flushInTurn starts a flush because its timer has fired. A timer set for earlier groups only makes later ones durable sooner
// than necessary.
func (c *class) flushInTurn() {
	if c.awaitFlush() == nil { // an error has fenced the store
		c.flushBeside()
	}
}

// awaitFlush waits for the flush that runs, if any, and notes what it has made durable. Error: fault.StorageError.
func (c *class) awaitFlush() error {
	l := &c.loose
	f := l.flush
	if f == nil {
		return nil
	}
	l.flush = nil
	if err := f.wait(); err != nil {
		return err
	}
	l.groups, l.bytes = l.groups-f.groups, l.bytes-f.bytes
	c.committed(f.sequence)
	c.s.o.Observer.committed(c.id, 0, 0, f.took) // reported once the groups are durable
	return nil
}
