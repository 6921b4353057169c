package stream

import (
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
)

// maxWeight bounds the settings of all queues, so that their rows leave room for pending records: about 20,000 queues of NATS
// clients.
const maxWeight = 24 << 20

// weightOf estimates the bytes of a queue without pending records.
func weightOf(name string, cfg queue.Config) int {
	n := 400 + 3*len(name) + 2*len(cfg.Client) + 8*len(cfg.Backoff) + len(cfg.Share.Group)
	for _, filter := range cfg.Filters {
		n += len(filter)
	}
	return n
}

// maxDescribed bounds a page of Queues.
const maxDescribed = 1024

func (c *Core) putQueue(req ReqID, p PutQueue) error {
	if err := queue.CheckName(p.Name); err != nil && c.queues[p.Name] == nil && p.Config.Share.Group == "" { // see queue.ShareName
		return err
	}
	if err := p.Config.Validate(); err != nil {
		return err
	}
	if p.Copy != nil {
		return c.copyQueue(req, p)
	}
	s, unknown := c.use(p.Name)
	switch {
	case s == nil && p.Mode == Update:
		return unknown
	case s == nil && !p.Spread && c.settings.Shortage != nil:
		return c.settings.Shortage
	case s != nil && (p.Mode == Ensure || s.q.Config().Equal(p.Config)):
		c.replyOf(s, req, Put{Queue: c.describeQueue(s, 0)})
		return nil
	case s != nil && p.Mode == Create:
		return fault.New(fault.QueueAlreadyExists, "%s has a queue %q with other settings", c.name, p.Name).
			WithHint("update it, or choose another name")
	case s != nil:
		if err := s.q.Config().CheckUpdate(p.Config); err != nil {
			return err
		}
	}
	if objection, why := c.object(s, p.Name, p.Config); objection != NoObjection {
		c.reply(req, Put{Objection: objection, Why: why})
		return nil
	}
	if s == nil {
		begin, err := c.beginOf(p.Config)
		if err != nil {
			return err
		}
		if end := min(p.SnapshotEnd, c.index.End()); begin.From < end {
			begin = queue.Begin{From: end, Chosen: c.lastPerSubjectBetween(p.Config.Filters, begin.From, end)}
		}
		p.Config.Share.Unindexed = false
		s = c.makeQueue(p.Name, p.Config, begin)
		if continued := p.Spread && p.Config.Transient; !continued {
			c.report(s, Event{Kind: QueueCreated})
		}
	} else {
		c.moveToIndex(s)
		p.Config.Share = s.q.Config().Share
		c.updateQueue(s, p.Config)
	}
	s.used, s.unlisted, s.version = c.now, !p.Config.Transient, c.versionOf(s)
	c.replyOf(s, req, Put{Queue: c.describeQueue(s, 0)})
	return nil
}

// object explains why the stream rejects these settings for a queue. s is nil for a new queue.
func (c *Core) object(s *slot, name string, cfg queue.Config) (Objection, string) {
	limit, others, weight := c.rules().MaxQueues, len(c.names), c.weight+weightOf(name, cfg)
	if s != nil {
		others, weight = others-1, weight-weightOf(name, s.q.Config())
	}
	switch {
	case weight > maxWeight:
		return TooManyQueues, fmt.Sprintf("%s has %d queues, whose settings take all the room that it has for them", c.name, others)
	case s == nil && limit > 0 && others >= limit:
		return TooManyQueues, fmt.Sprintf("%s has %d queues, and may have %d", c.name, others, limit)
	case c.rules().Retention != config.RetainWork:
		return NoObjection, ""
	case cfg.Acks != queue.AckEach:
		return WorkNeedsAcks, "the records of a work queue are acknowledged one by one"
	case cfg.Start != queue.StartFirst:
		return WorkNeedsAll, "a work queue is taken from its first record on"
	case others > 0 && len(cfg.Filters) == 0:
		return WorkNeedsFilters, "a work queue with several queues needs a filter for each"
	}
	for _, name := range c.names {
		if other := c.queues[name]; other != s && overlap(filtersOf(other), cfg.Filters) {
			return WorkOverlaps, fmt.Sprintf("queue %q of the work queue gets some of the same subjects", name)
		}
	}
	return NoObjection, ""
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(x string) bool {
		return slices.ContainsFunc(b, func(y string) bool { return nats.Overlap(x, y) })
	})
}

func (c *Core) makeQueue(name string, cfg queue.Config, begin queue.Begin) *slot {
	// The creation time distinguishes it from an earlier queue of the same name.
	return c.enter(name, queue.New(c.uniqueTime(), cfg, c.source(cfg), begin))
}

