package stream

// A stored queue counts the records that retention or a trim deletes before it is done with them (queue.Missed), in four ways:
//
//	the index evicts a record            the observer counts it for each queue that awaits it
//	it does so for a dormant queue       the queue counts all evictions past its first awaited record, as an upper bound
//	it did so while no incarnation ran   a restored queue asks the index what is gone since the checkpoint
//	the queue has no index               it compares its cursor with the log start
//
// Invariant: the counts are in the same save as the checkpoint that has those records as removed, so none is counted twice. A
// dormant queue that is already warned of may be dormantCountEvery behind, so that it does not cost a row in every save.

import (
	"math"
	"time"

	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/record"
)

const dormantCountEvery = 10 * time.Second

// evictions sums up what the index has evicted in this incarnation.
type evictions struct {
	records int64
	end     record.Offset // after the last of them
}

// dormantWatch says when the dormant queues must count again.
type dormantWatch struct {
	counted      evictions
	at           time.Time
	unwarnedFrom record.Offset // the first record that a dormant queue without a recent miss awaits
}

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
func (s source) Evicted(from, to record.Offset) int64 {
	return s.c.index.Evicted(max(from, s.c.settings.FirstCopied), to)
}

// Evicted implements index.EvictionObserver. The count waits in the slot for the next save, so that a queue which nobody reads causes no
// saves of its own, and can become dormant.
func (o observer) Evicted(offset record.Offset, subject string) {
	o.c.evicted = evictions{o.c.evicted.records + 1, max(o.c.evicted.end, offset+1)}
	o.c.live.visit(subject, func(s *slot) bool {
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
			s.q.MissUnseen(c.wall, max(c.index.End(), c.settings.FirstCopied), c.view.LogStart)
			c.evictedFrom = append(c.evictedFrom, s)
		}
	}
}

func (c *Core) beginDormancy(s *slot) {
	s.counted = evictions{c.evicted.records, s.q.FirstAwaited()}
	c.dormant.unwarnedFrom = min(c.dormant.unwarnedFrom, s.counted.end)
}

// countDormant counts the evictions that a dormant queue has not been told of.
func (c *Core) countDormant(s *slot) {
	missed := min(c.evicted.records-s.counted.records, int64(c.evicted.end-s.counted.end))
	s.counted = evictions{c.evicted.records, max(s.counted.end, c.evicted.end)}
	if missed > 0 {
		s.q.Miss(c.wall, missed, true)
		c.evictedFrom = append(c.evictedFrom, s)
	}
}

// countAllDormant lets the queues that are not warned of yet count at once, and the others from time to time.
func (c *Core) countAllDormant() {
	w := &c.dormant
	isDue := w.counted != c.evicted && !w.at.After(c.now)
	if !isDue && c.evicted.end <= w.unwarnedFrom {
		return
	}
	if w.unwarnedFrom = math.MaxInt64; isDue {
		w.counted, w.at = c.evicted, c.now.Add(dormantCountEvery)
	}
	for _, name := range c.names {
		s := c.queues[name]
		if !s.dormant || s.q.Config().Transient {
			continue
		}
		if isDue || !s.q.Missed().IsRecent(c.wall) {
			c.countDormant(s)
		}
		if !s.q.Missed().IsRecent(c.wall) {
			w.unwarnedFrom = min(w.unwarnedFrom, s.counted.end)
		}
	}
}

// countEvicted passes the waiting counts to the queues, and those to the saver.
func (c *Core) countEvicted() {
	c.countAllDormant()
	for _, s := range c.evictedFrom {
		s.q.Miss(c.wall, s.evicted, false)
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
	c.dormant.at = time.Time{}
	c.countEvicted()
	c.reply(req, Done{})
}
