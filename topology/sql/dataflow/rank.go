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
	f = l.grouped(f, op.PartitionBy, name)
	limited, numbers := max(op.Offset, op.Limit) < math.MaxInt32, op.Function == "ROW_NUMBER"
	holds, stored := "all input rows", f.bound
	if limited && numbers && len(op.PartitionBy) == 0 {
		f.bound = boundConstant
	}
	if limited && f.appendOnly {
		holds, stored = fmt.Sprintf("the top %d of each partition", op.Offset+op.Limit), f.bound
	}
	template := operator.Rank{Rank: op, Order: l.checkedOrder(n, f.columns, op.OrderBy), Width: len(f.columns)}
	template.AppendOnly = f.appendOnly && limited
	key := operator.NewKey(f.columns, op.PartitionBy)
	f = l.batched(f, l.store(name, holds, stored), key, func() operator.Grouped { return new(template) })
	if f.columns, f.unique = n.Columns, nil; numbers && op.Limit == 1 {
		f.unique = setsOf(op.PartitionBy)
	} else if numbers && op.Numbered {
		f.unique = append(setsOf(op.PartitionBy), []int{template.Width})
	}
	return f
}