// uniqueTime returns the time, and a later one at each call, even within one Step.
func (c *Core) uniqueTime() time.Time {
	c.lastMade = c.lastMade.Add(time.Nanosecond)
	if c.lastMade.Before(c.wall) {
		c.lastMade = c.wall
	}
	return c.lastMade
}

func (c *Core) updateQueue(s *slot, cfg queue.Config) {
	if !slices.Equal(s.q.Config().Filters, cfg.Filters) {
		c.loseInterest(s)
	}
	c.unroute(s)
	c.weight += weightOf(s.name, cfg) - weightOf(s.name, s.q.Config())
	s.q.Update(c.wall, cfg, c.source(cfg))
	s.pins = pinsClients(cfg)
	c.route(s)
}

// versionOf depends on only the settings and the creation time, so it is the same in the next incarnation.
func (c *Core) versionOf(s *slot) uint64 {
	d, h := s.q.Describe(c.wall, 0), fnv.New64a()
	paused := d.Config.PausedUntil.UnixMilli()
	d.Config.StartTime, d.Config.PausedUntil = time.Time{}, time.Time{}
	_, _ = fmt.Fprint(h, d.Created.UnixNano(), paused, d.Config) // writing to a hash never fails
	return max(h.Sum64(), 1)
}

func (c *Core) deleteQueue(req ReqID, name string) error {
	s, err := c.use(name)
	if err != nil {
		return err
	}
	c.drop(s)
	c.replyOf(s, req, Done{})
	return nil
}

func (c *Core) pauseQueue(req ReqID, p PauseQueue) error {
	s, err := c.use(p.Name)
	if err != nil {
		return err
	}
	s.q.Pause(p.Until)
	s.used, s.version = c.now, c.versionOf(s)
	c.replyOf(s, req, c.describeQueue(s, 0))
	return nil
}

func (c *Core) resetQueue(req ReqID, r ResetQueue) error {
	s, err := c.use(r.Name)
	if err != nil {
		return err
	}
	if r.UnpinGroup != "" {
		c.unpin(s, r.UnpinGroup, unpinnedByRequest)
		c.reply(req, c.describeQueue(s, 0))
		return nil
	}
	from := c.firstNeeded(s)
	if err := s.q.Reset(r.To); err != nil {
		return err
	}
	if s.q.Shared() { // it has not lost the records that were gone before the reset
		s.q.SkipTo(c.wall, c.view.LogStart)
	}
	c.sweepFrom(from)
	c.replyOf(s, req, c.describeQueue(s, 0))
	return nil
}

func (c *Core) describeQueues(req ReqID, q DescribeQueues) error {
	names, total := []string{q.Name}, 1
	if q.Name == "" {
		names, total = c.names[min(max(q.Skip, 0), len(c.names)):], len(c.names)
		if q.Limit <= 0 || q.Limit > maxDescribed {
			q.Limit = maxDescribed
		}
		names = names[:min(len(names), q.Limit)]
	}
	answer := Queues{Total: total}
	for _, name := range names {
		s, err := c.use(name)
		if err != nil {
			return err
		}
		answer.Queues = append(answer.Queues, c.describeQueue(s, q.Oldest))
		if q.Name != "" {
			answer.Exhausted = s.q.Exhausted(min(q.Oldest, queue.MostOldest))
			answer.Chosen = s.q.Chosen(min(q.Oldest, queue.MostOldest))
		}
	}
	c.reply(req, answer)
	return nil
}

func (c *Core) describeQueue(s *slot, oldest int) queue.Description {
	c.serveTakers(s)
	if s.evicted > 0 {
		c.countEvicted()
	}
	d := s.q.Describe(c.wall, oldest)
	d.Name, d.Waiting, d.Hold = s.name, len(s.takers), c.holdOf(s, d.Hold)
	d.Bound = slices.ContainsFunc(s.takers, func(k *taker) bool { return k.Push })
	if s.priorities != nil {
		d.Pin = s.priorities.pin
		if d.Hold == queue.HeldNoTaker && len(s.takers) > 0 {
			d.Hold = queue.HeldPriority
		}
	}
	return d
}

// replyOf responds once the change to a queue is durable.
func (c *Core) replyOf(s *slot, req ReqID, answer any) {
	if s.q.Config().Transient {
		c.reply(req, answer)
	} else {
		c.replySaved(req, answer)
	}
}

func (c *Core) unknownQueue(name string) error {
	return fault.New(fault.UnknownQueue, "%s has no queue %.300q", c.name, name).WithHint("make it first, or list the queues")
}
