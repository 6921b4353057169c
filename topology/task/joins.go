package task

import (
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// JoinObserver is an Observer that also receives the misses of joins.
type JoinObserver interface {
	Observer
	// Unmatched reports a record that has found no match at n.
	Unmatched(id ID, n *plan.Node)
	// Misplaced reports that a source has read a row of a joined table from a partition other than that of its key's hash.
	// harmless means that all inputs of the task have such keys, so their producers probably share a partitioner.
	Misplaced(id ID, source *plan.Node, harmless bool)
}

var _ plan.JoinRuntime = runtimeOf{}

// CountUnmatched implements plan.JoinRuntime.
func (r runtimeOf) CountUnmatched(n *plan.Node) {
	if r.c.joins != nil {
		r.c.joins.Unmatched(r.c.cfg.ID, n)
	}
}

// watchKeys enables the key check for an input, if its task joins a table and other producers may have written it.
func (c *Core) watchKeys(in *inputPartition, partitions int) {
	joins := slices.ContainsFunc(c.inputs, func(in *inputPartition) bool { return in.time.Joined })
	if c.joins != nil && joins && !in.source.Internal && partitions > 1 {
		in.partitions = partitions
	}
}

// checkKey checks that a processed record is in the partition that Kafka's Java producer, and every task, would choose.
func (c *Core) checkKey(in *inputPartition) {
	if in.head.Key == nil || record.PartitionFor(in.head.Key, in.partitions) == c.cfg.ID.Partition {
		return
	}
	in.misplaced = true
	if !in.time.Joined {
		in.partitions = 0 // for a stream, one finding is enough
		return
	}
	harmless := !slices.ContainsFunc(c.inputs, func(in *inputPartition) bool { return !in.misplaced })
	c.joins.Misplaced(c.cfg.ID, in.source, harmless)
	if !harmless {
		c.drop(in.source, whyMisplaced, nil)
	}
}
