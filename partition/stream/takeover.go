package stream

// A source that gets another filter, transform or queue is a new feed. It begins at its start, or where its queue does.
// Until its first response it answers for the positions that it replaces: it asks whether the origin still has what they have read, and
// what they had yet to read. If a queue decides where either reads, it also reports a gap after them. For an overlap, see repeats.go.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// isUntried reports whether a position's source has neither had a response nor got a place in its origin.
func (p *position) isUntried() bool { return p.Replace && p.Next == 0 }

// sharesSubjects reports whether a message may match the filters of both positions.
func (p *position) sharesSubjects(other *position) bool {
	for _, filter := range p.Filters {
		if slices.ContainsFunc(other.Filters, func(its string) bool { return nats.Overlap(filter, its) }) {
			return true
		}
	}
	return len(p.Filters) == 0 || len(other.Filters) == 0
}

// subjects returns the filters of a position, or the one that matches all.
func (p *position) subjects() []string {
	if len(p.Filters) == 0 {
		return []string{">"}
	}
	return p.Filters
}

func (p *position) hasOriginOf(other *position) bool {
	return p.Stream == other.Stream || !p.Origin.IsZero() && p.Origin == other.Origin
}

// outdates reports whether p has gone on reading after a position was removed. One that still reads counts only once the removed one has
// had a successor, since it may copy the same messages under other subjects.
func (p *position) outdates(removed *position) bool {
	if removed.Succeeded {
		return !p.isUntried() && (p.Retired.IsZero() || p.Retired.After(removed.Retired))
	}
	return !p.Replace && p.Retired.After(removed.Retired)
}

// predecessors returns the positions that an added source answers for.
func (c *Core) predecessors(f *feed) (all []*position) {
	for _, id := range slices.Sorted(maps.Keys(c.positions.byID)) {
		if p := c.positions.byID[id]; c.answersFor(f, p) {
			all = append(all, p)
		}
	}
	return all
}

// answersFor reports whether p was removed from a feed's origin when that was added, or was the last to read any of its subjects.
// If the sources of "us" and later of "eu" are removed, one of ">" answers for both.
func (c *Core) answersFor(f *feed, p *position) bool {
	if p.Retired.IsZero() || !p.hasOriginOf(f.position) {
		return false
	}
	if gaveWay := !p.Retired.Before(f.Added); gaveWay && !p.Succeeded {
		return true
	}
	for _, former := range p.subjects() {
		for _, present := range f.subjects() {
			if nats.Overlap(former, present) && !c.hasLaterReader(f, p, former, present) {
				return true
			}
		}
	}
	return false
}

// hasLaterReader reports whether a position that outdates p covers one of two filters, and so the subjects that they share.
func (c *Core) hasLaterReader(f *feed, p *position, a, b string) bool {
	covers := func(filter string) bool { return nats.Covers(filter, a) || nats.Covers(filter, b) }
	for _, later := range c.positions.byID {
		if later.outdates(p) && later.hasOriginOf(f.position) && slices.ContainsFunc(later.subjects(), covers) {
			return true
		}
	}
	return false
}

// replacedBy returns a feed's predecessors in its present origin, and all removed sources there with another queue, since the feed may
// repeat their copies.
func (c *Core) replacedBy(f *feed) (replaced []*position) {
	predecessors := c.predecessors(f)
	for _, p := range c.positions.byID {
		if !p.Retired.IsZero() && p.Origin == f.Origin && (p.Queue != f.Queue || slices.Contains(predecessors, p)) {
			replaced = append(replaced, p)
		}
	}
	return replaced
}

// legacy is what the positions that a feed replaces leave to it.
type legacy struct {
	expected bool          // it is a loss if the origin lacks records from owed on
	owed     record.Offset // where the slowest predecessor has ended, or else copied
	copied   record.Offset // where the furthest has ended, of those that have a queue or leave to one
	sinceMs  int64         // the earliest Tally.SinceMs of the predecessors
}

