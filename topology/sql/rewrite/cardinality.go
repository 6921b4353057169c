package rewrite

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// A subquery that is used as a value becomes a left join only if it provably has at most one row for each outer row.
// This file changes no plan. It walks the subquery from its root and collects the fixed columns: those that conditions
// equate with constants or outer values. At any operator but a Project, Filter or Join, the fixed columns must include
// a key (rel.Properties).
//
//	Project t.c                          Project t.c
//	  Filter t.a = outer#1                 Filter t.b = outer#1
//	    Scan t                               Scan t
//	accepted: a is the key of t          refused, even if no two rows agree in b
//
// At a join, one side must have at most one row. Its columns are then fixed too, and so are those that ON equates with
// them. So t JOIN t v ON v.a = t.c WHERE t.a = outer#1 is accepted.
//
// Special cases:
//   - A semi or anti join needs only its left side, since it never repeats a row.
//   - Only an inner join can begin with its right side. A left join keeps all left rows, however few the right side has.
//   - Right and full joins are not analyzed, and count as having several rows.
//   - The walk may visit a join's input twice, so it counts against maxBuilt.

// atMostOneRow reports whether n has at most one row for given outer values and given values of the fixed columns.
func (r *rewriter) atMostOneRow(n *rel.Node, fixed []int) bool {
	r.chargeNode(n.Pos, width(n))
	if r.err != nil {
		return false
	}
	switch op := n.Op.(type) {
	case *rel.Project:
		return r.atMostOneRow(n.Inputs[0], plainColumns(picked(op.Exprs, fixed)))
	case *rel.Filter:
		return r.atMostOneRow(n.Inputs[0], slices.Concat(fixed, r.fixedBy(op.Condition, 0, 0)))
	case *rel.Join:
		middle := width(n.Inputs[0])
		end := middle + width(n.Inputs[1])
		hasOneRow := func(i, from, to int, more []int) bool { // for input i, which has the columns [from, to)
			own := slices.DeleteFunc(slices.Concat(fixed, more), func(column int) bool { return column < from || column >= to })
			return r.atMostOneRow(n.Inputs[i], mapped(own, func(column int) int { return column - from }))
		}
		switch {
		case op.Kind == rel.Full || op.Kind == rel.Right:
			return false
		case hasOneRow(0, 0, middle, nil):
			onlyLeftRows := op.Kind == rel.Semi || op.Kind == rel.Anti
			return onlyLeftRows || hasOneRow(1, middle, end, r.fixedBy(op.Condition, 0, middle))
		}
		beginsRight := op.Kind == rel.Inner && hasOneRow(1, middle, end, nil)
		return beginsRight && hasOneRow(0, 0, middle, r.fixedBy(op.Condition, middle, end))
	}
	return rel.PropertiesOf(n).Unique(slices.Concat(fixed, r.constantColumns(n)))
}

// constantColumns returns output columns of n that have one value for given outer values. It finds what is fixed below
// n, as the group is in SELECT count(*) FROM u WHERE u.a = outer#1 GROUP BY u.a.
func (r *rewriter) constantColumns(n *rel.Node) []int {
	var sources []syntax.Expr
	switch op := n.Op.(type) {
	case *rel.Filter:
		return append(r.constantColumns(n.Inputs[0]), r.fixedBy(op.Condition, 0, 0)...)
	case *rel.Rank, *rel.Over, *rel.Window, *rel.Unnest:
		return r.constantColumns(n.Inputs[0])
	case *rel.Project:
		sources = op.Exprs
	case *rel.Aggregate:
		sources = refs(n.Inputs[0], op.GroupBy)
	default:
		return nil
	}
	below := r.constantColumns(n.Inputs[0])
	return trueIndexes(mapped(sources, func(e syntax.Expr) bool {
		return r.stable(e) && readsAmong(e, below)
	}))
}

// fixedBy returns the columns that a condition equates with constants, outer values or the columns in [from, to).
func (r *rewriter) fixedBy(condition syntax.Expr, from, to int) (columns []int) {
	for _, e := range rel.Conjuncts(condition) {
		q, ok := r.equationOf(e, func(x, y syntax.Expr) bool { return is[*rel.Ref](x) && readsOnly(y, from, to) })
		// equationOf may have widened the column. That keeps its values apart, except that two numbers may become one DOUBLE.
		if cast, widens := q.x.(*syntax.Cast); widens && cast.Type.Kind != row.Double {
			q.x = cast.X
		}
		if ok {
			columns = append(columns, plainColumns([]syntax.Expr{q.x})...)
		}
	}
	return columns
}

// plainColumns returns the columns of the expressions that are nothing but a column.
func plainColumns(all []syntax.Expr) []int {
	plain, _ := split(all, func(e syntax.Expr) bool { return is[*rel.Ref](e) })
	return columnsOf(plain)
}
