package rewrite

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// The domain of a subquery is the distinct combinations of outer values that the enclosing query has. Joining it in
// gives the subquery those values as ordinary columns, so any operator can read them or group by them. One kind of
// condition then remains to be pulled up (decorrelate.go): each such column equals its outer value. For SELECT (SELECT
// sum(s.c) FROM s WHERE s.b < t.b) FROM t:
//
//	Project subquery(t.b)                Project sum
//	  Subquery                             Join left where d IS NOT DISTINCT FROM t.b
//	    Aggregate SUM(s.c)                   Scan t
//	      Filter s.b < outer#1       →       Aggregate SUM(s.c) by d
//	        Scan s                             Join inner where s.b < d
//	  Scan t                                     Aggregate by t.b AS d               the domain
//	                                               Scan t
//	                                             Scan s
//
// Special cases:
//   - The equations are IS NOT DISTINCT FROM, because a subquery can have rows for an outer value that is NULL.
//   - If a lower operator has joined the domain already, its columns are used again. A second join would only add state.
//   - A SELECT without FROM needs no join: its rows are those of the domain.
//   - The batch evaluator gets no domain; see overDomain.

// overDomain returns the correlation whose outer rows are the distinct outer values.
func (c *correlation) overDomain(at syntax.Pos) *correlation {
	if !c.dataflow { // running the subquery for each row is simpler, and evaluates no more than PostgreSQL does
		c.refuse(at, "this subquery", "write a join")
	}
	if c.domain == nil {
		c.domain = distinct(c.outer, c.args)
	}
	return &correlation{rewriter: c.rewriter, outer: c.domain, args: sequence(0, len(c.args)), domain: c.domain}
}

// fromDomain returns the subquery with these columns of n, where args are the columns of n that hold the outer values. They follow
// the subquery's columns.
func fromDomain(n *rel.Node, columns, args []int) pulled {
	p := pulled{node: selected(n, slices.Concat(columns, args))}
	for i, column := range args {
		value := &rel.Outer{Pos: n.Pos, Arg: i, Type: n.Columns[column].Type}
		p.conditions = append(p.conditions, equation{x: ref(p.node, len(columns)+i), y: value, nullEqual: true}.expr())
	}
	return p
}

// withOuterValues returns the first count columns of p, followed by the outer values, whose positions are args.
func (c *correlation) withOuterValues(p pulled, count int) (_ pulled, args []int) {
	d := c.overDomain(p.node.Pos)
	args = sequence(count, count+len(d.args))
	held, rest := c.outerValueColumns(p)
	if hasAllValues := !slices.Contains(held, -1); hasAllValues {
		rest = mapped(rest, func(e syntax.Expr) syntax.Expr { return withArgs(e, held) })
		return fromDomain(filter(p.node, rest...), sequence(0, count), held), args
	}
	n := d.outer
	if isDomainItself := isUnit(p.node) && p.conditions == nil; !isDomainItself {
		n = d.join(rel.Inner, p)
	}
	return fromDomain(n, sequence(len(d.args), len(d.args)+count), d.args), args
}

// outerValueColumns returns for each outer value the column of p that fromDomain has equated with it, or -1, and p's
// other conditions.
func (c *correlation) outerValueColumns(p pulled) (held []int, rest []syntax.Expr) {
	held = slices.Repeat([]int{-1}, len(c.args))
	_, rest = split(p.conditions, func(e syntax.Expr) bool {
		q, ok := c.equationOf(e, func(x, y syntax.Expr) bool { return is[*rel.Ref](x) && is[*rel.Outer](y) })
		column, isColumn := q.x.(*rel.Ref)
		value, isValue := q.y.(*rel.Outer)
		holdsValue := ok && q.nullEqual && isColumn && isValue // not if equationOf has added a cast
		if !holdsValue || held[value.Arg] >= 0 {               // a second equation for a value stays a condition
			return false
		}
		held[value.Arg] = column.Column
		return true
	})
	return held, rest
}

// isUnit reports whether n is the one row without columns that a SELECT without FROM reads.
func isUnit(n *rel.Node) bool {
	v, ok := n.Op.(*rel.Values)
	return ok && width(n) == 0 && len(v.Rows)+len(v.Exprs) == 1
}
