package stream

// While a stream is mirrored, its mirror also brings what the log cannot: the removals and the queues of the original. Both requests
// are rejected after the promotion, so a mirror that is late changes nothing.
//
//	here        3 4 5 6 . 8      Align{From: 0, To: 9, Kept: [4,6) [7,9)}
//	afterwards    4 5   . 8      3 and 6 are removed, and 7 is lacking

import (
	"slices"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Span is the offsets [From, To).
type Span struct{ From, To record.Offset }

// Align removes the records of a span that the original no longer has, even from a sealed stream.
type Align struct {
	Span
	Kept []Span // what the original has there, ascending
	Due  []Due  `json:",omitempty"` // its schedules that have fired or ended

	DryRun bool `json:",omitempty"` // removes nothing, and only finds what is lacking

	// KeepFrom looks at some records from there on that interest retention would remove at the promotion. As the original still has
	// them, they have run out of deliveries there, and each queue that limits those keeps them. The response counts the others.
	KeepFrom *record.Offset `json:",omitempty"`
}

// Unneeded is the records that interest retention will remove at the promotion.
type Unneeded struct {
	Records int64
	First   record.Offset
	Next    record.Offset // the next Align.KeepFrom; 0 at the end of the stream
}

// KeepAll sends each Align with KeepFrom that a stream needs, and sums the responses. It blocks as send does.
func KeepAll(send func(Align) (Removed, error)) (sum Unneeded, _ error) {
	for {
		r, err := send(Align{KeepFrom: new(sum.Next)})
		if sum.Records == 0 {
			sum.First = r.Unneeded.First
		}
		if sum.Records, sum.Next = sum.Records+r.Unneeded.Records, r.Unneeded.Next; err != nil || sum.Next == 0 {
			return sum, err
		}
	}
}

// MaxLacking bounds Lacking.Offsets.
const MaxLacking = 10_000

// Lacking is the records that the original has, and its copy has not.
type Lacking struct {
	Records int64
	Offsets []record.Offset // the first of them
}

// Progress is how far a queue of the original has come.
type Progress struct {
	Next       record.Offset   // everything before it is done,
	Unfinished []record.Offset `json:",omitempty"` // except for these, which ascend
	Exhausted  []record.Offset `json:",omitempty"` // and for these, which are kept after their last delivery
}

func (c *Core) checkMirrored() error {
	if c.settings.Mirrored {
		return nil
	}
	return fault.New(fault.InvalidTopic, "%s is not mirrored", c.name)
}

func (c *Core) align(req ReqID, a *Align) error {
	if err := c.checkMirrored(); err != nil {
		return err
	}
	var removed Removed
	at, kept := a.From, int64(0)
	for _, s := range a.Kept {
		if s.From < at || s.To < s.From || s.To > a.To {
			return fault.New(fault.InvalidRequest, "the kept offsets of %s do not ascend", c.name)
		}
		at, kept = s.To, kept+int64(s.To-s.From)
	}
	at = a.From
	var end record.Offset // after the last record that is removed
	var spared int64
	for _, s := range append(slices.Clip(a.Kept), Span{a.To, a.To}) {
		for e, ok := c.index.Next(nil, at); at < s.From && ok && e.Offset < s.From; e, ok = c.index.Next(nil, e.Offset+1) {
			if a.DryRun {
				spared++
				continue
			}
			c.index.Remove(e.Offset)
			removed.Records, end = removed.Records+1, e.Offset+1
		}
		at = s.To
	}
	c.noteDeletion(removed.Records, end, "")
	if lacks := kept - (c.index.Count(nil, a.From) - c.index.Count(nil, a.To) - spared); lacks > 0 {
		removed.Lacking = &Lacking{Records: lacks, Offsets: c.absent(a.Kept, int(min(lacks, MaxLacking)))}
	}
	c.postpone(a.Due)
	if a.KeepFrom != nil && c.awaitsQueues() && !c.rules().Sealed {
		removed.Unneeded = c.keepExhausted(*a.KeepFrom)
	}
	c.replySaved(req, removed)
	return nil
}

func (c *Core) keepExhausted(from record.Offset) (u Unneeded) {
	var limiting []*slot
	for range sweepAtOnce {
		e, ok := c.index.Next(nil, from)
		if !ok {
			return u
		}
		from, limiting = e.Offset+1, limiting[:0]
		needed := !c.all.visit(e.Subject, func(s *slot) bool {
			cfg := s.q.Config()
			if !cfg.Transient && !s.q.Shared() && cfg.MaxDeliveries > 0 && cfg.DeadLetters == "" {
				limiting = append(limiting, s)
			}
			return cfg.Transient || !s.q.Needs(e.Offset)
		})
		if needed {
			continue
		}
		for _, s := range limiting {
			c.touch(s)
			needed = s.q.KeepExhausted(e.Offset) || needed
		}
		if !needed {
			if u.Records++; u.Records == 1 {
				u.First = e.Offset
			}
		}
	}
	u.Next = from
	return u
}

// absent returns the first offsets of some spans at which the stream has no record.
func (c *Core) absent(spans []Span, limit int) (offsets []record.Offset) {
	for _, s := range spans {
		for o := s.From; o < s.To && len(offsets) < limit; o++ {
			if !c.index.Has(o) {
				offsets = append(offsets, o)
			}
		}
	}
	return offsets
}

// copyQueue gives a queue the settings and the progress of its original, unless it is used here. While the copy lags, the queue gets
// its end, so that it would skip nothing after a forced promotion.
func (c *Core) copyQueue(req ReqID, p PutQueue) error {
	if err := c.checkMirrored(); err != nil {
		return err
	}
	s, _ := c.use(p.Name)
	if s != nil && InUse(c.describeQueue(s, 0)) {
		c.reply(req, Put{Objection: UsedHere, Why: "it has delivered records in this cluster"})
		return nil
	}
	if s == nil && c.settings.Shortage != nil {
		return c.settings.Shortage
	}
	if objection, why := c.object(s, p.Name, p.Config); objection != NoObjection {
		c.reply(req, Put{Objection: objection, Why: why})
		return nil
	}
	begin := c.beginOfCopy(p)
	chooses := len(begin.Chosen) > 0 || s != nil && c.describeQueue(s, 0).SnapshotEnd > 0
	if s != nil && (chooses || begin.From < s.q.Floor().Next || s.q.Config().CheckUpdate(p.Config) != nil) {
		c.drop(s)
		s = nil
	}
	if s == nil {
		s = c.makeQueue(p.Name, p.Config, begin)
		c.report(s, Event{Kind: QueueCreated})
	} else {
		c.updateQueue(s, p.Config)
		s.q.Pause(p.Config.PausedUntil)
		s.q.Restart(begin.From)
	}
	for _, o := range p.Copy.Exhausted {
		if c.index.Has(o) {
			s.q.KeepExhausted(o)
		}
	}
	s.used, s.unlisted, s.version = c.now, true, c.versionOf(s)
	c.replySaved(req, Put{Queue: c.describeQueue(s, 0)})
	return nil
}

// beginOfCopy also chooses the exhausted records after the first unfinished one: a queue can keep only what its cursor has passed.
func (c *Core) beginOfCopy(p PutQueue) queue.Begin {
	begin := queue.Begin{From: max(min(p.Copy.Next, c.index.End()), p.Config.StartOffset, 0)}
	if end := min(p.SnapshotEnd, c.index.End()); begin.From < end {
		return queue.Begin{From: end, Chosen: c.lastPerSubjectBetween(p.Config.Filters, begin.From, end)}
	}
	isGone := func(o record.Offset) bool { return o >= begin.From || !c.index.Has(o) }
	if chosen := slices.DeleteFunc(slices.Clone(p.Copy.Unfinished), isGone); len(chosen) > 0 {
		first := slices.Min(chosen)
		later := slices.DeleteFunc(slices.Clone(p.Copy.Exhausted), func(o record.Offset) bool { return o < first || isGone(o) })
		begin.Chosen = slices.Compact(slices.Sorted(slices.Values(slices.Concat(chosen, later))))
	}
	return begin
}

// InUse reports whether a queue of a mirrored stream belongs to this cluster's clients, so that the mirror must leave it alone.
func InUse(d queue.Description) bool {
	return d.Delivered.Sequence > 0 || d.Config.Transient || d.Config.Share.Group != ""
}

// awaitsQueues reports whether interest retention must wait, because the queues of the original may not all be here yet.
func (c *Core) awaitsQueues() bool {
	return c.settings.Mirrored && c.rules().Retention == config.RetainInterest
}
