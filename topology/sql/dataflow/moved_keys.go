package dataflow

import (
	"time"

	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// A key of a table has records in several partitions after its topic has grown, or if producers use different
// partitioners. A query that compares versions orders those records; see operator.Table. This file finds the cases in
// which the result may be wrong all the same, and warns of them. There are two signs that keys have moved:
//
//	grown      The metadata says that the topic has gained partitions.
//	scattered  No common partitioner explains where the keys are; see source.Misfits.
//
// Example: a key is inserted in partition 0, the topic grows, and the key is deleted in partition 2. A query that takes
// records as they arrive may get the deletion first, and keep the row: source.ArrivalWarning. A query with versions is
// right while the tombstone exists. But once compaction has removed that, the insert in partition 0 is the key's only
// record: source.TombstoneWarning.
//
// Special cases:
//   - A record that is younger than the topic's retention of tombstones cannot have outlived its own. So a query that
//     keeps up gets no TombstoneWarning.
//   - A query that began at the latest record gets no ArrivalWarning for a growth alone, only if its own records are
//     scattered too.
//   - Scattered keys without a growth may come from a custom partitioner that never moves one. A user can accept that.
//   - A topic that a query writes (Hashed) has a known partitioner, so its keys are never tested for being scattered.
//   - Until all nodes are upgraded no versions are stored, so even a query that would order the records is warned.

// metadataWait is how long a task holds back its first misplaced key, so that its node can learn of added partitions.
const metadataWait = 10 * time.Second

func (in *input) placement() source.Placement {
	if in.cluster.Placement == nil {
		return source.Placement{}
	}
	return in.cluster.Placement(in.Topic)
}

func (in *input) acceptsPartitioner() bool {
	return in.cluster.AcceptsPartitioner != nil && in.cluster.AcceptsPartitioner(in.Topic)
}

func (in *input) doubtOrder() {
	if in.failed != nil && in.cluster.Placement != nil {
		in.failed(syntax.Pos{}, in.placement().OrderWarning(in.Topic))
	}
}

// awaitsMetadata reports whether the current record of the source is held back; see metadataWait.
func (p *processor) awaitsMetadata() bool {
	v := &p.table
	v.misplaced = v.inPlace && v.in.misplaces(p.ctx.Input().Key, p.task.Partition)
	if v.misplaced && v.misplacedAt.IsZero() { // only the first one starts the wait
		v.misplacedAt = v.checkedAt
	}
	return v.misplaced && v.checkedAt.Sub(v.misplacedAt) < metadataWait
}

// mayGrow reports whether a table is stored with versions although each key has one partition so far. A task can read records from after a
// growth before its node knows of that. Without their versions, they would lose to all records of the added partitions. Nothing in them
// shows the growth if the table had one partition, or if a second growth has returned their key to its first partition.
func (l *lowering) mayGrow(in *input) bool {
	if l.transient || in.cluster.Partitions == nil {
		return false
	}
	if in.Hashed {
		return in.cluster.WriterFollowsGrowth != nil && in.cluster.WriterFollowsGrowth(in.Topic)
	}
	return in.Partitions == 1
}

// ordersMovedKeys reports whether a table is repartitioned only so that the records of a key meet.
func (l *lowering) ordersMovedKeys(in *input) bool {
	return l.query.OrdersMovedKeys && !in.Hashed && in.Partitions != 1
}

// movedKeys returns a warning if the key of the source's current record may have others that the query misses or
// cannot order.
func (p *processor) movedKeys() string {
	v := &p.table
	in := v.in
	byArrival := !v.versions && (in.stays || in.unordered)
	upgrading := v.versions && !v.upgraded
	atRisk := v.placement.Partitions > 1 && (byArrival || upgrading || v.placement.DropsTombstones())
	if !atRisk {
		return ""
	}
	mayOutliveTombstone := v.checkedAt.UnixMilli()-p.ctx.Input().TimestampMs >= v.placement.DeleteRetentionMs
	exceedsPlan := !in.Hashed && in.Partitions > 0 && v.placement.Partitions > in.Partitions
	grown := len(v.placement.GrownFrom) > 0 || exceedsPlan
	scattered := false
	if testsKey := !in.Hashed && (byArrival || mayOutliveTombstone); testsKey {
		scattered = p.noteMisfits(byArrival && !grown).All()
	}
	switch {
	case !grown && !scattered:
		return ""
	case byArrival && grown && (scattered || !in.latest):
		return source.ArrivalWarning(in.Topic)
	case byArrival && scattered:
		if in.acceptsPartitioner() { // so no key has moved
			return ""
		}
		return source.PartitionerWarning(in.Topic)
	case upgrading:
		return "keys of topic " + in.Topic + " may have moved between partitions, so a deleted row can return during the upgrade; " +
			"finish that, and create the query again"
	case mayOutliveTombstone:
		return source.TombstoneWarning(in.Topic)
	}
	return ""
}

// noteMisfits adds the source's current record to those that the query's tasks on this node have noted, and returns the result.
// With share it also passes a new result to Cluster.ShareMisfits.
func (p *processor) noteMisfits(share bool) source.Misfits {
	v := &p.table
	in := v.in
	partitions := v.placement.Partitions
	if in.Partitions > 0 {
		partitions = min(partitions, in.Partitions) // the proof needs one count for all records
	}
	was := source.Misfits(in.misfits.Load())
	is := was.With(p.ctx.Input().Key, p.task.Partition, partitions)
	if is != was {
		is |= source.Misfits(in.misfits.Or(uint32(is))) // another task may have added bits meanwhile
	}
	canShare := v.upgraded && in.cluster.ShareMisfits != nil
	if share && canShare && is != v.shared {
		in.cluster.ShareMisfits(in.Topic, is)
		v.shared = is
	}
	return is
}
