package stream

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/record"
)

// A queue that has not been accessed for dormantAfter, and was notified of dormantNews records since, becomes dormant: it gets no
// more notifications, and recounts when it is next needed. So idle queues do not slow down a busy stream. The queues of share
// groups stay notified, since they count the records that they lose.
const (
	dormantAfter = 10 * time.Second
	dormantNews  = 256
)

// deadLettersAtOnce bounds a Bury.
const deadLettersAtOnce = 64

// slot is a queue in its stream.
type slot struct {
	name    string
	q       *queue.Queue
	version uint64
	takers  []*taker // in their turn
	timer   timer
	visited visitID // the latest
	shareState
	priorities *priorities // nil before the first Take with Claims
	pins       bool        // see pinsClients

	used   time.Time // by a worker: Config.Idle counts from here
	looked time.Time // by any request
	news   int       // records that it was notified of since then

	evicted  int64        // records that its queue has not counted yet
	counted  evictions    // while it is dormant: those that its queue has counted, or does not await
	reported queue.Missed // in Effects

	dormant  bool // it is not in Core.live
	touched  bool // it is in Core.touched
	unsaved  bool // it is in saver.queues
	unlisted bool // the row of its name is not up to date
	gone     bool
}

// deadLetterWrite is a Bury in flight.
type deadLetterWrite struct {
	of      *slot
	offsets []record.Offset
}

func (c *Core) enter(name string, q *queue.Queue) *slot {
	s := &slot{name: name, q: q, used: c.now, looked: c.now, pins: pinsClients(q.Config())}
	s.timer.fire = func() { c.fire(s) }
	q.SetRetaining(c.retaining() && !q.Unindexed())
	i, _ := slices.BinarySearch(c.names, name)
	c.queues[name], c.names = s, slices.Insert(c.names, i, name)
	c.route(s)
	c.weight += weightOf(name, q.Config())
	c.out.Counts.Queues++
	if q.Config().Transient {
		c.transient++
	}
	c.touch(s)
	return s
}

// drop deletes a queue, which is not dormant.
func (c *Core) drop(s *slot) {
	for len(s.takers) > 0 {
		c.dismiss(s.takers[0], c.unknownQueue(s.name))
	}
	c.loseInterest(s)
	i, _ := slices.BinarySearch(c.names, s.name)
	c.names, s.gone = slices.Delete(c.names, i, i+1), true
	delete(c.queues, s.name)
	c.reportMissed(s)
	c.reportAbandoned(s)
	c.report(s, Event{Kind: QueueDeleted})
	c.timers.stop(&s.timer)
	c.unroute(s)
	c.weight -= weightOf(s.name, s.q.Config())
	c.out.Counts.Queues--
	if s.q.Config().Transient {
		c.transient--
	} else {
		c.erase(s)
	}
	c.release(s.q.Done())
}

// use finds a queue, brings it up to date, and schedules it for tend.
func (c *Core) use(name string) (*slot, error) {
	s := c.queues[name]
	if s == nil {
		return nil, c.unknownQueue(name)
	}
	c.touch(s)
	return s, nil
}

func (c *Core) touch(s *slot) {
	s.looked, s.news = c.now, 0
	if s.dormant {
		s.dormant = false
		c.countDormant(s)
		s.q.Resync(c.wall)
		c.live.add(s)
	}
	c.followBounds(s)
	if !s.touched {
		s.touched, c.touched = true, append(c.touched, s)
	}
}

// notified runs after a queue was notified of a record.
func (c *Core) notified(s *slot) {
	if len(s.takers) > 0 || s.q.Dirty() && !s.unsaved {
		c.touch(s)
	} else if s.news++; s.news%dormantNews == 0 && c.now.Sub(s.looked) >= dormantAfter && !s.q.Shared() {
		c.toMakeDormant = append(c.toMakeDormant, s)
	}
}

func (c *Core) fire(s *slot) {
	if !c.serves(s) {
		return // open touches all queues
	}
	c.touch(s)
	if at := c.idleAt(s); !at.IsZero() && !at.After(c.now) {
		c.drop(s)
	}
}

// idleAt is when the queue is deleted, unless it is used; zero: never. A pause does not count.
func (c *Core) idleAt(s *slot) time.Time {
	cfg := s.q.Config()
	if cfg.Idle == 0 || len(s.takers) > 0 {
		return time.Time{}
	}
	if resumes := c.own(cfg.PausedUntil); resumes.After(s.used) {
		return resumes.Add(cfg.Idle)
	}
	return s.used.Add(cfg.Idle)
}

// tend processes the consequences of changes to queues. Records that one queue is done with may affect others.
func (c *Core) tend() {
	for i := 0; i < len(c.touched); i++ {
		s := c.touched[i]
		if s.gone || !c.serves(s) { // open touches all queues
			s.touched = false
			continue
		}
		c.followBounds(s)
		s.q.Tick(c.wall)
		c.serveTakers(s)
		c.bury(s)
		c.countLosses(s)
		s.touched = false
		c.release(s.q.Done())
		next := earlier(earlier(c.own(s.q.NextTick(c.wall)), c.idleAt(s)), s.reservationEnd(c.now))
		c.timers.set(&s.timer, earlier(next, s.priorities.nextChange()))
		s.q.NoteBacklog()
		s.q.ForgetOldMisses(c.wall)
		c.reportMissed(s)
		c.reportAbandoned(s)
		c.scheduleSave(s)
	}
	clear(c.touched)
	c.touched = c.touched[:0]
	for _, s := range c.toMakeDormant {
		if !s.gone && !s.dormant && s.news > 0 && s.q.CanCountByRange() {
			s.dormant = true
			c.live.remove(s)
			c.beginDormancy(s)
		}
	}
	c.toMakeDormant = nil
}

func (c *Core) scheduleSave(s *slot) {
	s.q.SetStoresMissed(c.settings.StoresMissed)
	if !s.unsaved && (s.unlisted || s.q.Dirty()) {
		s.unsaved, c.saver.queues = true, append(c.saver.queues, s)
	}
}

func (c *Core) bury(s *slot) {
	due := s.q.DeadLetters(c.wall, deadLettersAtOnce)
	if len(due) == 0 {
		return
	}
	c.lastDeadLetterWrite++
	b, under := Bury{Token: c.lastDeadLetterWrite, Queue: s.name, Topic: s.q.Config().DeadLetters}, deadLetterWrite{of: s}
	if share := s.q.Config().Share; share.Settings.DeadLetters == b.Topic {
		b.ShareGroup, b.CopyRecords = share.Group, share.Settings.CopyRecords
	}
	for _, l := range due {
		b.Letters, under.offsets = append(b.Letters, Letter(l)), append(under.offsets, l.Offset)
	}
	c.deadLetterWrites[b.Token], c.out.Buries = under, append(c.out.Buries, b)
}

func (c *Core) onBuried(in Buried) {
	b := c.deadLetterWrites[in.Token]
	delete(c.deadLetterWrites, in.Token)
	if in.Err != nil {
		b.offsets = nil
	}
	c.out.Counts.DeadLetters += len(b.offsets)
	if !b.of.gone {
		c.touch(b.of)
		b.of.q.Copied(c.wall, b.offsets, in.Err)
	}
}
