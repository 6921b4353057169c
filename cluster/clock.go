package cluster

import (
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/proto/record"
)

// leastSkew is by how much clocks may differ before anybody minds: the way of a message is in it, also between busy members.
const leastSkew = 5 * time.Second

// clocks is how far this member's clock is ahead of the middle one of all that it hears. Whatever is stored with a time, or
// judged by its age, goes by the middle one; deadlines and pauses go by the member's own.
type clocks struct{ now atomic.Pointer[heardClocks] }

// heardClocks is immutable.
type heardClocks struct {
	at    time.Time                         // when it was so
	skews map[record.MemberID]time.Duration // of others, less ours
	ahead time.Duration
}

// ahead is how far our clock is ahead when it says now. That it was set counts at once, and not with the next beat: the
// time of a log never goes back, so one append by a wrong clock would make all records before it old.
func (c *clocks) ahead(now time.Time) time.Duration {
	if h := c.now.Load(); h != nil {
		return h.ahead + setBetween(h.at, now)
	}
	return 0
}

// middle is the time by the middle clock when ours says now.
func (c *clocks) middle(now time.Time) time.Time { return now.Add(-c.ahead(now)) }

// setBetween is by how much the clock was set between two of its readings: what it has gained on the monotonic one.
func setBetween(from, to time.Time) time.Duration {
	if set := to.Round(0).Sub(from.Round(0)) - to.Sub(from); set.Abs() >= leastSkew {
		return set.Round(time.Millisecond)
	}
	return 0
}

// heard takes in how clocks of other members stood to ours at a time, and reports whether ours counts differently now.
func (c *clocks) heard(at time.Time, skews map[record.MemberID]time.Duration) bool {
	for {
		old, now := c.now.Load(), &heardClocks{at: at, skews: map[record.MemberID]time.Duration{}}
		if old != nil {
			for id, skew := range old.skews {
				now.skews[id] = skew - setBetween(old.at, at)
			}
			now.ahead = old.ahead
		}
		maps.Copy(now.skews, skews)
		ahead := aheadOf(now.skews)
		differs := (ahead - now.ahead).Abs() >= leastSkew
		if differs {
			now.ahead = ahead
		}
		if c.now.CompareAndSwap(old, now) {
			return differs
		}
	}
}

// aheadOf is how far our clock is ahead of the middle one. Of two members nobody knows whose is right: the earlier counts,
// by which records are not older than they are.
func aheadOf(others map[record.MemberID]time.Duration) time.Duration {
	all := append(slices.Collect(maps.Values(others)), 0)
	slices.Sort(all)
	middle := all[(len(all)-1)/2]
	if middle.Abs() < leastSkew {
		return 0
	}
	return -middle
}

// skewsOf is what the controller has heard of the clocks of all members, by the clock of this one.
func skewsOf(self record.MemberID, heard []controller.MemberState) map[record.MemberID]time.Duration {
	at := slices.IndexFunc(heard, func(s controller.MemberState) bool { return s.Member == self })
	if at < 0 {
		return nil
	}
	skews := map[record.MemberID]time.Duration{}
	for _, s := range heard {
		if s.Member != self {
			skews[s.Member] = s.Ahead - heard[at].Ahead
		}
	}
	return skews
}

// update takes in clocks of other members, and says so where ours counts differently now.
func (c *clocks) update(log *slog.Logger, self record.MemberID, at time.Time, skews map[record.MemberID]time.Duration) {
	if !c.heard(at, skews) {
		return
	}
	if ahead := c.ahead(at); ahead == 0 {
		log.Info("the clock of this member agrees with the others again", "node", uint64(self))
	} else {
		log.Warn("clocks of members differ: ages of records are judged by the middle one",
			"node", uint64(self), "ahead_ms", ahead.Milliseconds())
	}
}
