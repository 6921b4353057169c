package clocks

import (
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/proto/record"
)

// minSkew is the smallest clock difference that counts. It must exceed the latency of a message, also between busy nodes.
const minSkew = 5 * time.Second

// Tracker tracks how far this node's clock is ahead of the median clock of the cluster. Stored timestamps and ages use the median
// clock; deadlines and backoffs use the node's own.
type Tracker struct{ now atomic.Pointer[heardClocks] }

// heardClocks is immutable.
type heardClocks struct {
	at    time.Time                         // when the skews were measured
	skews map[record.MemberID]time.Duration // each other node's clock minus ours
	ahead time.Duration
}

// Ahead is how far our clock is ahead when it reads now. A step of our clock counts at once, not with the next heartbeat: a log's
// time never goes back, so one append with a wrong clock would make all earlier records look old.
func (c *Tracker) Ahead(now time.Time) time.Duration {
	if h := c.now.Load(); h != nil {
		return h.ahead + setBetween(h.at, now)
	}
	return 0
}

// Known reports whether Ahead can be trusted on a node of a cluster: it has heard another clock, or a controller has registered it.
func (c *Tracker) Known() bool { return c.now.Load() != nil }

// Median is the time of the median clock when ours reads now.
func (c *Tracker) Median(now time.Time) time.Time { return now.Add(-c.Ahead(now)) }

// setBetween is by how much the wall clock was stepped between two readings: what it has gained on the monotonic clock.
func setBetween(from, to time.Time) time.Duration {
	if set := to.Round(0).Sub(from.Round(0)) - to.Sub(from); set.Abs() >= minSkew {
		return set.Round(time.Millisecond)
	}
	return 0
}

// Heard records the skews of other nodes at a time, and reports whether our distance from the median has changed.
func (c *Tracker) Heard(at time.Time, skews map[record.MemberID]time.Duration) bool {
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
		differs := (ahead - now.ahead).Abs() >= minSkew
		if differs {
			now.ahead = ahead
		}
		if c.now.CompareAndSwap(old, now) {
			return differs
		}
	}
}

// aheadOf is how far our clock is ahead of the median. With two nodes either may be right: the earlier clock counts, so that
// records never look older than they are.
func aheadOf(others map[record.MemberID]time.Duration) time.Duration {
	all := append(slices.Collect(maps.Values(others)), 0)
	slices.Sort(all)
	median := all[(len(all)-1)/2]
	if median.Abs() < minSkew {
		return 0
	}
	return -median
}

// SkewsOf converts the controller's view of all clocks into skews relative to this node.
func SkewsOf(self record.MemberID, heard []controller.MemberState) map[record.MemberID]time.Duration {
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

// Update records the skews of other nodes, and logs a change of our distance from the median.
func (c *Tracker) Update(log *slog.Logger, self record.MemberID, at time.Time, skews map[record.MemberID]time.Duration) {
	if !c.Heard(at, skews) {
		return
	}
	if ahead := c.Ahead(at); ahead == 0 {
		log.Info("the clock of this node agrees with the others again", "node", uint64(self))
	} else {
		log.Warn("clocks of nodes differ: the median clock decides the age of records",
			"node", uint64(self), "ahead_ms", ahead.Milliseconds())
	}
}

// MeasuredAt is when the skews were last measured; zero before the first time.
func (c *Tracker) MeasuredAt() time.Time {
	if h := c.now.Load(); h != nil {
		return h.at
	}
	return time.Time{}
}
