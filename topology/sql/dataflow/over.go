package dataflow

import (
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// maxReach is the widest frame for which each change recomputes its neighbours. Beyond it, each commit recomputes the partition.
const maxReach = 1000

// over computes window functions over input that changes, or is not in their order.
func (l *lowering) over(n *rel.Node, op *rel.Over, f flow) (flow, error) {
	if err := l.refuseVolatile(n); err != nil {
		return f, err
	}
	functions, err := batch.NewOver(n, l.compiler.ExprScope())
	if err != nil {
		return f, err
	}
	name := l.name("over")
	l.note(name, l.lineage(n))
	f = l.grouped(f, op.PartitionBy, name)
	template := operator.Over{
		Key: operator.NewKey(f.columns, op.PartitionBy), Order: l.checkedOrder(n, f.columns, op.OrderBy), Width: len(f.columns),
		Compute: functions.Compute,
	}
	for _, call := range op.Calls {
		template.Reach = max(template.Reach, l.reach(call))
	}
	if s := l.store(name, "all input rows", f.bound); template.Reach <= maxReach {
		f.stream = l.stateful(f, name, s, func() operator.Operator { return new(template) })
	} else {
		f = l.batched(f, s, template.Key, func() operator.Grouped { return new(template) })
	}
	f.columns, f.appendOnly, f.unique = n.Columns, false, nil
	return f, nil
}

// reach returns the most rows before or after its own that a call reads, or more than maxReach.
func (l *lowering) reach(call *syntax.Call) (rows int) {
	switch call.Name.Text {
	case "LAG", "LEAD":
		if len(call.Args) < 2 {
			return 1
		}
		return l.distance(call.Args[1])
	case "ROW_NUMBER", "RANK", "DENSE_RANK", "PERCENT_RANK", "CUME_DIST", "NTILE":
		return maxReach + 1
	}
	if call.Over == nil || call.Over.Frame.Unit != "ROWS" {
		return maxReach + 1
	}
	for _, b := range [...]syntax.Bound{call.Over.Frame.Start, call.Over.Frame.End} {
		if b.Side != 0 {
			rows = max(rows, l.distance(b.Offset))
		}
	}
	return rows
}

func (l *lowering) distance(offset syntax.Expr) int {
	if offset != nil {
		if c, err := l.compiler.Expr(offset); err == nil && c.Constant && c.Eval(nil).Num <= maxReach {
			return int(c.Eval(nil).Num)
		}
	}
	return maxReach + 1
}