func (c *Core) legacyOf(f *feed) (l legacy) {
	var ends []record.Offset
	predecessors := c.predecessors(f)
	for _, p := range c.replacedBy(f) {
		if p.Queue != "" || f.Queue != "" {
			l.copied = max(l.copied, p.Next)
		}
		startsLater := f.source.StartTime != nil && f.source.StartTime.After(p.Retired) // the user has chosen to leave a gap
		expected := (p.Heard || p.Inherited) && !startsLater
		if l.expected = l.expected || expected; !expected || !slices.Contains(predecessors, p) {
			continue
		}
		ends = append(ends, p.Next)
		if since := p.Tally.SinceMs; since != 0 {
			l.sinceMs = min(cmp.Or(l.sinceMs, since), since)
		}
	}
	if l.owed = l.copied; len(ends) > 0 {
		l.owed = slices.Min(ends)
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

// takeOver handles the first response to an added source, and reports whether that has given it a notice.
func (c *Core) takeOver(f *feed, a Tailed) (warned bool) {
	notice := c.compareWithReplaced(f, a)
	if c.succeed(f); notice != "" {
		c.addNotice(f.position, notice)
	}
	return notice != ""
}

// compareWithReplaced describes what an added source repeats, and what a queue makes it skip; "" for nothing.
func (c *Core) compareWithReplaced(f *feed, a Tailed) string {
	a.Unread()
	l, repeats := c.legacyOf(f), c.describeRepeats(f, a.Next)
	if l.copied == 0 || a.Began <= l.owed {
		return repeats
	}
	gap := fmt.Sprintf("the source of stream %s has another consumer than before, or none, or other transforms: any messages from sequence "+
		"%d to %d are not copied", f.source.Name, sequence(l.owed), a.Began)
	if repeats != "" { // the replaced ones have ended in different places
		return gap + ", and " + repeats
	}
	return gap
}

// succeed ends a feed's takeover. A predecessor has had a successor only in a source with some of its subjects, and only when the last of
// them has responded, since one source may be replaced by several.
func (c *Core) succeed(f *feed) {
	f.Replace = false
	c.positions.touch(f.position)
	for _, p := range c.predecessors(f) {
		if p.Succeeded { // its reports are passed on already
			continue
		}
		awaits := func(other *feed) bool { return other.Replace && c.answersFor(other, p) }
		if c.keepReports(f, p); p.sharesSubjects(f.position) && !slices.ContainsFunc(c.sourcing.feeds, awaits) {
			p.Succeeded = true
			c.positions.touch(p)
		}
	}
}

// keepReports lets a feed go on reporting what a predecessor has. For holes, see settledByReplaced.
func (c *Core) keepReports(f *feed, p *position) {
	if c.isRecent(p.MissedAt) {
		if !c.isRecent(f.MissedAt) {
			f.Missed = 0
		}
		if f.Missed += p.Missed; p.MissedAt.After(f.MissedAt) {
			f.MissedAt = p.MissedAt
		}
	}
	if p.NoticeAt.After(f.NoticeAt) && !p.Stopped { // the remedy for a stopped mirror does not apply to a source
		f.Notice, f.NoticeAt = p.Notice, p.NoticeAt
	}
	if p.UnsureAt.After(f.UnsureAt) {
		f.UnsureAt = p.UnsureAt
	}
}

// endInFormerOrigin returns how far the slowest predecessor has come in a deleted stream that had the name of a new feed's origin.
func (c *Core) endInFormerOrigin(f *feed, origin record.TopicID) (end record.Offset, found bool) {
	for _, p := range c.predecessors(f) {
		isFormer := !p.Origin.IsZero() && p.Origin != origin
		isSlowest := end == 0 || p.Next < end && !p.isUntried()
		if isFormer && isSlowest {
			end, found = p.Next, true
		}
	}
	return end, found
}

// seenByReplaced returns what the furthest of the replaced positions knows the origin's log to have had.
func (c *Core) seenByReplaced(f *feed) (seen Reached) {
	for _, p := range c.replacedBy(f) {
		if p.Seen != (Reached{}) {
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
	for _, p := range c.replacedBy(f) {
		if p.Seen.Term > lost || max(p.Seen.End, p.Next) <= end {
			continue
		}
		if p.Next > end {
			c.notify(f.position, "stream %s has lost its messages after sequence %d. Their copies stay", f.source.Name, end)
			p.Tally = p.Tally.afterLostEnd()
		}
		c.retag(p)
		p.Next, p.MirrorEnd, p.Seen = min(p.Next, end), min(p.MirrorEnd, end), Reached{}
		c.positions.touch(p)
	}
}
