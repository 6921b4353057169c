package rewrite

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Decorrelation removes the outer values from a subquery's plan, so that it can be computed once and joined. pull works
// from the leaves up. For each node it returns a plan without outer values, and the conditions that still read them. At
// the top, those become the conditions of the join with the enclosing query's rows. Below, "pulled:" lists them.
//
// A Filter gives up its correlated conditions. An operator that treats each row on its own passes on the columns that
// they read:
//
//	Project u.c                                 Project u.c, u.a
//	  Filter u.a = outer#1 AND u.b > 0      →     Filter u.b > 0
//	    Scan u                                      Scan u                          pulled: u.a = outer#1
//
// An Aggregate, Rank, Over or session window must see the rows for each outer value apart. If the conditions are
// equations, their columns are added to its groups or partitions:
//
//	Rank 1 to 2 order by u.b                    Rank 1 to 2 partition by u.a order by u.b
//	  Filter u.a = outer#1                  →     Scan u
//	    Scan u                                                                      pulled: u.a = outer#1
//
// An inner join collects the conditions of both inputs, and the correlated ones of its ON:
//
//	Join inner where t.c > outer#2              Join inner
//	  Filter u.a = outer#1                  →     Scan u
//	    Scan u                                    Scan t                            pulled: u.a = outer#1, t.c > outer#2
//	  Scan t
//
// Everything else needs the outer values as columns, and gets them by a join with the domain (domain.go):
//   - an operator whose own expressions read them, such as Project u.c + outer#1;
//   - groups above a condition such as u.b < outer#1, since a row then belongs to the groups of many outer values;
//   - a full join, and a left, right, semi or anti join in which they decide whether a row has a match;
//   - a Union, since one list of conditions must fit all its inputs.
//
// Special cases:
//   - An Aggregate without GROUP BY has a row even if its input has none, but the grouped one has no group then. So
//     joinOneRow uses a left join, and supplies the aggregate of no rows. (SELECT count(*) FROM u WHERE u.a = s.a)
//     becomes:
//
//	Project COALESCE(count, 0)
//	  Join left where u.a = s.a
//	    Scan s
//	    Aggregate COUNT(*) by u.a
//	      Scan u
//
//   - A correlated condition that is volatile is refused, since it must not move. So is a correlated Recursive.
//   - For the batch evaluator, groups, partitions, LIMIT and all that needs the domain are refused too. The caller then
//     keeps the subquery.

// pulled is a subquery whose correlation has been pulled up: for given outer values, its rows are those of node that satisfy the
// conditions. The subquery's columns come first, then those that the conditions need.
type pulled struct {
	node       *rel.Node
	conditions []syntax.Expr
}

// correlation connects a subquery to the rows of its enclosing query. Conditions are pulled up to a join with those rows. Where that
// is not possible, the subquery is computed for the domain: the distinct outer values (Neumann and Kemper, "Unnesting Arbitrary
// Queries").
type correlation struct {
	*rewriter
	outer  *rel.Node
	args   []int     // for each rel.Outer, its column in outer
	domain *rel.Node // nil until overDomain needs it
}

// correlate prepares the join of outer with a subquery that has these arguments. An argument that is computed becomes a
// column.
func (r *rewriter) correlate(outer *rel.Node, args []syntax.Expr) *correlation {
	c := &correlation{rewriter: r}
	c.outer, c.args = r.computed(outer, r.withSpellings(args)...)
	return c
}

// overJoin returns an expression of the subquery for a row that has the outer columns first, and the subquery's from
// the position first.
func (c *correlation) overJoin(e syntax.Expr, first int) syntax.Expr {
	return withArgs(shifted(e, first), c.args)
}

// withArgs replaces each outer value by its column in args.
func withArgs(e syntax.Expr, args []int) syntax.Expr {
	return replace(e, func(o *rel.Outer) syntax.Expr { return &rel.Ref{Pos: o.Pos, Column: args[o.Arg], Type: o.Type} })
}

// join joins the outer rows with the subquery's, under more conditions over both.
func (c *correlation) join(kind rel.JoinKind, p pulled, more ...syntax.Expr) *rel.Node {
	c.chargeNode(p.node.Pos, width(c.outer)+width(p.node))
	conditions := mapped(p.conditions, func(e syntax.Expr) syntax.Expr { return c.overJoin(e, width(c.outer)) })
	return join(kind, c.outer, p.node, append(conditions, more...)...)
}

