package bind

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Plans have one set operator, UNION ALL. Each operand is converted to the common types of the columns, and the rest is
// built above it. UNION groups by all columns. INTERSECT and EXCEPT mark each row with its side, and count how often
// each side has it. For l EXCEPT ALL r:
//
//	Unnest generate_series(1, left_count - right_count)
//	  Filter left_count - right_count > 0
//	    Aggregate COUNT(*) FILTER (WHERE side = 0) AS left_count, COUNT(*) FILTER (WHERE side = 1) AS right_count by x
//	      Union all
//	        Project l.x, 0 AS side
//	        Project r.x, 1 AS side
//
// If l has 7, 7, 7, 8 and r has 7, 8, the counts of 7 are 3 and 1, so it is returned twice, and 8 is dropped. Grouping
// takes NULL for equal to NULL, as set operations must.
//
// Special cases:
//   - INTERSECT uses the lesser count. Without ALL there is no Unnest.
//   - EXCEPT without ALL needs a right count of 0. A positive difference would wrongly keep 7.
//   - Only UNION ALL of streams is a stream. It keeps the time of each row, if all operands have one.
//   - Without ALL the rows are distinct, so their columns are their key.

func (b *binder) setOperation(op *syntax.SetOperation, s *scope) *result {
	if !b.enter() {
		return b.placeholder()
	}
	defer b.leave()
	operands := []syntax.QueryBody{op.Right}
	first := op.Left
	for op.Op == "UNION" { // a chain becomes one operator, so that its length is no depth
		left, ok := first.(*syntax.SetOperation)
		if continuesChain := ok && left.Op == op.Op && left.All == op.All; !continuesChain {
			break
		}
		operands = append(operands, left.Right)
		first = left.Left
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

// combine builds the operators of a set operation over its bound operands.
func (b *binder) combine(op *syntax.SetOperation, operands []*result) *result {
	if !b.sameWidth(op, operands...) {
		return b.placeholder()
	}
	r := &result{names: operands[0].names, record: record{first: operands[0].first}}
	var columns []*column
	exprs := make([][]syntax.Expr, len(operands))
	addColumn := func(name string, value func(n int) syntax.Expr) syntax.Expr { // value gives the expression for operand n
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
		addColumn(name, func(n int) syntax.Expr { return b.value(operands[n], i) })
	}
	isUnionAll := op.Op == "UNION" && op.All
	allHaveTimes := !slices.ContainsFunc(operands, func(o *result) bool { return o.time == nil })
	r.changes = !isUnionAll || slices.ContainsFunc(operands, func(o *result) bool { return o.changes })
	if op.Op != "UNION" {
		addColumn("side", func(n int) syntax.Expr { return integer(op.Pos, n) })
	} else if !r.changes && allHaveTimes {
		r.time = addColumn(source.RowTime, func(n int) syntax.Expr { return operands[n].time })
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
	values := t.columns[:len(t.columns)-1]
	side := t.columns[len(t.columns)-1]
	counts := []*column{b.newColumn("left_count", typeBigInt), b.newColumn("right_count", typeBigInt)}
	n := b.build(op.Pos, t)
	aggregate := &rel.Aggregate{GroupBy: mapped(values, t.place)}
	for i := range counts {
		count := call(op.Pos, "COUNT")
		count.Filter = binary(side.at(op.Pos), "=", integer(op.Pos, i))
		aggregate.Calls = append(aggregate.Calls, n.call(count))
	}
	t = n.finish(aggregate, values, counts)
	left := counts[0].at(op.Pos)
	right := counts[1].at(op.Pos)
	zero := integer(op.Pos, 0)
	var copies syntax.Expr = call(op.Pos, "LEAST", left, right)
	switch {
	case op.Op == "EXCEPT" && !op.All:
		return b.filter(t, binary(right, "=", zero))
	case op.Op == "EXCEPT":
		copies = binary(left, "-", right)
	}
	t = b.filter(t, binary(copies, ">", zero))
	if !op.All {
		return t
	}
	series := call(op.Pos, "GENERATE_SERIES", integer(op.Pos, 1), copies)
	n = b.build(op.Pos, t)
	return n.finish(&rel.Unnest{Calls: []*syntax.Call{n.call(series)}}, t.columns, b.newColumns(b.setColumns(series)))
}
