package bind

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func (b *binder) setOperation(op *syntax.SetOperation, s *scope) *result {
	if !b.enter() {
		return b.placeholder()
	}
	defer b.leave()
	operands, first := []syntax.QueryBody{op.Right}, op.Left
	for op.Op == "UNION" { // a chain becomes one operator, so that its length is no depth
		left, ok := first.(*syntax.SetOperation)
		if !ok || left.Op != op.Op || left.All != op.All {
			break
		}
		operands, first = append(operands, left.Right), left.Left
	}
	operands = append(operands, first)
	slices.Reverse(operands)
	return b.combine(op, mapped(operands, func(body syntax.QueryBody) *result { return b.body(body, s, nil) }))
}

// sameWidth reports whether the operands are bound, and have the same number of columns.
func (b *binder) sameWidth(op *syntax.SetOperation, operands ...*result) bool {
	for _, r := range operands {
		if len(r.names) != len(operands[0].names) || len(r.names) == 0 {
			b.refuse(syntaxError, op.Pos, "the queries of %s need the same number of columns, at least one, and have %d and %d", op.Op,
				len(operands[0].names), len(r.names))
		}
	}
	return !b.failed()
}

func (b *binder) combine(op *syntax.SetOperation, operands []*result) *result {
	if !b.sameWidth(op, operands...) {
		return b.placeholder()
	}
	r := &result{names: operands[0].names, record: record{first: operands[0].first}}
	var columns []*column
	exprs := make([][]syntax.Expr, len(operands))
	add := func(name string, value func(n int) syntax.Expr) syntax.Expr {
		values := make([]syntax.Expr, len(operands))
		for n := range operands {
			values[n] = value(n)
		}
		c := b.newColumn(name, b.unify(datatypeMismatch, op.Op, values))
		for n, e := range values {
			exprs[n] = append(exprs[n], e)
		}
		columns = append(columns, c)
		return c.at(op.Pos)
	}
	for i, name := range r.names {
		add(name, func(n int) syntax.Expr { return b.value(operands[n], i) })
	}
	r.changes = op.Op != "UNION" || !op.All || slices.ContainsFunc(operands, func(o *result) bool { return o.changes })
	if op.Op != "UNION" {
		add("side", func(n int) syntax.Expr { return integer(op.Pos, n) })
	} else if !r.changes && !slices.ContainsFunc(operands, func(o *result) bool { return o.time == nil }) {
		r.time = add(source.RowTime, func(n int) syntax.Expr { return operands[n].time })
	}
	inputs := make([]*table, len(operands))
	for n, o := range operands {
		inputs[n] = b.project(o.table, columns, exprs[n])
	}
	r.table = b.build(op.Pos, inputs...).finish(&rel.Union{}, columns)
	if op.Op != "UNION" {
		r.table = b.compareSides(op, r.table)
	} else if !op.All {
		r.table = b.distinct(r.table)
	}
	if !op.All {
		r.key = keyOf(variables(columns[:len(r.names)], op.Pos))
	}
	return r
}

// compareSides computes INTERSECT or EXCEPT from how often each row is on each side. The last column of t is the side, 0 or 1.
func (b *binder) compareSides(op *syntax.SetOperation, t *table) *table {
	values, side := t.columns[:len(t.columns)-1], t.columns[len(t.columns)-1]
	counts := []*column{b.newColumn("left_count", typeBigInt), b.newColumn("right_count", typeBigInt)}
	n, aggregate := b.build(op.Pos, t), &rel.Aggregate{GroupBy: mapped(values, t.place)}
	for i := range counts {
		count := call(op.Pos, "COUNT")
		count.Filter = binary(side.at(op.Pos), "=", integer(op.Pos, i))
		aggregate.Calls = append(aggregate.Calls, n.call(count))
	}
	t = n.finish(aggregate, values, counts)
	left, right, zero := counts[0].at(op.Pos), counts[1].at(op.Pos), integer(op.Pos, 0)
	var copies syntax.Expr = call(op.Pos, "LEAST", left, right)
	switch {
	case op.Op == "EXCEPT" && !op.All:
		return b.filter(t, binary(right, "=", zero))
	case op.Op == "EXCEPT":
		copies = binary(left, "-", right)
	}
	if t = b.filter(t, binary(copies, ">", zero)); !op.All {
		return t
	}
	series, n := call(op.Pos, "GENERATE_SERIES", integer(op.Pos, 1), copies), b.build(op.Pos, t)
	return n.finish(&rel.Unnest{Calls: []*syntax.Call{n.call(series)}}, t.columns, b.newColumns(b.setColumns(series)))
}