// chargeNode counts a node of this size against maxBuilt.
func (r *rewriter) chargeNode(at syntax.Pos, parts int) {
	const perNode = 20
	r.built += perNode + parts
	if r.built > maxBuilt && r.err == nil {
		r.err = syntax.Codef("54001", at, "this query's subqueries need too many joins; split it into several views")
	}
}

// pull decorrelates n, a part of the subquery. After an error its result is a placeholder.
func (c *correlation) pull(n *rel.Node) pulled {
	if !c.traitsOf(n).correlated {
		return pulled{node: n}
	}
	c.chargeNode(n.Pos, width(n)+size(rel.And(rel.Expressions(n)...)))
	if c.err != nil {
		return pulled{node: n}
	}
	switch op := n.Op.(type) {
	case *rel.Filter:
		p := c.pull(n.Inputs[0])
		correlated, local := split(rel.Conjuncts(op.Condition), has[*rel.Outer])
		if !slices.ContainsFunc(correlated, c.volatile) {
			return pulled{filter(p.node, local...), slices.Concat(p.conditions, correlated)}
		}
	case *rel.Project, *rel.Unnest, *rel.Sort:
		return c.pullThrough(n)
	case *rel.Aggregate, *rel.Rank, *rel.Over, *rel.Window:
		if c.dataflow {
			return c.pullPartitioned(n)
		}
	case *rel.Join:
		if op.Lateral == nil {
			return c.pullJoin(n, op)
		}
	case *rel.Union:
		return c.pullUnion(n, n.Inputs)
	case *rel.Values:
		if len(op.Rows) == 0 { // each row is a SELECT without FROM
			unit := &rel.Node{Op: &rel.Values{Rows: []row.Row{{}}}, Pos: n.Pos}
			return c.pullUnion(n, mapped(op.Exprs, func(list []syntax.Expr) *rel.Node { return above(unit, &rel.Project{Exprs: list}, n.Columns) }))
		}
	}
	c.refuse(n.Pos, "this use of the enclosing query's columns", "compare them in the subquery's WHERE, or write a join")
	return pulled{node: n}
}

// pullInput pulls the input of n. If n's own expressions read outer values, it adds those as the columns args.
func (c *correlation) pullInput(n *rel.Node) (p pulled, args []int) {
	p = c.pull(n.Inputs[0])
	if readsOuter(n) {
		return c.withOuterValues(p, width(n.Inputs[0]))
	}
	return p, nil
}

func nodeWithArgs(n *rel.Node, args []int) *rel.Node {
	return rel.MapExpressions(n, func(e syntax.Expr) syntax.Expr { return withArgs(e, args) })
}

// columnsOf returns the distinct columns that the conditions read.
func columnsOf(conditions []syntax.Expr) (columns []int) {
	rel.MapRefs(rel.And(conditions...), func(column int) int {
		columns = append(columns, column)
		return column
	})
	slices.Sort(columns)
	return slices.Compact(columns)
}

// selectPulled returns the columns at of n as a pulled subquery. The last entries of at must be the new places of
// columnsOf(conditions), in that order. The conditions are renumbered to read those.
func selectPulled(n *rel.Node, at []int, conditions []syntax.Expr) pulled {
	read := columnsOf(conditions)
	move := func(column int) int { return len(at) - len(read) + slices.Index(read, column) }
	return pulled{selected(n, at), mapped(conditions, func(e syntax.Expr) syntax.Expr { return rel.MapRefs(e, move) })}
}

// pullThrough is for an operator that treats each row on its own.
func (c *correlation) pullThrough(n *rel.Node) pulled {
	p, args := c.pullInput(n)
	wide, at := passThrough(n, p.node, columnsOf(p.conditions))
	return selectPulled(nodeWithArgs(wide, args), at, p.conditions)
}

// withEquations makes each condition that reads the subquery an equation between one of its columns and outer values.
// The rows for given outer values then agree in the columns that the conditions read. count is the number of the
// subquery's own columns.
func (c *correlation) withEquations(p pulled, count int) pulled {
	// A condition on outer values only, such as outer#1 > 0, holds for all rows of a group or for none.
	inner, conditions := split(p.conditions, has[*rel.Ref])
	var equations []equation
	for _, e := range inner {
		q, ok := c.equationOf(e, func(x, y syntax.Expr) bool { return !has[*rel.Outer](x) && !has[*rel.Ref](y) })
		if !ok {
			p, _ = c.withOuterValues(p, count) // which leaves only equations
			return p
		}
		equations = append(equations, q)
	}
	n, at := c.computed(p.node, mapped(equations, func(q equation) syntax.Expr { return q.x })...)
	for i, q := range equations {
		q.x = ref(n, at[i])
		conditions = append(conditions, q.expr())
	}
	return pulled{n, conditions}
}

