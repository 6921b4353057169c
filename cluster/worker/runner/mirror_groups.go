package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/seek"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// unusedShareEpoch is the group epoch of a share group that no member has ever joined.
const unusedShareEpoch = 1

// mirrorGroups implements mirror.Groups.
type mirrorGroups struct{ *taskEnv }

func (m mirrorGroups) list(ctx context.Context) ([]broker.ListedGroup, error) {
	listed, err := request(ctx, m.taskEnv, func(deadline time.Time, done func([]broker.ListedGroup, error)) {
		m.Port.ListGroups(m.who, deadline, done)
	})
	if err != nil {
		return nil, fmt.Errorf("list the groups of this cluster: %w", err)
	}
	return listed, nil
}

// List implements mirror.Groups.
func (m mirrorGroups) List(ctx context.Context) (names []string, err error) {
	listed, err := m.list(ctx)
	for _, g := range listed {
		if denied := m.Allow(MirrorGroup, g.Name); denied == nil || errors.Is(denied, mirror.ErrGroupInUse) {
			names = append(names, g.Name)
		}
	}
	slices.Sort(names)
	return names, err
}

// Describe implements mirror.Groups. One listing tells which groups exist and have members, without waking their coordinators.
func (m mirrorGroups) Describe(ctx context.Context, names []string) []mirror.Group {
	listed, err := m.list(ctx)
	summaries := make(map[string]*group.Summary, len(listed))
	for i := range listed {
		summaries[listed[i].Name] = &listed[i].Summary
	}
	groups := make([]mirror.Group, len(names))
	_ = each(len(names), func(i int) error { // each group has an error of its own
		if groups[i] = (mirror.Group{Name: names[i], Err: err}); err == nil {
			groups[i].Err = m.describe(ctx, &groups[i], summaries[names[i]])
		}
		return nil
	})
	return groups
}

// describe fills in a group, whose summary is nil if it does not exist.
func (m mirrorGroups) describe(ctx context.Context, g *mirror.Group, summary *group.Summary) error {
	err := m.checkFree(g.Name)
	if g.Reserved = errors.Is(err, mirror.ErrGroupInUse); err != nil && !g.Reserved {
		return err
	}
	if summary == nil {
		return nil
	}
	g.Joined, g.OnlyMembersCommit = summary.Members > 0 || summary.ProtocolType != "", summary.OnlyMembersCommit
	if g.Share, g.HasMembers = summary.Kind == group.KindShare, summary.Members > 0; g.Share {
		g.Offsets, err = m.startOffsets(ctx, g.Name)
		return err
	}
	stored, err := m.committed(ctx, g.Name, nil)
	for _, o := range stored {
		g.Reserved = g.Reserved || isOfTask(o)
		g.Offsets = append(g.Offsets, mirror.GroupOffset{
			Topic: o.Topic, Partition: o.Partition, Offset: o.Offset, Metadata: o.Metadata, Copied: o.Copied, Early: o.Early,
		})
	}
	return err
}

// checkFree returns mirror.ErrGroupInUse for the group of an application or a sink, even if that is stopped and has no offsets.
func (m mirrorGroups) checkFree(name string) error {
	if err := m.Allow(MirrorGroup, name); err != nil {
		return err
	}
	if app := m.Port.Table().App(name); len(app.Hosts) > 0 || len(app.Tasks) > 0 {
		return mirror.ErrGroupInUse
	}
	return nil
}

// isOfTask reports whether a task of this cluster has committed an offset. Its group's other partitions must then stay as they are too,
// because the task's state covers them.
func isOfTask(o broker.CommitOffset) bool {
	_, ofSink := noteOf(o)
	return !o.Copied && (o.Generation > 0 || seek.CommittedByTask(o.Metadata) || ofSink)
}

func (m mirrorGroups) startOffsets(ctx context.Context, name string) ([]mirror.GroupOffset, error) {
	starts, err := request(ctx, m.taskEnv, func(deadline time.Time, done func([]broker.ShareOffset, error)) {
		m.Port.DescribeShareOffsets(m.who, name, nil, deadline, func(starts []broker.ShareOffset, err error) {
			for _, o := range starts {
				err = cmp.Or(err, o.Err)
			}
			done(starts, err)
		})
	})
	if err != nil {
		return nil, fmt.Errorf("read the start offsets of share group %q: %w", name, err)
	}
	described, err := request(ctx, m.taskEnv, func(deadline time.Time, done func(broker.DescribedGroup, error)) {
		m.Port.DescribeGroups(m.who, []string{name}, deadline, func(d []broker.DescribedGroup) { done(d[0], d[0].Err) })
	})
	if err != nil {
		return nil, fmt.Errorf("describe share group %q: %w", name, err)
	}
	unused, offsets := described.Generation <= unusedShareEpoch, make([]mirror.GroupOffset, len(starts))
	for i, o := range starts {
		offsets[i] = mirror.GroupOffset{Topic: o.Topic, Partition: o.Partition, Offset: o.Start, Copied: unused}
	}
	return offsets, nil
}

