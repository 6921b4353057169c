package rewrite

import (
	"math"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// A dataflow cannot run a subquery for each row, because the subquery's result changes later. So every subquery becomes
// a join, whose conditions are those that read outer values (decorrelate.go). There are three rules.
//
// 1. A condition of a Filter that is EXISTS or IN becomes a semi join, and NOT EXISTS an anti join. x IN (SELECT y …)
// is treated as EXISTS (SELECT … WHERE x = y).
//
//	Filter EXISTS subquery(s.a)          Join semi where u.a = s.a
//	  Subquery                             Scan s
//	    Filter u.a = outer#1         →     Scan u
//	      Scan u
//	  Scan s
//
// 2. NOT IN becomes two anti joins. The first drops the rows with an equal value. The second drops those for which a
// comparison is NULL: 1 NOT IN (2, NULL) is not true, and NULL NOT IN (…) is true only if the subquery has no row.
//
//	Filter s.b NOT IN subquery()         Join anti where is_null OR s.b IS NULL
//	  Subquery                             Join anti where s.b = u.b
//	    Scan u: b                            Scan s
//	  Scan s                         →       Scan u: b
//	                                       Aggregate by is_null
//	                                         Project u.b IS NULL AS is_null
//	                                           Scan u: b
//
// 3. Any other subquery, such as one below an OR or in a SELECT list, becomes a column through a left join
// (valueJoiner). A row without a match gets NULL, which is the value of a subquery without rows. quantified.go reduces
// ANY and ALL to such values.
//
//	Project subquery(s.a)                Project t.c
//	  Subquery                             Join left where t.a = s.a
//	    Project t.c                  →       Scan s
//	      Filter t.a = outer#1               Scan t
//	        Scan t
//	  Scan s
//
// A lateral join is the same problem: the correlated conditions of its right input become conditions of the join.
//
// The batch evaluator gets only rule 1, and runs the other subqueries itself. It also keeps an uncorrelated EXISTS,
// which it evaluates once, a volatile condition, and whatever cannot be decorrelated. For NOT IN it has a hash table.
//
// A dataflow refuses:
//   - a subquery as a value that may have several rows (cardinality.go), since the join would repeat the row instead of
//     failing;
//   - ARRAY(SELECT …), since changes have no order, and a value of several columns;
//   - a subquery in VALUES or LIMIT, which read no row to join it to;
//   - in the ON of an outer join, a subquery that reads both sides, since it can be a column of neither.

// joinSubqueries replaces the subqueries of n by joins: all of them for a dataflow, and else those that become semi and anti joins.
// The inputs of n and the plans of its subqueries have been converted before.
func (r *rewriter) joinSubqueries(n *rel.Node) *rel.Node {
	j, isJoin := n.Op.(*rel.Join)
	op, isFilter := n.Op.(*rel.Filter)
	readsNoRow := len(n.Inputs) == 0 || is[*rel.Limit](n.Op)
	switch {
	case r.err != nil:
	case r.dataflow && isJoin: // even without a subquery, since it may be lateral
		return r.joinWithoutSubqueries(n, j)
	case rel.Subplans(n) == nil:
	case isFilter:
		return r.filterByJoins(n.Inputs[0], rel.Conjuncts(op.Condition))
	case r.dataflow && readsNoRow:
		r.refuse(rel.Subplans(n)[0].Pos, "a subquery in VALUES or LIMIT", "write it in a SELECT")
	case r.dataflow:
		x := &valueJoiner{r, n.Inputs[0]}
		plain := rel.MapExpressions(n, x.withoutSubqueries)
		wide, at := widened(n, x.node)
		wide.Op = plain.Op // the only input has grown at its end, so no reference has moved
		return selected(wide, at)
	}
	return n
}

// filterByJoins returns the rows of input that satisfy the conditions. Those without a subquery come first, so fewer
// rows are joined.
func (r *rewriter) filterByJoins(input *rel.Node, conditions []syntax.Expr) *rel.Node {
	nested, plain := split(conditions, has[*rel.Subplan])
	n := filter(input, plain...)
	var rowByRow []syntax.Expr
	for _, e := range nested {
		joined := r.semiJoin(n, e)
		noJoin := joined == nil || r.err != nil
		switch {
		case !r.dataflow && noJoin:
			rowByRow = append(rowByRow, e)
			r.err = nil // the evaluator can run what decorrelation has refused
			continue
		case r.err != nil:
			return n
		case joined == nil:
			x := &valueJoiner{r, n}
			e = x.withoutSubqueries(e)
			joined = filter(x.node, e)
		}
		n = selected(joined, sequence(0, width(input))) // without the columns that were added for this condition
	}
	return filter(n, rowByRow...)
}

// semiJoin returns the rows of n for which EXISTS, ANY or their negation is true, perhaps with more columns. It returns nil for
// other conditions, and where the batch evaluator does better without a join.
func (r *rewriter) semiJoin(n *rel.Node, e syntax.Expr) *rel.Node {
	if r.err != nil {
		return nil
	}
	if staysRowByRow := !r.dataflow && (r.built > maxBuilt || r.volatile(e)); staysRowByRow {
		return nil
	}
	e, negated := withoutNot(e)
	if s, ok := e.(*rel.Subplan); ok && s.Kind == syntax.ExistsSubquery {
		return r.existsJoin(n, s, negated)
	}
	q, ok := anyOf(e)
	negated = negated != q.negated // x <> ALL (…) is NOT IN, and a NOT before it makes it IN
	isPlainIn := ok && q.op == "=" && !has[*rel.Subplan](q.x)
	evaluatorHashes := negated && !r.dataflow
	if !isPlainIn || evaluatorHashes {
		return nil
	}
	n, values := r.operands(n, q)
	if !negated {
		return r.existsJoin(n, q.where(values, isSatisfied), false)
	}
	unequal := r.existsJoin(n, q.where(values, isSatisfied), true)
	// NOT IN is not true either if a comparison is NULL. The second join has few rows, unless several columns are compared.
	return r.existsJoin(unequal, r.nullComparisons(q, values), true)
}

// existsJoin returns the rows of n for which s has a row, or with negated has none. It is nil if the batch evaluator
// needs no join.
func (r *rewriter) existsJoin(n *rel.Node, s *rel.Subplan, negated bool) *rel.Node {
	root := forExistence(s.Root)
	if !r.traitsOf(root).correlated {
		if !r.dataflow {
			return nil
		}
		root = r.existenceMarker(root) // the join has no key, so each row of n would meet each row of root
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
		if keepsFirstRow := op.Offset == 0 && op.Limit > 0; keepsFirstRow {
			return forExistence(n.Inputs[0])
		}
	}
	return n
}

// existenceMarker returns one row with TRUE if n has a row.
func (r *rewriter) existenceMarker(n *rel.Node) *rel.Node {
	return distinct(r.computed(n, boolean(n.Pos, true)))
}

// joinWithoutSubqueries returns a dataflow's join n without subqueries in its condition, and without Lateral.
func (r *rewriter) joinWithoutSubqueries(n *rel.Node, j *rel.Join) *rel.Node {
	if has[*rel.Subplan](j.Condition) {
		if j.Kind == rel.Inner { // its ON can be a Filter above it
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
	// A right input with exactly one row only adds columns, and needs no domain. But a left join must pad that row if its
	// ON is false.
	onlyCondition := j.Keys == nil && j.Bounds == nil
	neverPads := j.Kind == rel.Inner || j.Kind == rel.Left && j.Condition == nil
	if isOneRow(n.Inputs[1]) && onlyCondition && neverPads {
		joined, at := c.joinOneRow(n.Inputs[1])
		return filter(selected(joined, append(sequence(0, width(n.Inputs[0])), at...)), rel.Conjuncts(j.Condition)...)
	}
	return selected(c.lateral(n, nil))
}

// outerJoinWithoutSubqueries makes each subquery of ON a column of the side that it reads.
func (r *rewriter) outerJoinWithoutSubqueries(n *rel.Node, j *rel.Join) *rel.Node {
	middle := width(n.Inputs[0])
	left := &valueJoiner{r, n.Inputs[0]}
	right := &valueJoiner{r, n.Inputs[1]}
	// The left side's width is not known yet, so the right side's columns count downwards from -1 until it is.
	mirror := func(column int) int { return -1 - column }
	condition := syntax.Rewrite(j.Condition, func(e syntax.Expr) syntax.Expr {
		_, quantified := anyOf(e)
		belongsToOneSide := quantified || is[*rel.Subplan](e) || is[*rel.Ref](e)
		switch {
		case !belongsToOneSide:
			return nil // its operands may belong to different sides
		case readsOnly(e, 0, middle):
			return left.withoutSubqueries(e)
		case is[*rel.Ref](e): // a right column is only renumbered, which every kind of join allows
			return rel.MapRefs(shifted(e, -middle), mirror)
		case readsOnly(e, middle, math.MaxInt) && canMoveRight(j, e):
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
	return selected(r.joinSubqueries(wide), at) // it may still be lateral
}

// valueJoiner joins the values of subqueries to the rows of node, as further columns.
type valueJoiner struct {
	*rewriter
	node *rel.Node
}

// withoutSubqueries returns e over the columns of x.node, to which it joins the subqueries of e.
func (x *valueJoiner) withoutSubqueries(e syntax.Expr) syntax.Expr {
	return syntax.Rewrite(e, func(e syntax.Expr) syntax.Expr {
		if x.err != nil {
			return e
		}
		// A lambda's variable is no column, so no join can compare it. That subquery is refused below, as an array.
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

// exists returns the value of EXISTS. The marker gives each row at most one match, and is NULL if it has none.
func (x *valueJoiner) exists(s *rel.Subplan) syntax.Expr {
	c := x.correlate(x.node, s.Args)
	x.node = c.join(rel.Left, c.pull(x.existenceMarker(forExistence(s.Root))))
	return not(isNull(ref(x.node, width(c.outer))))
}

// scalar returns the value of a subquery with one column.
func (x *valueJoiner) scalar(s *rel.Subplan) syntax.Expr {
	c := x.correlate(x.node, s.Args)
	if isOneRow(s.Root) { // without a match its value need not be NULL, as with COUNT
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