// pullPartitioned is for an operator whose result depends on several rows, and for a subquery that isOneRow.
func (c *correlation) pullPartitioned(n *rel.Node) pulled {
	if w, ok := n.Op.(*rel.Window); ok && !w.Session {
		return c.pullThrough(n) // a row's time alone decides its windows
	}
	if isOneRow(n) { // each outer value needs its row, even if no input row has that value
		d := c.overDomain(n.Pos)
		joined, at := d.joinOneRow(n)
		return fromDomain(joined, at, d.args)
	}
	return c.partitionByCorrelation(n)
}

// partitionByCorrelation adds the columns of the correlation to the groups or partitions of n.
func (c *correlation) partitionByCorrelation(n *rel.Node) pulled {
	p, args := c.pullInput(n)
	if args == nil { // otherwise the domain has left only equations
		p = c.withEquations(p, width(n.Inputs[0]))
	}
	keys := columnsOf(p.conditions)
	wide, at := passThrough(n, p.node, keys)
	switch op := wide.Op.(type) {
	case *rel.Rank:
		op.PartitionBy = append(op.PartitionBy, keys...)
	case *rel.Over:
		op.PartitionBy = append(op.PartitionBy, keys...)
	case *rel.Window:
		op.PartitionBy = append(op.PartitionBy, keys...)
	case *rel.Aggregate:
		// ksqlDB's aggregate skips a row with NULL in any group column. That must not apply to the added keys, so a Filter
		// does it.
		if op.KSQL && len(keys) > 0 {
			present := mapped(refs(p.node, op.GroupBy), func(e syntax.Expr) syntax.Expr { return not(isNull(e)) })
			op.KSQL = false
			wide.Inputs[0] = filter(p.node, present...)
		}
		op.GroupBy = slices.Concat(keys, op.GroupBy)
		wide.Columns = slices.Concat(picked(p.node.Columns, keys), wide.Columns)
		at = slices.Concat(sequence(len(keys), width(wide)), sequence(0, len(keys))) // the keys are first now, and must come last
	}
	return selectPulled(nodeWithArgs(wide, args), at, p.conditions)
}

// isOneRow reports whether n is an aggregate without groups or a SELECT without FROM, below any projections.
func isOneRow(n *rel.Node) bool {
	for is[*rel.Project](n.Op) {
		n = n.Inputs[0]
	}
	op, ok := n.Op.(*rel.Aggregate)
	alwaysHasRow := ok && len(op.GroupBy) == 0 && !op.KSQL // ksqlDB's aggregate has none for an empty input
	return alwaysHasRow || isUnit(n)
}

// joinOneRow adds the columns of a subquery that isOneRow to the outer rows, and returns their positions.
func (c *correlation) joinOneRow(n *rel.Node) (_ *rel.Node, at []int) {
	switch op := n.Op.(type) {
	case *rel.Project: // it is computed above the join, so that count(*) + 1 is 1 for a row without a match
		joined, at := c.joinOneRow(n.Inputs[0])
		return c.computed(joined, mapped(op.Exprs, func(e syntax.Expr) syntax.Expr {
			return withArgs(rel.MapRefs(e, func(column int) int { return at[column] }), c.args)
		})...)
	case *rel.Aggregate:
		joined := c.join(rel.Left, c.partitionByCorrelation(n))
		results := refs(joined, sequence(width(c.outer), width(c.outer)+width(n)))
		for i, aggregate := range op.Calls {
			// An outer row without a group gets the aggregate of no rows, which for COUNT is not NULL.
			if empty := c.ofNoRows(aggregate); empty.Set {
				results[i] = call(n.Pos, "COALESCE", results[i], &syntax.Literal{Pos: n.Pos, Type: n.Columns[i].Type, Value: empty})
			}
		}
		return c.computed(joined, results...)
	}
	return c.outer, nil // the row of a SELECT without FROM has no columns
}

