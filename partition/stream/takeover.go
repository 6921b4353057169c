package stream

// A source that gets another queue is a new feed, which begins where that queue does. Until its first response it answers for the
// positions that it replaces: it asks whether the origin still has what they have read, and reports a gap or an overlap with them.

import (
	"cmp"

	"github.com/millstream-io/millstream/proto/record"
)

// replaces reports whether a position is that of a removed source that read a feed's origin through another queue.
func (f *feed) replaces(p *position) bool {
	return !p.Retired.IsZero() && p.Origin == f.Origin && p.Queue != f.Queue
}

// endOfReplaced returns where the sources have ended that a feed replaces, and whether one of them expected the records from there on.
func (c *Core) endOfReplaced(f *feed) (end record.Offset, expected bool) {
	for _, p := range c.positions.byID {
		if f.replaces(p) {
			end, expected = max(end, p.Next), expected || p.Heard || p.Inherited
		}
	}
	return end, expected
}

// compareWithReplaced reports if an added source does not begin at endOfReplaced.
func (c *Core) compareWithReplaced(f *feed, a Tailed) {
	a.Unread()
	first := a.Next
	copied, _ := c.endOfReplaced(f)
	if f.Replace = false; first < copied {
		c.notify(f.position, "stream %s is read through another consumer than before, or through none: messages from sequence %d to %d may "+
			"be copied twice", f.source.Name, sequence(first), copied)
	} else if copied > 0 && a.Began > copied {
		c.notify(f.position, "stream %s is read through another consumer than before, or through none: any messages from sequence %d to %d "+
			"are not copied", f.source.Name, sequence(copied), a.Began)
	}
	c.positions.touch(f.position)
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
