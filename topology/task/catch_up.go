package task

// A task that is far behind commits less often. Its results are late anyway, and a row that changes many times between two commits is
// logged and emitted once.

import (
	"slices"
	"time"
)

const (
	// catchUpRecords is the lag of each input from which a task counts as far behind.
	catchUpRecords = 10_000
	// It then commits after catchUpIntervals commit intervals, but at least every maxCatchUpInterval.
	catchUpIntervals   = 10
	maxCatchUpInterval = time.Second
)

// stretched returns when a snapshot that is due at some time is taken.
func (c *Core) stretched(due time.Time) time.Time {
	k, interval := &c.commits, c.cfg.CommitInterval
	isRegular := !k.prompt && due.Equal(k.last.Add(interval))
	if !isRegular || !c.isCatchingUp() {
		return due
	}
	return k.last.Add(max(interval, min(catchUpIntervals*interval, maxCatchUpInterval)))
}

// isCatchingUp is false if other tasks may be waiting for the commit, as for alignment, or if this one makes no progress. An open
// transaction in a mailbox holds up all calls after it.
func (c *Core) isCatchingUp() bool {
	needsCommits := func(in *inputPartition) bool {
		return in.there && (in.readable-in.position < catchUpRecords || in.time.Aligned || in.reached() || in.truncated)
	}
	if c.paused || c.anchoring() || slices.ContainsFunc(c.inputs, needsCommits) || c.feedsActors() && c.mailbox == nil {
		return false
	}
	cause := c.backpressure().Cause
	return cause == NoBackpressure || cause == ByOutput
}
