package assignor

import (
	"time"

	"github.com/millstream-io/millstream/partition/placement"
)

// How long changes are batched before they cause a rebalance.
const (
	moveDelay = 25 * time.Millisecond
	// leaveDelay lets a stopping host finish all its tasks and leave in one rebalance, unless a task is slow.
	leaveDelay = time.Second
)

// needsRebalance reports whether this offer would change the plan, and how long the rebalance may be delayed. Other changes, such as a
// standby catching up, are sent with the next join: every plan is based on a new join of each host.
func needsRebalance(a *placement.App, o placement.Offer) (wait time.Duration, there bool) {
	if o.Preparing {
		return 0, false
	}
	if !o.Host.Leaving && (a.Hosts[o.Member].Run != o.Host.Run || grown(a.Subs, o.Subs)) {
		return 0, true
	}
	for name, t := range a.Tasks {
		l, said := o.Lives[name]
		switch {
		case t.Next == o.Member && !t.Release && o.Rows[name] == placement.CurrentRows:
			there = true
		case t.Member != o.Member || !said || l.Epoch != t.Epoch:
		case l.Released && (t.Release || o.Host.Leaving), l.Again && !t.Release, l.Crashes == 0 && t.Crashes > 0:
			there = true
		}
	}
	if o.Host.Leaving {
		return leaveDelay, there
	}
	return moveDelay, there
}

// grown reports whether a host has found more tasks than the table has.
func grown(was, is []placement.Sub) bool {
	for n := range min(len(was), len(is)) {
		if is[n].Tasks > was[n].Tasks {
			return true
		}
	}
	return false
}
