package host

// Before its first task begins, a job looks for inputs that have left state, but have no offset that a task has committed. A task cannot
// find that out by itself: the state may be that of another task, and soon after a first start there is some.

import (
	"context"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

var _ task.OffsetGuard = taskObserver{}

// Doubted implements task.OffsetGuard.
func (o taskObserver) Doubted(topic string, partition record.Partition) int64 {
	if doubted := o.view.doubted.Load(); doubted != nil {
		return (*doubted)[Partition{topic, partition}]
	}
	return 0
}

// Corrected implements task.OffsetGuard.
func (o taskObserver) Corrected(id task.ID, topic string, committed, resumes record.Offset) {
	o.h.c.Logger.Warn("committed offset ignored: the state has later records", "task", id.String(), "topic", topic, "offset", committed,
		"resumes", resumes, "hint", "to process the input again, reset the application")
}

// findChangedOffsets fills view.doubted for a job.
func (h *Host) findChangedOffsets(ctx context.Context, v *view) error {
	if !v.job || len(v.graph.Stores) == 0 {
		return nil
	}
	doubted := map[Partition]int64{}
	for _, sub := range v.graph.Subs {
		for _, topic := range sub.SourceTopics() {
			if err := h.checkOffsets(ctx, v, sub, topic, doubted); err != nil {
				return fmt.Errorf("compare the offsets of topic %s with the state: %w", topic, err)
			}
		}
	}
	v.doubted.Store(&doubted)
	return nil
}

// checkOffsets adds the partitions of one input to doubted.
func (h *Host) checkOffsets(ctx context.Context, v *view, sub *plan.Sub, topic string, doubted map[Partition]int64) error {
	committed, err := h.committed(ctx, v.who, v.graph.App, h.allPartitions(topic))
	foreign := slices.DeleteFunc(slices.Clone(committed), func(p Position) bool { return p.Topic != topic || task.IsOwnNote(p.Note) })
	if err != nil || len(foreign) == 0 {
		return err
	}
	changelogs, repartitions := task.StateTopics(v.graph, sub, topic)
	bounds, err := h.boundsByPartition(ctx, v.who, slices.Concat([]string{topic}, changelogs, repartitions))
	if err != nil {
		return err
	}
	isWritten := func(p Partition) bool { return bounds[p].End > 0 }
	// The changelogs of other tasks have none of a partition's records. They only show that the job has run, which matters where a task
	// without an offset skips its backlog.
	isRepartitioned := slices.ContainsFunc(h.allPartitions(repartitions...), isWritten)
	hasRun := slices.ContainsFunc(h.allPartitions(changelogs...), isWritten)
	fromLatest := slices.ContainsFunc(sub.Sources, func(n *plan.Node) bool { return n.Topic == topic && n.Start == plan.StartLatest })
	for _, p := range foreign {
		hasOwnState := slices.ContainsFunc(changelogs, func(changelog string) bool { return isWritten(Partition{changelog, p.Number}) })
		skipsBacklog := hasRun && fromLatest && p.Offset < 0
		if b := bounds[p.Partition]; hasOwnState || (isRepartitioned || skipsBacklog) && !mayBeUnread(p, b.Start, committed) {
			doubted[p.Partition] = int64(b.End - max(p.Offset, b.Start))
		}
	}
	return nil
}

// mayBeUnread reports whether the offsets of a topic's other partitions explain why one has no metadata of a task: release 0.3.0 wrote
// none before a partition's first record, an added partition has no offset yet, and a skip of the record at start may precede any commit.
func mayBeUnread(p Position, start record.Offset, siblings []Position) bool {
	highest := record.Partition(-1)
	for _, s := range siblings {
		if task.NamesTopic(s.Note) {
			highest = max(highest, s.Number)
		} else if task.IsOwnNote(s.Note) {
			return true
		}
	}
	skipsFirst := slices.ContainsFunc(task.Skips(p.Note), func(s task.Span) bool { return s.From <= start })
	return highest >= 0 && (skipsFirst || p.Offset < 0 && p.Number > highest)
}

func (h *Host) allPartitions(topics ...string) (all []Partition) {
	for _, topic := range topics {
		for n := range h.partitions(topic) {
			all = append(all, Partition{topic, record.Partition(n)})
		}
	}
	return all
}

func (h *Host) boundsByPartition(ctx context.Context, who caller.Who, topics []string) (map[Partition]Bounds, error) {
	parts, bounds := h.allPartitions(topics...), map[Partition]Bounds{}
	all, err := caller.Await(ctx, func(done func([]Bounds)) { h.c.Port.Bounds(who, parts, h.by(ctx), done) })
	for i, b := range all {
		bounds[parts[i]], err = b, first(err, b.Err)
	}
	return bounds, err
}
