package task

import (
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// JoinObserver is an Observer that is told what joins have missed.
type JoinObserver interface {
	Observer
	// Unmatched tells that a record has found no partner at n.
	Unmatched(id ID, n *plan.Node)
	// Misplaced tells that a source has read a row of a joined table in another partition than that of its key's hash. harmless says that
	// all inputs of the task have such keys: their producers probably share a partitioner.
	Misplaced(id ID, source *plan.Node, harmless bool)
}

var _ plan.JoinRuntime = runtimeOf{}

// CountUnmatched implements plan.JoinRuntime.
func (r runtimeOf) CountUnmatched(n *plan.Node) {
	if r.c.joins != nil {
		r.c.joins.Unmatched(r.c.cfg.ID, n)
	}
}

// watchKeys has the keys of an input checked, if it belongs to a task that joins a table and others may have written it.
func (c *Core) watchKeys(in *inputPartition, partitions int) {
	joins := slices.ContainsFunc(c.inputs, func(in *inputPartition) bool { return in.time.Joined })
	if c.joins != nil && joins && !in.source.Internal && partitions > 1 {
		in.partitions = partitions
	}
}

// checkKey looks whether a record that was processed is in the partition where Kafka's producer in Java, and every task, would put it.
func (c *Core) checkKey(in *inputPartition) {
	if in.head.Key == nil || record.PartitionFor(in.head.Key, in.partitions) == c.cfg.ID.Partition {
		return
	}
	if in.misplaced = true; !in.time.Joined {
		in.partitions = 0 // of a stream it is enough to know that
		return
	}
	c.joins.Misplaced(c.cfg.ID, in.source, !slices.ContainsFunc(c.inputs, func(in *inputPartition) bool { return !in.misplaced }))
}
