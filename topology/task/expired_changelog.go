package task

// Release 0.3.0 gave the changelogs of windows a retention, which empties them when the input pauses for days. The host removes it, but
// may come too late. A task that still has the rows then writes them to the changelog again.
//
// Compaction never moves the start of a log. So any other changelog that does not begin at 0 was trimmed, or given a retention, by a user.

import (
	"cmp"
	"fmt"

	"github.com/millstream-io/millstream/topology/plan"
)

// maxRefilledBytes bounds that, since they are one commit.
const maxRefilledBytes = 64 << 20

func (c *Core) refillChangelogs() error {
	for _, l := range c.changelogs {
		if l == nil || l.start == 0 {
			continue
		}
		if hadRetention := l.rows.plan.Kind == plan.StoreWindow && l.rows.plan.Retention > 0; !hadRetention || l.lostRows {
			c.reportExpired(l, "has lost its oldest records, so the state may lack rows, now or after a move: if they matter")
			continue
		}
		if l.start < l.end {
			continue
		}
		var failed error
		hasRows, isWhole := false, true // a mark proves nothing, since a standby has one too
		err := l.rows.Range(nil, nil, false, func(key, value []byte) bool {
			hasRows, isWhole, failed = true, c.stores.dirty.size() < maxRefilledBytes, l.rows.Put(key, value)
			return isWhole && failed == nil
		})
		switch err := cmp.Or(err, failed); {
		case err != nil:
			return c.loseStores(err)
		case !hasRows:
			c.reportExpired(l, "may have had open windows, which the task lacks: if they matter")
		case !isWhole:
			c.reportExpired(l, "lacks windows that only this task has: if it moves before they close")
		}
	}
	return nil
}

func (c *Core) reportExpired(l *changelog, what string) {
	place := fmt.Sprintf("%s/%d %s, reset the application, or create the query again", l.topic(), c.cfg.ID.Partition, what)
	c.addDrops(Drops{Records: 1, AtMs: c.wall().UnixMilli(), Reason: whyExpired, Place: place})
}
