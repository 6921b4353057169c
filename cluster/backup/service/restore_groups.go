package service

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// restoreGroups commits the backup's offsets for the topic. It runs before the topic serves, so no consumer has read from
// elsewhere. It is safe to repeat.
func (r *topicRestore) restoreGroups(ctx context.Context, topic *placement.Topic) error {
	all := r.plan.Offsets[r.original.Name]
	if len(all) == 0 && r.options.Groups {
		r.plan.Note("no group has offsets of topic %s in the backup", r.original.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if archive.OfTasks(all[name]) {
			r.plan.Note("the offsets of application %s are not restored, because they belong to its state", name)
			continue
		}
		commit := broker.CommitGroup{Group: name, Generation: group.NoGeneration}
		for _, c := range all[name] {
			if r.restarted[int(c.Partition)] {
				c.Position, c.Metadata = c.Rewound(0), ""
			}
			if c.LeaderEpoch == group.CopiedEpoch && !topic.Mirrored() {
				c.LeaderEpoch = record.NoEpoch
			}
			commit.Offsets = append(commit.Offsets, broker.CommitOffset{
				Topic: r.options.As, Partition: c.Partition, Offset: c.Offset, LeaderEpoch: c.LeaderEpoch, Metadata: c.Metadata,
			})
		}
		err := patiently(ctx, func(ctx context.Context) error {
			commit.Deadline = r.Deadline(ctx)
			errs, err := broker.Await(ctx, func(done func([]error)) { r.Cluster.CommitGroup(commit, done) })
			return cmp.Or(err, cmp.Or(errs...))
		})
		if err != nil {
			return fault.New(fault.ConditionFailed, "restore the offsets of group %s: %w", name, err).
				WithHint("the group must have no members: stop its consumers, and run the restore again")
		}
		r.plan.Note("group %s has its offsets from the backup for topic %s", name, r.options.As)
	}
	return nil
}
