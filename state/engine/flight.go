package engine

import "time"

// Under heavy load a durable class keeps the CPU and the disk busy at once: a large group is synced in the background, while the
// committer writes the next one. Neither is acknowledged before it is durable. Small groups gain nothing from that: two syncs
// take longer than one for both.
const overlapBytes = groupValueBytes / 4 * 3

// large reports whether a group is worth a separate write while the disk is busy.
func (g groupSize) large() bool { return g.valueBytes+g.inlineBytes >= overlapBytes }

// flight is a group that has been written and whose fsync is in flight. A class has at most one.
type flight struct {
	g       *group
	flush   *flush
	written written
}

// written is what is reported about a group once the disk has finished it.
type written struct {
	rows   int
	bytes  int64
	beside groupStart
	began  time.Time
}

// mayFly reports whether a group is synced in the background. The store exposes such a group before it is durable, so it
// must only add entries: nothing depends on those before they are acknowledged to their writer.
func (c *class) mayFly(g *group, t *txn) bool {
	if c.relaxed() || c.s.byHand || t.changes || g.barrier != nil || g.turn != nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.flight != nil || g.size.plus(c.waiting).large()
}

// fly starts the background sync of the last written group. No other sync is in flight.
func (c *class) fly(g *group, w written) {
	f := &flight{g: g, flush: c.newFlush(), written: w}
	c.mu.Lock()
	c.flight = f
	c.mu.Unlock()
	c.s.background(func() {
		f.flush.run()
		c.wake()
	})
}

// overlapsLocked reports whether to write the next group before the sync in flight has finished.
func (c *class) overlapsLocked() bool {
	return !c.flight.flush.over() && c.readyLocked() && c.waiting.large()
}

// landsFirst reports whether a sync is in flight, and the committer can only wait for it.
func (c *class) landsFirst() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.flight != nil && !c.overlapsLocked()
}

// land waits for the sync in flight, if any, and settles its group. Error: fault.StorageError.
func (c *class) land() error {
	f := c.flight
	if f == nil {
		return nil
	}
	err := f.flush.wait()
	c.mu.Lock()
	c.flight = nil
	c.mu.Unlock()
	if err == nil {
		c.committed(f.flush.sequence)
		c.tell(f.written)
	}
	c.answer(f.g, err)
	return err
}
