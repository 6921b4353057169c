package runner

// A growth during an upgrade, or while a partition has no leader, lacks the ends that a sink needs to order it. The sink then warns if its
// backlog has a key that now belongs to another partition. Its commits keep the earlier partition count until that backlog is delivered, so
// it also notices a growth during a pause or a failure. It also warns of a backlog that a producer has written with the former count.

import (
	"fmt"
	"math"
	"slices"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/origin"
	"github.com/millstream-io/millstream/topology/task"
)

// growthNote is a part of a lineage.
type growthNote struct {
	partitions int   // the topic's count before the first growth that may still reorder records; 0 if unknown
	reordered  int64 // when the sink last sent such a record, in Unix seconds
}

// findUnorderedBacklogs must precede an attempt's first commit.
func (k *sink) findUnorderedBacklogs() {
	if k.Unordered {
		return
	}
	earlier := map[*placement.Topic][]int32{}
	for _, p := range k.parts {
		if _, known := earlier[p.topic]; !known {
			earlier[p.topic] = placement.EarlierCounts(p.topic.GrownFrom, p.topic.Partitions, k.table.NodesEver())
		}
		p.growth = placement.GrowthOf(p.topic.Ends, record.Partition(p.number), len(p.topic.Partitions))
		since := p.partitions
		p.partitions = len(p.topic.Partitions)
		if _, ours := noteOf(p.stored); !ours { // it may start before any growth
			since = 0
		} else if since == 0 { // 0.3.0 has committed, probably long after them
			continue
		}
		for _, count := range append([]int32{int32(since)}, earlier[p.topic]...) {
			if n := int(count); n >= since && n > p.number && n < p.partitions && !hasAllEnds(p.topic, n) {
				p.partitions, p.unorderedEnd = n, p.end
			}
		}
	}
}

// hasAllEnds reports whether the growth from a partition count is fully recorded.
func hasAllEnds(t *placement.Topic, from int) bool {
	return slices.ContainsFunc(growthsOf(t), func(e placement.Ends) bool {
		return len(e.After) == from && !slices.Contains(e.After, math.MaxInt64)
	})
}

// noteReordered takes the records that are about to be sent.
func (k *sink) noteReordered(raw []fetched) {
	now := k.Task.Now()
	for i := range raw {
		f, p := &raw[i], raw[i].part
		if from, to := p.growth.Before(f.Offset); to != p.stale.To && p.rows == nil { // a view keeps its count for good
			p.stale = task.StaleKeys{Partition: p.number, From: from, To: to}
		}
		hasMoved := f.Offset < p.unorderedEnd && f.Key != nil && int(record.PartitionFor(f.Key, len(p.topic.Partitions))) != p.number
		if !hasMoved && !p.stale.Finds(&f.Record, now) {
			continue
		}
		if s, _ := origin.Captured(f.Headers); k.merger == nil || k.Task.Count > 1 || s.At == (connect.Mark{}) { // see awaitsGrowth
			p.reordered = now.Unix()
		}
	}
}

// reorderWarnings also forgets the growths whose backlogs are delivered.
func (k *sink) reorderWarnings() (all []string) {
	for _, p := range k.parts {
		if p.durable >= p.unorderedEnd && !k.Unordered {
			p.partitions = len(p.topic.Partitions)
		}
		if k.isRecent(p.reordered) {
			all = append(all, fmt.Sprintf("topic %s got more partitions before or during an upgrade, while one had no leader, "+
				"in a cluster that it was mirrored from, or while a producer kept the former count, so the sink "+
				"may have delivered a key's earlier records after its later ones: once it has caught up, write the current record of each key "+
				"that has changed since then again. This warning ends an hour after the last such record", p.topic.Name))
		}
	}
	return slices.Compact(all)
}
