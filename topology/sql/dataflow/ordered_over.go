package dataflow

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// orderedOver lowers window functions that only look back in event time. Rows wait for the grace period, so it must be declared.
func (l *lowering) orderedOver(n *rel.Node, op *rel.Over, f flow) (_ flow, ok bool, _ error) {
	time := l.eventTime(n.Inputs[0])
	if len(op.OrderBy) == 0 || op.OrderBy[0].Descending || time.graceMs == nil || l.volatile(n) != nil {
		return f, false, nil
	}
	template := operator.OrderedOver{
		Key: operator.NewKey(f.columns, op.PartitionBy), Order: l.checkedOrder(n, f.columns, op.OrderBy), Width: len(f.columns),
		Time: op.OrderBy[0].Column, GraceMs: *time.graceMs, Calls: make([]operator.TrailingCall, len(op.Calls)),
	}
	order, ok := time.columns[template.Time]
	aggregates := make([][]expr.Aggregate, len(op.Calls))
	for i := 0; i < len(op.Calls) && ok; i++ {
		template.Calls[i], aggregates[i], ok = l.trailingCall(op.Calls[i])
	}
	if !ok || order.nullable {
		return f, false, nil
	}
	template.LagMs, template.Metered = order.maxMs, l.metered()
	name := l.name("over")
	l.note(name, l.lineage(n), template.GraceMs)
	f = l.grouped(f.leaving(f.stage.root().mixed), op.PartitionBy, name)
	f.stage.root().timed = true
	s := l.store(name, "waiting rows and frames", boundByTime(template.GraceMs)+", and one frame for each partition")
	f.stream = l.stateful(f, name, s, func() operator.Operator {
		o := template
		o.Calls = slices.Clone(o.Calls)
		for i, call := range aggregates {
			if call != nil {
				o.Calls[i].Accumulator = operator.NewAccumulator(call, o.Calls[i].Preceding >= 0, func() {}) // none collects values
			}
		}
		return &o
	}, l.timers(name, template.GraceMs+1))
	order.minMs, order.latestOf = order.maxMs, 0
	l.times[n] = eventTime{columns: map[int]lag{template.Time: order}, graceMs: time.graceMs}
	return f, true, nil
}

// trailingCall compiles a call for operator.OrderedOver, if that can compute it. The general operator reports any error.
func (l *lowering) trailingCall(call *syntax.Call) (c operator.TrailingCall, aggregate []expr.Aggregate, ok bool) {
	compiler := l.compiler
	compiler.Scope.Dialect = cmp.Or(call.Dialect, compiler.Scope.Dialect)
	switch call.Name.Text {
	case "ROW_NUMBER":
		return c, nil, true
	case "LAG":
		args, err := compiler.Exprs(call.Args)
		if c.Args, c.Preceding, ok = args, 1, err == nil; len(args) > 1 {
			c.Preceding, ok = constantOffset(args[1])
		}
		return c, nil, ok
	}
	a, err := compiler.Aggregate(call)
	frame := call.Over.Frame
	if err != nil || a.Holistic || len(a.OrderBy) > 0 || frame.Unit == "GROUPS" || frame.Start.Side >= 0 || frame.End.Side != 0 {
		return c, nil, false
	}
	if c.Range, c.Preceding, ok = frame.Unit == "RANGE", -1, !a.Distinct; frame.Start.Offset != nil {
		offset, _ := compiler.Expr(frame.Start.Offset)
		c.Preceding, ok = constantOffset(offset)
		ok = ok && (a.Remove != nil || len(a.Best) > 0)
	}
	return c, []expr.Aggregate{a}, ok
}

// constantOffset returns a number of rows or milliseconds that is not negative.
func constantOffset(c expr.Compiled) (n int64, ok bool) {
	if !c.Constant {
		return 0, false
	}
	switch v := c.Eval(nil); c.Type.Kind {
	case row.Int, row.BigInt:
		n, ok = v.Int(), v.Set
	case row.Interval:
		months, days, ms := v.Interval()
		n, ok = days*dayMs+ms, v.Set && months == 0 && v.SubMillis() == 0
	}
	return n, ok && n >= 0
}
