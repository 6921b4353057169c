package rewrite

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// overDomain returns the correlation whose outer rows are the distinct outer values.
func (c *correlation) overDomain(at syntax.Pos) *correlation {
	if !c.dataflow { // running the subquery for each row is simpler, and evaluates no more than PostgreSQL does
		c.refuse(at, "this subquery", "write a join")
	}
	if c.domain == nil {
		c.domain = distinct(c.outer, c.args)
	}
	return &correlation{c.rewriter, c.domain, sequence(0, len(c.args)), c.domain}
}

// fromDomain returns the subquery with these columns of n, where args are the columns of n that hold the outer values. They follow
// the subquery's columns.
func fromDomain(n *rel.Node, columns, args []int) pulled {
	p := pulled{node: selected(n, slices.Concat(columns, args))}
	for i, column := range args {
		value := &rel.Outer{Pos: n.Pos, Arg: i, Type: n.Columns[column].Type}
		p.conditions = append(p.conditions, equation{ref(p.node, len(columns)+i), value, true}.expr())
	}
	return p
}

// withValues returns the first count columns of p, followed by the outer values, whose positions are args.
func (c *correlation) withValues(p pulled, count int) (_ pulled, args []int) {
	d := c.overDomain(p.node.Pos)
	args = sequence(count, count+len(d.args))
	if held, rest := c.heldValues(p); !slices.Contains(held, -1) {
		rest = mapped(rest, func(e syntax.Expr) syntax.Expr { return withArgs(e, held) })
		return fromDomain(filter(p.node, rest...), sequence(0, count), held), args
	}
	n := d.outer
	if !isUnit(p.node) || p.conditions != nil {
		n = d.join(rel.Inner, p)
	}
	return fromDomain(n, sequence(len(d.args), len(d.args)+count), d.args), args
}

// heldValues returns for each outer value the column of p that fromDomain has equated with it, or -1, and p's other conditions.
func (c *correlation) heldValues(p pulled) (held []int, rest []syntax.Expr) {
	held = slices.Repeat([]int{-1}, len(c.args))
	_, rest = split(p.conditions, func(e syntax.Expr) bool {
		q, ok := c.equationOf(e, func(x, y syntax.Expr) bool { return is[*rel.Ref](x) && is[*rel.Outer](y) })
		column, isColumn := q.x.(*rel.Ref)
		value, isValue := q.y.(*rel.Outer)
		if ok = ok && q.nullEqual && isColumn && isValue && held[value.Arg] < 0; ok {
			held[value.Arg] = column.Column
		}
		return ok
	})
	return held, rest
}

// isUnit reports whether n is the one row without columns that a SELECT without FROM reads.
func isUnit(n *rel.Node) bool {
	v, ok := n.Op.(*rel.Values)
	return ok && width(n) == 0 && len(v.Rows)+len(v.Exprs) == 1
}
