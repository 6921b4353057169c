package copier

// A consumer that starts here before its group is copied finds no offset, and may begin at the end of the log. If it does not join its
// group, as Flink does not, nothing shows that later. So a partition gets its first record only after its groups have been copied once:
//
//	the refresh creates the topic → the log skips to the other cluster's start → the refresh copies the groups → records
//
// An early consumer then finds an empty log. It may repeat records, and skips none. The refresh may run in another task, so it says in
// start/TOPIC how many partitions have their groups. A group that it is denied holds nothing back, and has a warning of its own.

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
)

const (
	// groupsPatience is how long records wait for groups. After that they are copied with a warning.
	groupsPatience = 30 * time.Second
	// overdueGroupsInterval is how often the groups are looked for once no records wait for them.
	overdueGroupsInterval = time.Second

	groupsReason  = "the groups are copied before the first records, so that a consumer which starts early skips none"
	groupsWarning = "records of new topics or partitions are copied although their groups are not yet. A consumer that starts here now " +
		"begins by auto.offset.reset, and may skip records. Start it when `millstream group lag GROUP` shows the copied offsets"
)

// lacksGroups is false for a topic that the refresh has not seen. A promotion has created that one, and copies its groups.
func (n startNotes) lacksGroups(p mirror.Partition) bool {
	starts := n.of(p.Topic)
	return starts != nil && int(p.Number) >= starts.Grouped
}

// GroupsCopied releases the records of topics, in the partitions that they had when their groups were read. It follows Remember. The error
// is that of site.Env.Store.
func (s *Starts) GroupsCopied(ctx context.Context, topics []mirror.Topic) error {
	notes := map[string]string{}
	for _, t := range topics {
		if starts, found := storedStarts(s.stored, t.Name); found && starts.Grouped < t.Partitions {
			starts.Grouped = t.Partitions
			notes[startsPrefix+t.Name] = starts.note()
		}
	}
	return s.store(ctx, notes)
}

func (p *partition) awaitsGroups(now time.Time) bool {
	return !p.ungroupedSince.IsZero() && now.Sub(p.ungroupedSince) < groupsPatience
}

// startGroupCheck takes the partitions whose groups were not copied at the last look.
func (c *copier) startGroupCheck(ctx context.Context, now time.Time, parts []*partition) {
	interval := overdueGroupsInterval
	for _, p := range parts {
		if p.awaitsGroups(now) {
			interval = tick / 2
		}
	}
	if len(parts) == 0 || c.groupChecks.running || now.Sub(c.groupChecks.last) < interval {
		return
	}
	asked := names(parts)
	c.groupChecks.running = true
	c.start(ctx, func() result {
		stored, err := c.env.Target.Offsets.Stored(ctx)
		notes, copied := newStartNotes(stored), make([]bool, len(asked))
		for i, p := range asked {
			copied[i] = err == nil && !notes.lacksGroups(p)
		}
		return func(now time.Time) {
			c.groupChecks = rounds{last: now}
			for i, p := range parts {
				if copied[i] {
					p.ungroupedSince = time.Time{}
				}
				if p.slot == nil {
					p.advancedAt = now // the wait is no stall of the other cluster
				}
				c.relink(now, p)
			}
		}
	})
}
