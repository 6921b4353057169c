package stream

// A stored queue counts the records that retention or a trim deletes before it is done with them (queue.Missed), in three ways:
//
//	the index evicts a record            the observer counts it for each queue that awaits it
//	it did so while no incarnation ran   a restored queue asks the index what is gone since the checkpoint
//	the queue has no index               it compares its cursor with the log start
//
// Invariant: the counts are in the same save as the checkpoint that has those records as removed, so none is counted twice.

import (
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/record"
)

// CheckMissed responds with Done after Effects.Missed has reported all that the queues have missed before the request.
type CheckMissed struct{}

// MissedBy is the new count of a queue. It is zero for a deleted queue.
type MissedBy struct {
	Queue  string
	Group  string // the share group that uses the queue, if any
	Client []byte // of its queue.Config; read-only
	queue.Missed
}

// Evicted implements queue.History.
func (s source) Evicted(from, to record.Offset) int64 { return s.c.index.Evicted(from, to) }

// Evicted implements index.EvictionObserver. The count waits in the slot for the next save, so that a queue which nobody reads causes no
// saves of its own, and can be dormant.
func (o observer) Evicted(offset record.Offset, subject string) {
	o.c.all.visit(subject, func(s *slot) bool {
		if s.q.Awaits(offset) {
			if s.evicted++; s.evicted == 1 {
				o.c.evictedFrom = append(o.c.evictedFrom, s)
			}
		}
		return true
	})
}

// missUnseen counts the offsets that the log start has passed before the index had them.
func (c *Core) missUnseen() {
	if !c.serving || c.view.LogStart <= c.index.End() {
		return
	}
	for _, name := range c.names {
		if s := c.queues[name]; !s.q.Unindexed() {
			s.q.MissUnseen(c.now, c.index.End(), c.view.LogStart)
			c.evictedFrom = append(c.evictedFrom, s)
		}
	}
}

// countEvicted passes the waiting counts to the queues, and those to the saver.
func (c *Core) countEvicted() {
	for _, s := range c.evictedFrom {
		s.q.Miss(c.now, s.evicted, false)
		if s.evicted = 0; !s.gone {
			c.reportMissed(s)
			c.scheduleSave(s)
		}
	}
	c.evictedFrom = nil
}

func (c *Core) reportMissed(s *slot) {
	missed := s.q.Missed()
	if s.gone {
		missed = queue.Missed{}
	}
	if missed != s.reported {
		cfg := s.q.Config()
		s.reported, c.out.Missed = missed, append(c.out.Missed, MissedBy{s.name, cfg.Share.Group, cfg.Client, missed})
	}
}

// trackBounds keeps the index's checkpoint exact enough for the stored queues of the next incarnation.
func (c *Core) trackBounds() {
	if c.serving && len(c.names) > c.transient+len(c.unindexed.queues) {
		c.index.TrackBounds()
	}
}

func (c *Core) checkMissed(req ReqID) {
	for _, s := range c.unindexed.queues {
		c.touch(s)
		c.reportMissed(s)
	}
	c.countEvicted()
	c.reply(req, Done{})
}
