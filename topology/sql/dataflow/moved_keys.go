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

func (in *input) doubtOrder() {
	if in.failed != nil && in.cluster.Placement != nil {
		in.failed(syntax.Pos{}, source.OrderWarning(in.Topic))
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

// movedKeys returns a warning if the key of the source's current record may have others that the query misses or cannot order. A recent
// record cannot have outlived its tombstone, so a query that keeps up is not warned of that.
func (p *processor) movedKeys() string {
	v, in, r := &p.table, p.table.in, p.ctx.Input()
	byArrival, upgrading := !v.versions && (in.stays || in.unordered) && !in.latest, v.versions && !v.upgraded
	if v.placement.Partitions < 2 || !byArrival && !upgrading && !v.placement.DropsTombstones() {
		return ""
	}
	old := v.checkedAt.UnixMilli()-r.TimestampMs >= v.placement.DeleteRetentionMs
	if old && !in.Hashed && r.Key != nil {
		v.scatter.Add(&v.placement, source.HashKey(r.Key), p.task.Partition, r.TimestampMs)
	}
	grown := len(v.placement.GrownFrom) > 0 || !in.Hashed && in.Partitions > 0 && v.placement.Partitions > in.Partitions
	mixed := byArrival && !grown && !in.Hashed && v.mixture.Add(&v.placement, r.Key, p.task.Partition)
	switch moved := grown || mixed || old && v.scatter.Found(); {
	case !moved:
	case byArrival:
		return "keys of topic " + in.Topic + " may have moved between partitions, which this query cannot order, so it may use an older row; " +
			"run CREATE MATERIALIZED VIEW … AS SELECT * on the table, and let the query read that view instead"
	case upgrading:
		return "keys of topic " + in.Topic + " may have moved between partitions, so a deleted row can return during the upgrade; " +
			"finish that, and create the query again"
	case old:
		return source.TombstoneWarning(in.Topic)
	}
	return ""
}
