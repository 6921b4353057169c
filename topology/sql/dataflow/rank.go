package dataflow

import (
	"fmt"
	"math"

	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/rel"
)

func (l *lowering) rank(n *rel.Node, op *rel.Rank, f flow) flow {
	name := l.name("rank")
	l.note(name, l.lineage(n))
	key, order := operator.NewKey(f.columns, op.PartitionBy), l.checkedOrder(n, f.columns, op.OrderBy)
	if l.hasLocalTop(n, op, f) {
		l.plan.Combines = true
		top := operator.LocalTop{Key: key, Order: order, Rows: int(op.Offset + op.Limit), Dense: op.Function == "DENSE_RANK"}
		f.stream = l.process(f, processor{}, func() operator.Operator { return new(top) })
	}
	f = l.grouped(f, op.PartitionBy, name)
	limited, numbers := max(op.Offset, op.Limit) < math.MaxInt32, op.Function == "ROW_NUMBER"
	holds, stored := "all input rows", f.bound
	if limited && numbers && len(op.PartitionBy) == 0 {
		f.bound = boundConstant
	}
	if limited && f.appendOnly {
		holds, stored = fmt.Sprintf("the top %d of each partition", op.Offset+op.Limit), f.bound
	}
	template := operator.Rank{Rank: op, Order: order, Width: len(f.columns)}
	template.AppendOnly = f.appendOnly && limited
	s, create := l.store(name, holds, stored), func() operator.Grouped { return new(template) }
	if l.query.Layout >= appendingLayout && f.appendOnly && numbers && op.Offset == 0 && op.Limit == 1 && s.ttlMs == 0 {
		l.note("first", name)
		first := operator.First{Order: order, Width: template.Width, Numbered: op.Numbered}
		create, l.kept[n] = func() operator.Grouped { return new(first) }, keptGroups(n, s, op.PartitionBy, first.Decode)
	}
	f = l.batched(f, s, key, create)
	if f.columns, f.unique = n.Columns, nil; numbers && op.Limit == 1 {
		f.unique = setsOf(op.PartitionBy)
	} else if numbers && op.Numbered {
		f.unique = append(setsOf(op.PartitionBy), []int{template.Width})
	}
	return f
}

// maxLocalTop bounds the offset and the limit of a rank with an operator.LocalTop, which reserves room for both in each group.
const maxLocalTop = 32

// hasLocalTop is false with STATE_TTL, since a row that was dropped would count once the better ones have expired.
func (l *lowering) hasLocalTop(n *rel.Node, op *rel.Rank, f flow) bool {
	return l.query.Layout >= appendingLayout && l.defers && l.query.StateTTLMs == 0 && !f.by.within(op.PartitionBy) &&
		op.Limit > 0 && max(op.Offset, op.Limit) <= maxLocalTop && l.settles(n.Inputs[0])
}
