package rewrite

import (
	"math"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// A Rank keeps the best rows of each partition, and so needs less state and work than numbering or sorting all rows.
// Two rules make one.
//
// topN, which filter pushdown calls, takes the conditions that compare a rank with constants:
//
//	Filter n <= 3 AND b > 0                                      Filter b > 0
//	  Over ROW_NUMBER() AS n partition by a order by at      →     Rank ROW_NUMBER 1 to 3 partition by a order by at
//	    Scan s                                                       Scan s
//
// It needs an upper bound, and the rank must be the Over's only call, since other calls need the dropped rows.
//
// removeOrder is for a dataflow, whose changes have no order. A Limit becomes a Rank by the order of the Sort below it,
// and then all Sorts are dropped. If a Project between the two has dropped a column of the order, it is made to pass
// that on (exposeOrder):
//
//	Limit 3 offset 1                     Project a
//	  Project a                      →     Rank ROW_NUMBER 2 to 4 order by b DESC
//	    Sort b DESC                          Project a, b
//	      Scan s                               Scan s
//
// Special cases:
//   - In a query with EMIT, a Limit at the root without an order stays. It means "stop after so many changes".
//   - Any other Limit without an order becomes a Rank without one, which keeps any rows.
//   - An Unnest between the Limit and the Sort adds its ordinality to the order, so that the elements of one row keep
//     theirs.
//   - A Rank has fixed numbers, so LIMIT and OFFSET must be constants. NULL means none, and a Limit without either is
//     dropped.

// topN replaces an Over by a Rank if the conditions give its rank an upper bound. It returns the conditions that remain.
func (r *rewriter) topN(n *rel.Node, op *rel.Over, conditions []syntax.Expr) (*rel.Node, []syntax.Expr) {
	onlyRanks := len(op.Calls) == 1 && rel.IsRanking(strings.ToUpper(op.Calls[0].Name.Text))
	if !onlyRanks {
		return n, conditions
	}
	ranks := interval{1, math.MaxInt64}
	isRank := func(e syntax.Expr) bool { return is[*rel.Ref](e) && readsOnly(e, width(n)-1, width(n)) }
	_, rest := split(conditions, func(e syntax.Expr) bool {
		return ranks.narrow(e, func(x, y syntax.Expr) (int64, bool) {
			t, v, ok := r.constant(y)
			isNumber := ok && v.Set && isInteger(t)
			return v.Int(), isNumber && isRank(x)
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
	_, order := r.exposeOrder(root)
	endsQuery := is[*rel.Limit](root.Op) && order == nil && r.plan.Emit != syntax.EmitNone
	if endsQuery {
		return withInputs(root, r.withRanks(root.Inputs[0]))
	}
	return r.withRanks(root)
}

// withRanks takes two passes, since each Limit must find its Sort before any is dropped.
func (r *rewriter) withRanks(root *rel.Node) *rel.Node {
	root = r.bottomUp(root, func(n *rel.Node) *rel.Node {
		limit, ok := n.Op.(*rel.Limit)
		if !ok {
			return n
		}
		offset := r.rowCount(limit.Offset, 0)
		count := min(r.rowCount(limit.Count, math.MaxInt64), math.MaxInt64-offset) // so that their sum does not overflow
		if count == math.MaxInt64 {
			return n.Inputs[0]
		}
		input, order := r.exposeOrder(n.Inputs[0])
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

// rowCount returns the value of a LIMIT or OFFSET, or otherwise if it is absent or NULL.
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

// exposeOrder returns the order of n's rows, or nil, and n with the columns of that order added at its end.
func (r *rewriter) exposeOrder(n *rel.Node) (*rel.Node, []rel.SortKey) {
	switch op := n.Op.(type) {
	case *rel.Sort:
		return n, op.OrderBy
	case *rel.Project, *rel.Filter, *rel.Unnest, *rel.Limit: // these keep the order of their input
	default:
		return n, nil
	}
	input, order := r.exposeOrder(n.Inputs[0])
	if order == nil {
		return n, nil
	}
	order = slices.Clone(order)
	columns := mapped(order, func(k rel.SortKey) int { return k.Column })
	c, at := passThrough(n, input, columns)
	if op, ok := c.Op.(*rel.Unnest); ok {
		if !op.Ordinality {
			op.Ordinality = true
			c.Columns = append(c.Columns, row.Column{Name: "ordinality", Type: row.Of(row.BigInt)})
		}
		at = append(at, width(c)-1)
		order = append(order, rel.SortKey{}) // ascending; its column is set below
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

// passThrough returns a copy of n over a widened input, which also passes on some columns of that input. at has the
// positions of n's columns, and then those of the carried ones.
func passThrough(n, input *rel.Node, columns []int) (c *rel.Node, at []int) {
	c, at = widened(n, input)
	if op, ok := c.Op.(*rel.Project); ok {
		op.Exprs = append(op.Exprs, refs(input, columns)...)
		c.Columns = append(c.Columns, picked(input.Columns, columns)...)
		return c, sequence(0, width(c))
	}
	return c, append(at, columns...)
}
