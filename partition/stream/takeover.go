package stream

// A source that gets another filter, transform or queue is a new feed. As in nats-server, it begins at its start, or where its queue does.
// Until its first response it answers for the positions that it replaces: it asks whether the origin still has what they have read, and
// what they had yet to read. If a queue decides where either reads, it also reports a gap or an overlap with them.

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// isVacant reports whether a position's source was removed, and no other source of its origin has taken over since.
func (p *position) isVacant() bool { return !p.Retired.IsZero() && !p.Succeeded }

// replaces reports whether a position is that of a removed source of a feed's origin. One with another queue counts although it has had a
// successor, since the feed may repeat its copies.
func (f *feed) replaces(p *position) bool {
	return !p.Retired.IsZero() && p.Origin == f.Origin && (p.isVacant() || p.Queue != f.Queue)
}

// legacy is what the positions that a feed replaces leave to it.
type legacy struct {
	expected bool          // it is a loss if the origin lacks records from owed on
	owed     record.Offset // where the slowest vacant one has ended, or else copied
	copied   record.Offset // where the furthest has ended, of those that have a queue or leave to one
	sinceMs  int64         // the earliest Tally.SinceMs of the vacant ones
}

func (c *Core) legacyOf(f *feed) (l legacy) {
	var vacantEnds []record.Offset
	for _, p := range c.positions.byID {
		if !f.replaces(p) {
			continue
		}
		if p.Queue != "" || f.Queue != "" {
			l.copied = max(l.copied, p.Next)
		}
		expected := p.Heard || p.Inherited
		if l.expected = l.expected || expected; !expected || !p.isVacant() {
			continue
		}
		vacantEnds = append(vacantEnds, p.Next)
		if since := p.Tally.SinceMs; since != 0 {
			l.sinceMs = min(cmp.Or(l.sinceMs, since), since)
		}
	}
	if l.owed = l.copied; len(vacantEnds) > 0 {
		l.owed = slices.Min(vacantEnds)
	}
	return l
}

// askAsSuccessor lets the first Tail of a feed count what the replaced positions would have missed.
func (c *Core) askAsSuccessor(f *feed, t *Tail) {
	l := c.legacyOf(f)
	if f.source.StartSequence > 0 && l.copied == 0 { // the user has said from where it expects records
		l.owed = 0
	}
	t.Tally, f.takesOver = tallyAfter(l.owed, l.sinceMs), l.expected
	if t.Seen == (Reached{}) {
		t.Seen = c.seenByReplaced(f)
	}
}

// compareWithReplaced reports if a queue makes an added source begin elsewhere than the replaced ones have ended.
func (c *Core) compareWithReplaced(f *feed, a Tailed) {
	const changed = "the source of stream %s has another consumer than before, or none, or other transforms: "
	a.Unread()
	switch l := c.legacyOf(f); {
	case l.copied > 0 && a.Began > l.owed:
		c.notify(f.position, changed+"any messages from sequence %d to %d are not copied", f.source.Name, sequence(l.owed), a.Began)
	case a.Next < l.copied:
		c.notify(f.position, changed+"messages from sequence %d to %d may be copied twice", f.source.Name, sequence(a.Next), l.copied)
	}
}

// succeed ends a feed's takeover. It keeps reporting what the vacant positions have missed. They stay vacant until the last added source
// of their origin has responded, since one source may be replaced by several.
func (c *Core) succeed(f *feed) {
	f.Replace = false
	c.positions.touch(f.position)
	isLast := !slices.ContainsFunc(c.sourcing.feeds, func(o *feed) bool { return o.Replace && o.Stream == f.Stream })
	for _, p := range c.positions.byID {
		if !p.isVacant() || p.Stream != f.Stream && p.Origin != f.Origin {
			continue
		}
		if c.isRecent(p.MissedAt) {
			if !c.isRecent(f.MissedAt) {
				f.Missed = 0
			}
			if f.Missed += p.Missed; p.MissedAt.After(f.MissedAt) {
				f.MissedAt = p.MissedAt
			}
		}
		if isLast {
			p.Succeeded = true
			c.positions.touch(p)
		}
	}
}

// endInFormerOrigin returns how far the slowest vacant position has come in a deleted stream that had the name of a new feed's origin.
func (c *Core) endInFormerOrigin(f *feed, origin record.TopicID) (end record.Offset, found bool) {
	for _, p := range c.positions.byID {
		isFormer := p.Stream == f.Stream && !p.Origin.IsZero() && p.Origin != origin
		if p.isVacant() && isFormer && (!found || p.Next < end) {
			end, found = p.Next, true
		}
	}
	return end, found
}

// seenByReplaced returns what the furthest of the replaced positions knows the origin's log to have had.
func (c *Core) seenByReplaced(f *feed) (seen Reached) {
	for _, p := range c.positions.byID {
		if f.replaces(p) && p.Seen != (Reached{}) {
			its := Reached{p.Seen.Term, max(p.Seen.End, p.Next)}
			if its.End > seen.End || its.End == seen.End && its.Term < seen.Term {
				seen = its
			}
		}
	}
	return seen
}

// cutReplaced takes the replaced positions back to where the origin has lost its end, so that compareWithReplaced finds the new
// records that the feed's queue starts after.
func (c *Core) cutReplaced(f *feed, end record.Offset) {
	lost := cmp.Or(f.Seen, c.seenByReplaced(f)).Term // a position of a later term has read the new records
	for _, p := range c.positions.byID {
		if !f.replaces(p) || p.Seen.Term > lost || max(p.Seen.End, p.Next) <= end {
			continue
		}
		if p.Next > end {
			c.notify(f.position, "stream %s has lost its messages after sequence %d. Their copies stay", f.source.Name, end)
			p.Tally = p.Tally.afterLostEnd()
		}
		c.retag(p)
		p.Next, p.Seen = min(p.Next, end), Reached{}
		c.positions.touch(p)
	}
}