// Copy implements mirror.Groups.
func (m mirrorGroups) Copy(ctx context.Context, groups []mirror.GroupCopy) []error {
	errs := make([]error, len(groups))
	_ = each(len(groups), func(i int) error { // each group has an error of its own
		switch errs[i] = m.copy(ctx, groups[i]); fault.CodeOf(errs[i]) {
		case fault.UnknownMember, fault.IllegalGeneration, fault.NonEmptyGroup:
			errs[i] = fmt.Errorf("%w: %w", mirror.ErrGroupInUse, errs[i])
		}
		return nil
	})
	return errs
}

func (m mirrorGroups) copy(ctx context.Context, c mirror.GroupCopy) error {
	if err := m.checkFree(c.Name); err != nil {
		return err
	}
	now := mirror.Group{Name: c.Name}
	var summary group.Summary
	if c.Share {
		summary.Kind = group.KindShare
	}
	if err := m.describe(ctx, &now, &summary); err != nil {
		return err
	}
	offsets, err := m.stillDue(now, c.Offsets)
	switch {
	case err != nil || len(offsets) == 0:
		return err
	case c.Share:
		return m.restart(ctx, c.Name, offsets)
	}
	for len(offsets) > 0 {
		n := fitInCommit(c.Name, offsets)
		if err := m.store(ctx, c.Name, offsets[:n], 0); err != nil {
			return err
		}
		offsets = offsets[n:]
	}
	return nil
}

// stillDue compares offsets with what the group has now. For a consumer group, the coordinator checks again as it commits.
func (m mirrorGroups) stillDue(now mirror.Group, wanted []mirror.OffsetCopy) (due []broker.CommitOffset, err error) {
	if now.Reserved {
		return nil, mirror.ErrGroupInUse
	}
	stored := make(map[group.TopicPartition]mirror.GroupOffset, len(now.Offsets))
	for _, o := range now.Offsets {
		stored[group.TopicPartition{Topic: o.Topic, Partition: o.Partition}] = o
	}
	logs := mirrorLogs(m)
	for _, o := range wanted {
		if t, ok := logs.Topic(o.Topic); !ok || t.ID != o.ID || !t.Mirrored() || t.Origin.Mirror != m.name {
			continue
		}
		switch was, exists := stored[group.TopicPartition{Topic: o.Topic, Partition: o.Number}]; {
		case exists && !was.Copied:
			return nil, mirror.ErrGroupInUse
		case exists && was.Offset != o.Seen && was.Offset > o.Offset:
			continue
		}
		due = append(due, broker.CommitOffset{
			Topic: o.Topic, Partition: o.Number, Offset: o.Offset, LeaderEpoch: group.CopiedEpoch, Metadata: o.Metadata,
		})
	}
	return due, nil
}

// fitInCommit returns how many offsets make a commit well below group.MaxCommitBytes; at least one.
func fitInCommit(name string, offsets []broker.CommitOffset) int {
	size := 0
	for i, o := range offsets {
		if size += len(name) + len(o.Topic) + len(o.Metadata); size > group.MaxCommitBytes/4 {
			return max(i, 1)
		}
	}
	return len(offsets)
}

// restart sets the start offsets of a share group.
func (m mirrorGroups) restart(ctx context.Context, name string, offsets []broker.CommitOffset) error {
	starts := make([]broker.ShareOffset, len(offsets))
	for i, o := range offsets {
		starts[i] = broker.ShareOffset{Topic: o.Topic, Partition: o.Partition, Start: o.Offset, LeaderEpoch: record.NoEpoch}
	}
	if err := requestNoResult(ctx, m.taskEnv, func(deadline time.Time, done func(error)) {
		m.Port.AlterShareOffsets(m.who, name, starts, deadline, func(errs []error, err error) { done(cmp.Or(err, cmp.Or(errs...))) })
	}); err != nil {
		return fmt.Errorf("set the start offsets of share group %q: %w", name, err)
	}
	return nil
}