// ofNoRows returns the result of an aggregate for an empty input.
func (c *correlation) ofNoRows(aggregate *syntax.Call) row.Value {
	compiler := c.compiler
	compiler.Values = make(row.Row, len(compiler.Parameters)) // NULLs: the call must compile, but gets no row
	a, err := compiler.Aggregate(withArgs(aggregate, c.args).(*syntax.Call))
	if err != nil {
		c.err = cmp.Or(c.err, err)
		return row.Value{}
	}
	return a.NewCollector().Result()
}

// pullJoin is for a join within the subquery that is not lateral.
func (c *correlation) pullJoin(n *rel.Node, op *rel.Join) pulled {
	// Conditions that decide whether a row has a match cannot move above the join, which has padded or dropped the row by
	// then.
	matchesAreCorrelated := func(partners *rel.Node) bool { return readsOuter(n) || c.traitsOf(partners).correlated }
	if op.Kind == rel.Full || op.Kind == rel.Right && matchesAreCorrelated(n.Inputs[0]) {
		return c.joinByValues(n)
	}
	left := c.pull(n.Inputs[0])
	testsLeftRows := op.Kind != rel.Inner && op.Kind != rel.Right
	if testsLeftRows && matchesAreCorrelated(n.Inputs[1]) {
		// Whether a left row has a match depends on the outer values, so it must carry them.
		left, args := c.withOuterValues(left, width(n.Inputs[0]))
		joined, at := (&correlation{c.rewriter, left.node, args, c.domain}).lateral(n, args)
		return fromDomain(joined, at, args)
	}
	right := c.pull(n.Inputs[1])
	wide, at := widened(n, left.node, right.node)
	j := wide.Op.(*rel.Join)
	correlated, local := split(rel.Conjuncts(j.Condition), has[*rel.Outer])
	j.Condition = rel.And(local...)
	conditions := slices.Concat(left.conditions, rel.Conjuncts(shifted(rel.And(right.conditions...), width(left.node))), correlated)
	return selectPulled(wide, append(at, columnsOf(conditions)...), conditions)
}

// joinByValues is for a join that may pad its left side. Both sides carry the outer values, and match only if those are equal.
func (c *correlation) joinByValues(n *rel.Node) pulled {
	left, leftArgs := c.withOuterValues(c.pull(n.Inputs[0]), width(n.Inputs[0]))
	right, rightArgs := c.withOuterValues(c.pull(n.Inputs[1]), width(n.Inputs[1]))
	wide, at := widened(n, left.node, right.node)
	j := wide.Op.(*rel.Join)
	conditions := rel.Conjuncts(withArgs(j.Condition, leftArgs))
	var values []syntax.Expr
	for i := range leftArgs {
		x := ref(wide, leftArgs[i])
		y := ref(wide, width(left.node)+rightArgs[i])
		conditions = append(conditions, equation{x: x, y: y, nullEqual: true}.expr())
		values = append(values, call(n.Pos, "COALESCE", x, y)) // one side may be padded
	}
	j.Condition = rel.And(conditions...)
	joined, args := c.computed(wide, values...)
	return fromDomain(joined, at, args)
}

// lateral returns the join n with the outer rows as its left input, and without correlation in its right. If args is set, it also
// binds the outer values in the join's own condition. at has the positions of n's columns.
func (c *correlation) lateral(n *rel.Node, args []int) (_ *rel.Node, at []int) {
	right := c.pull(n.Inputs[1])
	wide, at := widened(n, c.outer, right.node)
	if args != nil {
		wide = nodeWithArgs(wide, args)
	}
	j := wide.Op.(*rel.Join)
	conditions := rel.Conjuncts(c.overJoin(rel.And(right.conditions...), width(c.outer)))
	j.Lateral = nil
	j.Condition = rel.And(append(conditions, rel.Conjuncts(j.Condition)...)...)
	return wide, at
}

// pullUnion gives each input the outer values after its own columns. All then have the same conditions, so those of the
// last are returned.
func (c *correlation) pullUnion(n *rel.Node, inputs []*rel.Node) (p pulled) {
	union := &rel.Node{Op: &rel.Union{}, Pos: n.Pos}
	for _, input := range inputs {
		if isOneRow(input) {
			p = c.pullPartitioned(input)
		} else {
			p, _ = c.withOuterValues(c.pull(input), width(n))
		}
		union.Inputs = append(union.Inputs, p.node)
	}
	union.Columns = slices.Concat(n.Columns, p.node.Columns[width(n):])
	return pulled{union, p.conditions}
}
