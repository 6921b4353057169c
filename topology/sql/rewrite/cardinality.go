package rewrite

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// atMostOneRow reports whether n has at most one row for given outer values and given values of the fixed columns.
func (r *rewriter) atMostOneRow(n *rel.Node, fixed []int) bool {
	if r.charge(n.Pos, width(n)); r.err != nil {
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
		side := func(i, from, to int, more []int) bool {
			own := slices.DeleteFunc(slices.Concat(fixed, more), func(column int) bool { return column < from || column >= to })
			return r.atMostOneRow(n.Inputs[i], mapped(own, func(column int) int { return column - from }))
		}
		switch {
		case op.Kind == rel.Full || op.Kind == rel.Right:
			return false
		case side(0, 0, middle, nil):
			return op.Kind == rel.Semi || op.Kind == rel.Anti || side(1, middle, end, r.fixedBy(op.Condition, 0, middle))
		}
		return op.Kind == rel.Inner && side(1, middle, end, nil) && side(0, 0, middle, r.fixedBy(op.Condition, middle, end))
	}
	return rel.PropertiesOf(n).Unique(slices.Concat(fixed, r.constantColumns(n)))
}

// constantColumns returns output columns of n that have one value for given outer values.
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
	return marked(mapped(sources, func(e syntax.Expr) bool {
		return r.stable(e) && !some(e, func(c *rel.Ref) bool { return !slices.Contains(below, c.Column) })
	}))
}

// fixedBy returns the columns that a condition equates with constants, outer values or the columns in [from, to).
func (r *rewriter) fixedBy(condition syntax.Expr, from, to int) (columns []int) {
	for _, e := range rel.Conjuncts(condition) {
		q, ok := r.equationOf(e, func(x, y syntax.Expr) bool { return is[*rel.Ref](x) && readsOnly(y, from, to) })
		if cast, widens := q.x.(*syntax.Cast); widens && cast.Type.Kind != row.Double { // as doubles, two numbers may become equal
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
