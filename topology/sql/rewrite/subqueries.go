package rewrite

import (
	"math"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// joinSubqueries replaces the subqueries of n by joins: all of them for a dataflow, and else those that become semi and anti joins.
func (r *rewriter) joinSubqueries(n *rel.Node) *rel.Node {
	j, _ := n.Op.(*rel.Join)
	switch op, isFilter := n.Op.(*rel.Filter); {
	case r.err != nil:
	case r.dataflow && j != nil:
		return r.joinWithoutSubqueries(n, j)
	case rel.Subplans(n) == nil:
	case isFilter:
		return r.filterByJoins(n.Inputs[0], rel.Conjuncts(op.Condition))
	case r.dataflow && (len(n.Inputs) == 0 || is[*rel.Limit](n.Op)):
		r.refuse(rel.Subplans(n)[0].Pos, "a subquery in VALUES or LIMIT", "write it in a SELECT")
	case r.dataflow:
		x := &extender{r, n.Inputs[0]}
		plain := rel.MapExpressions(n, x.withoutSubqueries)
		wide, at := widened(n, x.node)
		wide.Op = plain.Op
		return selected(wide, at)
	}
	return n
}

func (r *rewriter) filterByJoins(input *rel.Node, conditions []syntax.Expr) *rel.Node {
	nested, plain := split(conditions, has[*rel.Subplan])
	n := filter(input, plain...)
	var rowByRow []syntax.Expr
	for _, e := range nested {
		joined := r.semiJoin(n, e)
		switch {
		case !r.dataflow && (joined == nil || r.err != nil):
			rowByRow, r.err = append(rowByRow, e), nil
			continue
		case r.err != nil:
			return n
		case joined == nil:
			x := &extender{r, n}
			e = x.withoutSubqueries(e)
			joined = filter(x.node, e)
		}
		n = selected(joined, sequence(0, width(input)))
	}
	return filter(n, rowByRow...)
}

// semiJoin returns the rows of n for which EXISTS, ANY or their negation is true, perhaps with more columns. It returns nil for
// other conditions, and where the batch evaluator does better without a join.
func (r *rewriter) semiJoin(n *rel.Node, e syntax.Expr) *rel.Node {
	if r.err != nil || !r.dataflow && (r.built > maxBuilt || r.volatile(e)) {
		return nil
	}
	e, negated := withoutNot(e)
	if s, ok := e.(*rel.Subplan); ok && s.Kind == syntax.ExistsSubquery {
		return r.existsJoin(n, s, negated)
	}
	q, ok := anyOf(e)
	if negated = negated != q.negated; !ok || q.op != "=" || has[*rel.Subplan](q.x) || negated && !r.dataflow {
		return nil
	}
	n, values := r.operands(n, q)
	if !negated {
		return r.existsJoin(n, q.where(values, same), false)
	}
	// NOT IN is not true either if a comparison is NULL. The second join has few rows, unless several columns are compared.
	return r.existsJoin(r.existsJoin(n, q.where(values, same), true), r.undecided(q, values), true)
}

func (r *rewriter) existsJoin(n *rel.Node, s *rel.Subplan, negated bool) *rel.Node {
	root := forExistence(s.Root)
	if !r.traitsOf(root).correlated {
		if !r.dataflow {
			return nil
		}
		root = r.marker(root)
	}
	c := r.correlate(n, s.Args)
	p := c.pull(root)
	if negated {
		return c.join(rel.Anti, p)
	}
	return c.join(rel.Semi, p)
}

// forExistence removes the operators at the top of n that do not change whether it has a row.
func forExistence(n *rel.Node) *rel.Node {
	switch op := n.Op.(type) {
	case *rel.Project, *rel.Sort, *rel.Over:
		return forExistence(n.Inputs[0])
	case *rel.Rank:
		if op.Offset == 0 && op.Limit > 0 {
			return forExistence(n.Inputs[0])
		}
	}
	return n
}

// marker returns one row with TRUE if n has a row.
func (r *rewriter) marker(n *rel.Node) *rel.Node {
	return distinct(r.computed(n, boolean(n.Pos, true)))
}

func (r *rewriter) joinWithoutSubqueries(n *rel.Node, j *rel.Join) *rel.Node {
	if has[*rel.Subplan](j.Condition) {
		if j.Kind == rel.Inner {
			nested, plain := split(rel.Conjuncts(j.Condition), has[*rel.Subplan])
			n = edited(n, func(n *rel.Node) { n.Op = edited(j, func(j *rel.Join) { j.Condition = rel.And(plain...) }) })
			return r.filterByJoins(r.joinSubqueries(n), nested)
		}
		return r.outerJoinWithoutSubqueries(n, j)
	}
	if j.Lateral == nil {
		return n
	}
	c := r.correlate(n.Inputs[0], j.Lateral)
	if isOneRow(n.Inputs[1]) && j.Keys == nil && j.Bounds == nil && (j.Kind == rel.Inner || j.Kind == rel.Left && j.Condition == nil) {
		joined, at := c.joinOneRow(n.Inputs[1])
		return filter(selected(joined, append(sequence(0, width(n.Inputs[0])), at...)), rel.Conjuncts(j.Condition)...)
	}
	return selected(c.lateral(n, nil))
}

// outerJoinWithoutSubqueries makes each subquery of ON a column of the side that it reads.
func (r *rewriter) outerJoinWithoutSubqueries(n *rel.Node, j *rel.Join) *rel.Node {
	middle := width(n.Inputs[0])
	left, right := &extender{r, n.Inputs[0]}, &extender{r, n.Inputs[1]}
	// The left side's width is not known yet, so the right side's columns count downwards from -1 until it is.
	mirror := func(column int) int { return -1 - column }
	condition := syntax.Rewrite(j.Condition, func(e syntax.Expr) syntax.Expr {
		_, quantified := anyOf(e)
		switch {
		case !quantified && !is[*rel.Subplan](e) && !is[*rel.Ref](e):
			return nil
		case readsOnly(e, 0, middle):
			return left.withoutSubqueries(e)
		case is[*rel.Ref](e) || readsOnly(e, middle, math.MaxInt) && fitsRight(j, e):
			return rel.MapRefs(right.withoutSubqueries(shifted(e, -middle)), mirror)
		}
		r.refuse(e.Position(), "a subquery that reads both sides of an outer join", "move it to WHERE")
		return e
	})
	wide, at := widened(n, left.node, right.node)
	wide.Op.(*rel.Join).Condition = rel.MapRefs(condition, func(column int) int {
		if column < 0 {
			return width(left.node) + mirror(column)
		}
		return column
	})
	return selected(r.joinSubqueries(wide), at)
}

// extender joins the values of subqueries to the rows of node, as further columns.
type extender struct {
	*rewriter
	node *rel.Node
}

func (x *extender) withoutSubqueries(e syntax.Expr) syntax.Expr {
	return syntax.Rewrite(e, func(e syntax.Expr) syntax.Expr {
		if x.err != nil {
			return e
		}
		if q, ok := anyOf(e); ok && !has[*syntax.Variable](q.x) {
			return x.quantified(q)
		}
		s, ok := e.(*rel.Subplan)
		switch {
		case !ok:
			return nil
		case s.Kind == syntax.ExistsSubquery:
			return x.exists(s)
		case s.Kind == syntax.ArraySubquery || width(s.Root) != 1:
			x.refuse(s.Pos, "a subquery that is used as an array or a row", "select one value, such as array_agg(x)")
			return e
		}
		return x.scalar(s)
	})
}

func (x *extender) exists(s *rel.Subplan) syntax.Expr {
	c := x.correlate(x.node, s.Args)
	x.node = c.join(rel.Left, c.pull(x.marker(forExistence(s.Root))))
	return not(isNull(ref(x.node, width(c.outer))))
}

func (x *extender) scalar(s *rel.Subplan) syntax.Expr {
	c := x.correlate(x.node, s.Args)
	if isOneRow(s.Root) {
		joined, at := c.joinOneRow(s.Root)
		x.node = joined
		return ref(joined, at[0])
	}
	if !x.atMostOneRow(s.Root, nil) {
		x.refuse(s.Pos, "a subquery that is used as a value but may return several rows", "select by its key, aggregate, or add LIMIT 1")
	}
	x.node = c.join(rel.Left, c.pull(s.Root))
	return ref(x.node, width(c.outer))
}
