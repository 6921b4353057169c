package stream

import (
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/record"
)

// sweepAtOnce is how many records a sweep looks at in one go.
const sweepAtOnce = 1 << 15

// retention removes what queues are done with.
//
// An acknowledgement and the removal that it causes are in one save, which is all that a work queue needs. With interest
// retention a record is also removed when its queues are deleted, so a sweep checks all records that may be affected, and all
// records in a new incarnation. Requests wait for the sweep.
type retention struct {
	unwanted []record.Offset // that have just been added
	sweeping bool
	swept    record.Offset
}

func (c *Core) retaining() bool { return c.rules().Retention != config.RetainToLimits }

func (c *Core) interested() bool {
	return c.rules().Retention == config.RetainInterest && !c.awaitsQueues()
}

func (c *Core) beginRetention() {
	for _, name := range c.names {
		s := c.queues[name]
		s.q.SetRetaining(c.retaining())
		if s.q.Dirty() {
			c.touch(s)
		}
	}
	if c.retaining() {
		c.noteRetaining()
	}
	c.sweeping = false
	c.sweepFrom(0)
}

// needed reports whether any matching queue still needs a record.
func (c *Core) needed(offset record.Offset, subject string) bool {
	return !c.all.visit(subject, func(s *slot) bool { return !s.q.Needs(offset) })
}

// release removes the records that a queue is done with, unless another needs them.
func (c *Core) release(done []record.Offset) {
	for _, offset := range done {
		if e, ok := c.index.Get(offset); ok && !c.rules().Sealed && !c.awaitsQueues() && !c.needed(offset, e.Subject) {
			c.index.Remove(offset)
		}
	}
}

func (c *Core) dropUnwanted() {
	for _, offset := range c.unwanted {
		c.index.Remove(offset)
	}
	c.unwanted = c.unwanted[:0]
}

// firstNeeded is an offset before which a queue needs nothing. What ran out of deliveries lies below the floor.
func (c *Core) firstNeeded(s *slot) record.Offset {
	if s.q.Describe(c.wall, 0).GivenUp > 0 {
		return 0
	}
	return s.q.Floor().Next
}

// loseInterest schedules a sweep for a queue that is about to need fewer records.
func (c *Core) loseInterest(s *slot) { c.sweepFrom(c.firstNeeded(s)) }

func (c *Core) sweepFrom(from record.Offset) {
	if c.interested() && !c.rules().Sealed && (!c.sweeping || from < c.swept) {
		c.sweeping, c.swept = true, from
	}
}

func (c *Core) sweep() {
	for n := 0; c.sweeping && n < sweepAtOnce; n++ {
		e, ok := c.index.Next(nil, c.swept)
		c.sweeping, c.swept = ok, e.Offset+1
		if ok && !c.needed(e.Offset, e.Subject) {
			c.index.Remove(e.Offset)
		}
	}
}
