package bind

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// The expressions of a SELECT are first resolved over FROM, with a column in place of each aggregate call. Grouping
// then makes each expression of GROUP BY a column, and searches the SELECT list and HAVING from the top for parts that
// equal one (binder.id). A column of FROM that remains is an error. For SELECT (a + 1) * 2, sum(b) FROM s GROUP BY a +
// 1:
//
//	Project k * 2, sum
//	  Aggregate SUM(b) by k
//	    Project s.*, a + 1 AS k
//	      Scan s
//
// Several grouping sets (group_by.go) give one Aggregate each, below a Union. A Project above each fills in NULL for
// the groups that its set lacks, and GROUPING(…) as a constant. For ROLLUP (a, b), GROUPING(a, b) is 0, 1 and 3 in the
// three branches.
//
// Special cases:
//   - A column may remain if its table's primary key is in every grouping set, as in PostgreSQL. It becomes a further
//     group, which changes no row. ksqlDB's statements do not allow that.
//   - With a WINDOW clause, WINDOWSTART and WINDOWEND mean its bounds, even if the input has columns with those names.
//     They are groups of every set.
//   - A literal within an expression stays a constant, even if GROUP BY has it too. A whole item that equals a group is
//     always replaced.
//   - Window functions and set-returning functions run after the grouping, so their arguments are rewritten too. A
//     set-returning function in GROUP BY runs before it.

// grouping rewrites the expressions of a SELECT from its input rows to its groups.
type grouping struct {
	b    *binder
	q    *selection
	keys map[int]*column // by the id of their expression
	// dependent are the used columns of tables whose primary key is grouped. Grouping by them too changes nothing.
	dependent []*column
}

// group adds the operators of GROUP BY and HAVING to t, and makes the later expressions of q read their columns.
func (b *binder) group(q *selection, t *table) *table {
	t, keys := b.extend(b.unnest(t, q.callsIn(setCall, q.groups...)), q.groups...)
	if q.Window != nil {
		t = b.windowClause(q, t, keys)
	}
	g := &grouping{b: b, q: q, keys: map[int]*column{}}
	for i, e := range q.groups {
		g.keys[b.id(e)] = keys[i]
	}
	for i, it := range q.items {
		if key := g.keys[b.id(it.expr)]; key != nil {
			q.items[i].expr = key.at(it.pos)
		} else {
			q.items[i].expr = g.rewrite(it.expr)
		}
	}
	having := g.rewrite(q.having)
	for _, p := range slices.Concat(q.unplanned(windowCall), q.unplanned(setCall)) {
		p.Call = withOperands(p.Call, g.rewrite).(*syntax.Call)
	}
	return b.filter(b.aggregateSets(q, t, keys, slices.Concat(g.dependent, q.bounds)), having)
}

// rewrite returns e over the columns of the groups.
func (g *grouping) rewrite(e syntax.Expr) syntax.Expr {
	return syntax.Rewrite(e, func(e syntax.Expr) syntax.Expr {
		if _, constant := e.(*syntax.Literal); constant || !g.b.spend(1) {
			return e
		}
		if key := g.keys[g.b.id(e)]; key != nil {
			return key.at(e.Position())
		}
		v, ok := e.(*variable)
		if !ok {
			return nil
		}
		// The other variables are the results of aggregates and later calls, and the columns of enclosing queries.
		computedBeforeGrouping := v.call != nil && v.call.planned
		if g.q.from.has(v.column) || computedBeforeGrouping {
			return g.ungrouped(v)
		}
		return nil
	})
}

// ungrouped handles a column of the input that is not in GROUP BY.
func (g *grouping) ungrouped(v *variable) syntax.Expr {
	if bound := g.q.windowBound(syntax.Name{Text: v.label}); bound != nil {
		return bound.at(v.Pos)
	}
	if g.b.records {
		return g.b.refuse(groupingError, v.Pos, "%[1]s differs within a group; add it to GROUP BY, or write LATEST_BY_OFFSET(%[1]s)",
			syntax.QuoteName(v.label))
	}
	for _, r := range g.q.from.relations {
		g.b.spend(len(r.fields) / 16)
		isColumnOfKeyedTable := r.key != nil && slices.ContainsFunc(r.fields, func(f field) bool { return f.column == v.column })
		if isColumnOfKeyedTable && g.inAllSets(r.key) {
			g.keys[v.id] = v.column
			g.dependent = append(g.dependent, v.column)
			return v
		}
	}
	return g.b.refuse(groupingError, v.Pos,
		"%s differs within a group; add it to GROUP BY, or use it in an aggregate", syntax.QuoteName(v.label))
}

func (g *grouping) inAllSets(columns []*column) bool {
	for _, c := range columns {
		i := g.b.groupOf(g.q, c.at(g.q.Pos))
		if slices.ContainsFunc(g.q.sets, func(set []int) bool { return !slices.Contains(set, i) }) {
			return false
		}
	}
	return true
}

// aggregateSets aggregates t once for each grouping set. The columns in always belong to each set.
func (b *binder) aggregateSets(q *selection, t *table, keys, always []*column) *table {
	var aggregates, masks []*pendingCall
	for _, p := range q.unplanned(aggregateCall) {
		if p.Name.Text == "GROUPING" {
			masks = append(masks, p)
		} else {
			aggregates = append(aggregates, p)
		}
	}
	var branches []*table
	for _, set := range q.sets {
		by := append(mapped(set, func(i int) *column { return keys[i] }), always...)
		n := b.build(q.Pos, t)
		calls, results := n.calls(aggregates)
		branch := n.finish(&rel.Aggregate{GroupBy: mapped(by, t.place), Calls: calls, KSQL: b.records}, by, results)
		if needsNoProject := len(q.sets) == 1 && masks == nil; needsNoProject || b.failed() {
			return branch
		}
		columns := slices.Concat(keys, always, results)
		exprs := variables(columns, q.Pos)
		for i, key := range keys {
			if !branch.has(key) {
				exprs[i] = b.cast(null(q.Pos), key.typ)
			}
		}
		for _, p := range masks {
			columns = append(columns, p.columns[0])
			exprs = append(exprs, b.groupingMask(q, p.Call, set))
		}
		branches = append(branches, b.project(branch, columns, exprs))
	}
	if len(branches) == 1 {
		return branches[0]
	}
	return b.build(q.Pos, branches...).finish(&rel.Union{}, branches[0].columns)
}

// groupingMask returns the value of GROUPING(…): a bit for each argument that the set leaves out.
func (b *binder) groupingMask(q *selection, c *syntax.Call, set []int) syntax.Expr {
	fitsInt := len(c.Args) >= 1 && len(c.Args) <= 31
	if !fitsInt || !b.spend(len(c.Args)*len(q.groups)) {
		return b.refuse(syntaxError, c.Pos, "GROUPING takes 1 to 31 arguments")
	}
	mask := 0
	for _, arg := range c.Args {
		i := b.groupOf(q, arg)
		if i < 0 {
			return b.refuse(groupingError, arg.Position(), "GROUPING takes expressions of GROUP BY, and this is none")
		}
		mask <<= 1
		if !slices.Contains(set, i) {
			mask++
		}
	}
	return integer(c.Pos, mask)
}
