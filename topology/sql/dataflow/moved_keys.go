package dataflow

import (
	"time"

	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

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
	if v.misplaced = v.inPlace && v.in.misplaces(p.ctx.Input().Key, p.task.Partition); v.misplaced && v.misplacedAt.IsZero() {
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

// movedKeys returns a warning if the key of the source's current record may have others that the query misses or cannot order. A recent
// record cannot have outlived its tombstone, so a query that keeps up is not warned of that.
func (p *processor) movedKeys() string {
	v, in := &p.table, p.table.in
	byArrival, upgrading := !v.versions && (in.stays || in.unordered), v.versions && !v.upgraded
	if v.placement.Partitions < 2 || !byArrival && !upgrading && !v.placement.DropsTombstones() {
		return ""
	}
	old := v.checkedAt.UnixMilli()-p.ctx.Input().TimestampMs >= v.placement.DeleteRetentionMs
	grown := len(v.placement.GrownFrom) > 0 || !in.Hashed && in.Partitions > 0 && v.placement.Partitions > in.Partitions
	scattered := !in.Hashed && (byArrival || old) && p.noteMisfits(byArrival && !grown).All()
	switch {
	case byArrival && grown && (scattered || !in.latest):
		return source.ArrivalWarning(in.Topic)
	case byArrival && scattered && in.acceptsPartitioner(): // so no key has moved
	case byArrival && scattered:
		return source.PartitionerWarning(in.Topic)
	case !grown && !scattered:
	case upgrading:
		return "keys of topic " + in.Topic + " may have moved between partitions, so a deleted row can return during the upgrade; " +
			"finish that, and create the query again"
	case old:
		return source.TombstoneWarning(in.Topic)
	}
	return ""
}

// noteMisfits adds the source's current record to those that the query's tasks on this node have noted, and returns the result.
func (p *processor) noteMisfits(share bool) source.Misfits {
	v, in := &p.table, p.table.in
	partitions := v.placement.Partitions
	if in.Partitions > 0 {
		partitions = min(partitions, in.Partitions) // the proof needs one count for all records
	}
	was := source.Misfits(in.misfits.Load())
	is := was.With(p.ctx.Input().Key, p.task.Partition, partitions)
	if is != was {
		is |= source.Misfits(in.misfits.Or(uint32(is)))
	}
	if share && is != v.shared && v.upgraded && in.cluster.ShareMisfits != nil {
		in.cluster.ShareMisfits(in.Topic, is)
		v.shared = is
	}
	return is
}
