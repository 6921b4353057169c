package engine

import "time"

// Under a heavy load a durable class keeps processor and disk busy at once: a large group is synced beside the committer,
// which meanwhile writes the next one. Nobody hears of either before it is durable. Small groups gain nothing by that: two
// syncs take longer than one for both.
const overlapBytes = groupValueBytes / 4 * 3

// large reports whether so much is worth a write of its own while the disk is busy.
func (g groupSize) large() bool { return g.valueBytes+g.inlineBytes >= overlapBytes }

// flight is a group that has been written and whose sync has begun. A class has one at most.
type flight struct {
	g       *group
	flush   *flush
	written written
}

// written is what is told of a group when the disk is through with it.
type written struct {
	rows   int
	bytes  int64
	beside groupStart
	began  time.Time
}

// mayFly reports whether a group is to be synced beside the committer. The store shows such a group before it is durable,
// so it must only add entries: nothing builds on those before their writer has heard of them.
func (c *class) mayFly(g *group, t *txn) bool {
	if c.relaxed() || c.s.byHand || t.changes || g.barrier != nil || g.turn != nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.flight != nil || g.size.plus(c.waiting).large()
}

// fly begins the sync of the group that was written last. No other one flies.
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

// overlapsLocked reports whether the next group is to be written before the one that flies has landed.
func (c *class) overlapsLocked() bool {
	return !c.flight.flush.over() && c.readyLocked() && c.waiting.large()
}

// landsFirst reports whether a group flies, and the committer has nothing to do but to wait for it.
func (c *class) landsFirst() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.flight != nil && !c.overlapsLocked()
}

// land waits for the group that flies, if any, and settles it. Error: fault.StorageError.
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
