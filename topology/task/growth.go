package task

import "github.com/millstream-io/millstream/proto/record"

// watchGrowth enables checkMovedKey for a task with state. Its application has begun, or was reset, after the input got more partitions;
// a running one pauses instead.
func (c *Core) watchGrowth(in *inputPartition, p Position) {
	if len(c.sub.Stores) > 0 && !in.source.Internal && !in.source.Mailbox && p.Partitions > 0 {
		in.grownAt = p.GrownAt
	}
}

// checkMovedKey counts a record from before the growth whose key's later records go to another task, which then has a second state of it.
func (c *Core) checkMovedKey(in *inputPartition) {
	if in.head.Key != nil && record.PartitionFor(in.head.Key, in.siblings) != c.cfg.ID.Partition {
		c.drop(in.source, whyMoved, nil)
	}
}
