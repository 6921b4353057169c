package broker

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/seek"
	"github.com/millstream-io/millstream/proto/fault"
)

// OffsetsOfState is the error for moving or deleting the offsets of an application, a job or a SQL query.
func OffsetsOfState(group string) error {
	return fault.New(fault.NonEmptyGroup, "group %q has the offsets of an application, which must match its state stores", group).
		WithHint("%s", seek.ResetAdvice(group, ""))
}

// checkNoState passes OffsetsOfState to done if tasks with changelogs have committed the offsets of a group.
func (b *Broker) checkNoState(who Who, group string, deadline time.Time, done func(error)) {
	hasChangelog := false
	for topic := range b.Table().Topics {
		hasChangelog = hasChangelog || seek.IsChangelogOf(topic, group)
	}
	if !hasChangelog {
		done(nil)
		return
	}
	b.Committed(CommittedQuery{Who: who, Group: group, Deadline: deadline}, func(c Committed) {
		if slices.ContainsFunc(c.Offsets, func(o CommitOffset) bool { return seek.CommittedByTask(o.Metadata) }) {
			c.Err = OffsetsOfState(group)
		}
		done(c.Err)
	})
}
