package rewrite

import (
	"math"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// topN replaces an Over by a Rank if the conditions give its rank an upper bound. It returns the conditions that remain.
func (r *rewriter) topN(n *rel.Node, op *rel.Over, conditions []syntax.Expr) (*rel.Node, []syntax.Expr) {
	if len(op.Calls) != 1 || !rel.IsRanking(strings.ToUpper(op.Calls[0].Name.Text)) {
		return n, conditions
	}
	ranks := interval{1, math.MaxInt64}
	isRank := func(e syntax.Expr) bool { return is[*rel.Ref](e) && readsOnly(e, width(n)-1, width(n)) }
	_, rest := split(conditions, func(e syntax.Expr) bool {
		return ranks.narrow(e, func(x, y syntax.Expr) (int64, bool) {
			t, v, ok := r.constant(y)
			return v.Int(), ok && v.Set && isInteger(t) && isRank(x)
		})
	})
	if ranks.high == math.MaxInt64 {
		return n, conditions
	}
	rank := &rel.Rank{
		Function: strings.ToUpper(op.Calls[0].Name.Text), PartitionBy: op.PartitionBy, OrderBy: op.OrderBy,
		Offset: ranks.low - 1, Limit: max(0, ranks.high-ranks.low+1), Numbered: true,
	}
	return edited(n, func(n *rel.Node) { n.Op = rank }), rest
}

// removeOrder turns each Limit into a Rank, and drops each Sort, since changes have no order.
func (r *rewriter) removeOrder(root *rel.Node) *rel.Node {
	if _, order := r.ordered(root); is[*rel.Limit](root.Op) && order == nil && r.plan.Emit != syntax.EmitNone {
		return withInputs(root, r.withRanks(root.Inputs[0]))
	}
	return r.withRanks(root)
}

func (r *rewriter) withRanks(root *rel.Node) *rel.Node {
	root = r.bottomUp(root, func(n *rel.Node) *rel.Node {
		limit, ok := n.Op.(*rel.Limit)
		if !ok {
			return n
		}
		offset := r.rowCount(limit.Offset, 0)
		count := min(r.rowCount(limit.Count, math.MaxInt64), math.MaxInt64-offset)
		if count == math.MaxInt64 {
			return n.Inputs[0]
		}
		input, order := r.ordered(n.Inputs[0])
		rank := above(input, &rel.Rank{Function: "ROW_NUMBER", OrderBy: order, Offset: offset, Limit: count}, input.Columns)
		rank.Pos = n.Pos
		// The Sort tells a Limit further up about the order.
		return selected(above(rank, &rel.Sort{OrderBy: order}, rank.Columns), sequence(0, width(n)))
	})
	return r.bottomUp(root, func(n *rel.Node) *rel.Node {
		if is[*rel.Sort](n.Op) {
			return n.Inputs[0]
		}
		return n
	})
}

func (r *rewriter) rowCount(e syntax.Expr, otherwise int64) int64 {
	if e == nil {
		return otherwise
	}
	_, v, ok := r.constant(e)
	if !ok || v.Int() < 0 {
		r.refuse(e.Position(), "a LIMIT or OFFSET that is negative or not constant", "write a number")
	} else if v.Set {
		return v.Int()
	}
	return otherwise
}

// ordered returns the order of n's rows, or nil, and n with the columns of that order added at its end.
func (r *rewriter) ordered(n *rel.Node) (*rel.Node, []rel.SortKey) {
	switch op := n.Op.(type) {
	case *rel.Sort:
		return n, op.OrderBy
	case *rel.Project, *rel.Filter, *rel.Unnest, *rel.Limit:
	default:
		return n, nil
	}
	input, order := r.ordered(n.Inputs[0])
	if order == nil {
		return n, nil
	}
	order = slices.Clone(order)
	columns := mapped(order, func(k rel.SortKey) int { return k.Column })
	c, at := carrying(n, input, columns)
	if op, ok := c.Op.(*rel.Unnest); ok {
		if !op.Ordinality {
			op.Ordinality, c.Columns = true, append(c.Columns, row.Column{Name: "ordinality", Type: row.Of(row.BigInt)})
		}
		at, order = append(at, width(c)-1), append(order, rel.SortKey{})
	}
	for i := range order {
		order[i].Column = width(n) + i
	}
	// A selected column must not be stored a second time for the order.
	if op, ok := c.Op.(*rel.Project); ok {
		for i, column := range columns {
			order[i].Column = slices.IndexFunc(op.Exprs, func(e syntax.Expr) bool { return is[*rel.Ref](e) && readsOnly(e, column, column+1) })
		}
	}
	return selected(c, at), order
}

// carrying returns a copy of n over a widened input, which also passes on some columns of that input. at has the positions of n's
// columns, and then those of the carried ones.
func carrying(n, input *rel.Node, columns []int) (c *rel.Node, at []int) {
	c, at = widened(n, input)
	if op, ok := c.Op.(*rel.Project); ok {
		op.Exprs, c.Columns = append(op.Exprs, refs(input, columns)...), append(c.Columns, picked(input.Columns, columns)...)
		return c, sequence(0, width(c))
	}
	return c, append(at, columns...)
}
