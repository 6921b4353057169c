package stream

import (
	"slices"
	"sort"

	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/record"
)

// unindexed is the state of serving share groups without the index, which is built only once something else needs it.
//
// An unindexed queue follows the bounds of the log. It moves to the index, for good, when a gRPC or NATS client takes from it or
// updates it, or when the topic gets a config.Stream: those promise filters, delays and removals, which only the index knows.
type unindexed struct {
	queues []*slot
	used   bool  // this incarnation has had such a queue, so it saves without the index
	sorted ReqID // the newest waiter that serveUnindexed has seen

	watching  bool
	watchFrom record.Offset
	again     retry
}

// offsetSource is the log as an unindexed queue sees it: every readable offset is a record.
type offsetSource struct {
	view      *View
	committed bool
}

// Next implements queue.Source.
func (s offsetSource) Next(from record.Offset) (queue.Entry, bool) {
	return s.Get(max(from, s.view.LogStart))
}

// Get implements queue.Source.
func (s offsetSource) Get(offset record.Offset) (queue.Entry, bool) {
	return queue.Entry{Offset: offset}, s.view.LogStart <= offset && offset < s.End()
}

// Count implements queue.Source.
func (s offsetSource) Count(from record.Offset) int64 {
	return int64(max(s.End()-max(from, s.view.LogStart), 0))
}

// End implements queue.Source.
func (s offsetSource) End() record.Offset {
	if s.committed {
		return s.view.LastStable
	}
	return s.view.HighWatermark
}

// serveUnindexed handles the new requests that need no index, ahead of those that wait for it.
func (c *Core) serveUnindexed() {
	if !c.rowsLoaded {
		return
	}
	first := sort.Search(len(c.waiters), func(i int) bool { return c.waiters[i].Req > c.unindexed.sorted })
	left := c.waiters[:first]
	for _, w := range c.waiters[first:] {
		c.unindexed.sorted = w.Req
		switch {
		case w.Body == nil:
		case c.needsIndex(w.Body):
			c.indexWanted, left = true, append(left, w)
		default:
			c.timers.stop(&w.timer)
			if err := c.handle(w); err != nil {
				c.reply(w.Req, err)
			}
		}
	}
	clear(c.waiters[len(left):])
	c.waiters = left
}

func (c *Core) needsIndex(request any) bool {
	switch r := request.(type) {
	case Reserve:
		return c.shareNeedsIndex(r.Group)
	case Acquire:
		return c.shareNeedsIndex(r.Group)
	case Acknowledge:
		return c.shareNeedsIndex(r.Group)
	case OpenShare:
		return c.shareNeedsIndex(r.Group)
	case DescribeShare:
		return c.shareNeedsIndex(r.Group)
	case DescribeQueues:
		return c.queueNeedsIndex(r.Name)
	case DeleteQueue:
		return c.queueNeedsIndex(r.Name)
	case PauseQueue:
		return c.queueNeedsIndex(r.Name)
	case ResetQueue:
		return c.queueNeedsIndex(r.Name)
	case CheckMissed:
		return c.wantsIndex()
	case Flush:
		return c.serving || c.wantsIndex() && !c.unindexed.used
	}
	return true
}

func (c *Core) shareNeedsIndex(g ShareGroup) bool {
	name := queue.ShareName(g.ID)
	if s := c.queues[name]; s != nil {
		return !s.q.Unindexed()
	}
	return c.settings.Stream != nil || c.saver.loaded[name] != nil
}

// queueNeedsIndex keeps a request for a missing queue in line, since an earlier request may create the queue.
func (c *Core) queueNeedsIndex(name string) bool {
	s := c.queues[name]
	return c.wantsIndex() && (s == nil || !s.q.Unindexed())
}

func (c *Core) wantsIndex() bool { return c.indexWanted || c.settings.Stream != nil }

// serves reports whether a queue's source is usable.
func (c *Core) serves(s *slot) bool { return c.serving || s.q.Unindexed() }

// followBounds brings a share group's queue up to date with the start of its source, and an unindexed one also with the end.
func (c *Core) followBounds(s *slot) {
	switch {
	case s.q.Unindexed():
		c.trimQueue(s.q, c.view.LogStart)
	case s.q.Shared() && c.serving: // the observer has reported each record
		s.q.SkipTo(c.wall, c.index.First())
	}
}

// trimToIndex accounts for the records that left the index while a share group's queue did not observe it.
func (c *Core) trimToIndex(q *queue.Queue) {
	if q.Shared() && !q.Unindexed() {
		c.trimQueue(q, c.index.First())
	}
}

// trimQueue is queue.Queue.Trim, but counts no offset below the first that a mirror has copied.
func (c *Core) trimQueue(q *queue.Queue, start record.Offset) {
	if first := c.settings.FirstCopied; first > 0 {
		q.SkipTo(c.wall, min(first, start))
	}
	q.Trim(c.wall, start)
}

// moveToIndex gives an unindexed queue the index, which must be built, as its source.
func (c *Core) moveToIndex(s *slot) {
	if !s.q.Unindexed() {
		return
	}
	cfg := s.q.Config()
	cfg.Share.Unindexed = false
	c.updateQueue(s, cfg)
	c.trimToIndex(s.q)
	s.version = c.versionOf(s)
}

// route enters a queue into the lists through which it learns of records.
func (c *Core) route(s *slot) {
	if s.q.Unindexed() {
		c.unindexed.queues, c.unindexed.used = append(c.unindexed.queues, s), true
		return
	}
	c.all.add(s)
	c.live.add(s)
}

// unroute undoes route, for a queue that is not dormant.
func (c *Core) unroute(s *slot) {
	if s.q.Unindexed() {
		c.unindexed.queues = slices.DeleteFunc(c.unindexed.queues, func(other *slot) bool { return other == s })
		return
	}
	c.all.remove(s)
	c.live.remove(s)
}

// watch waits for the log to grow while workers of an unindexed queue wait for that. The last stable offset moves with a marker,
// so the high watermark serves both isolation levels.
func (c *Core) watch() {
	u := &c.unindexed
	starved := func(s *slot) bool { return len(s.takers) > 0 && s.q.Pending() == 0 }
	if !u.watching && slices.ContainsFunc(u.queues, starved) && c.due(u.again.at) {
		u.watching, u.watchFrom = true, c.view.HighWatermark
		c.out.Watch = &Fetch{From: u.watchFrom, MaxBytes: 1, Uncommitted: true}
	}
}

func (c *Core) onWatched(v View) {
	u := &c.unindexed
	u.watching = false
	c.see(v)
	if c.view.HighWatermark > u.watchFrom {
		u.again = retry{}
	} else {
		u.again.failed(c.now)
	}
}

// wakeUnindexed schedules the unindexed queues with waiting workers for tend, after the log has changed.
func (c *Core) wakeUnindexed() {
	for _, s := range c.unindexed.queues {
		if len(s.takers) > 0 {
			c.touch(s)
		}
	}
}
