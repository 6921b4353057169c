package bind

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// GROUP BY is expanded to its distinct expressions, the groups, and a list of grouping sets, which are indexes of
// those. Each entry gives a list of sets, and the lists of all entries are multiplied:
//
//	a                           (a)
//	ROLLUP (b, c)               (b, c), (b), ()
//	CUBE (b, c)                 (b, c), (b), (c), ()
//	GROUPING SETS (b, (b, c))   (b), (b, c)
//
// So GROUP BY a, ROLLUP (b, c) has the groups a, b, c and the sets (0, 1, 2), (0, 1) and (0). aggregate.go builds their
// operators.
//
// Special cases:
//   - Aggregates without GROUP BY have one empty set. In the dialect postgres, so does HAVING without either.
//   - A continuous statement of ksqlDB groups by the constant 'all' then, because a table's record needs a key.
//   - GROUP BY (a, b) is two groups in the dialect postgres, and one STRUCT in ksql. Within ROLLUP and its like it is
//     always a list.
//   - A user-defined function that is called ROLLUP or CUBE hides that form.
//   - An entry may name an item of the SELECT by its alias or number, but a column of FROM hides an alias
//     (keyExpression).

// maxGroupingSets bounds what ROLLUP, CUBE and GROUPING SETS expand to. Each set reads the input once.
const maxGroupingSets = 256

// groupBy sets the groups and the grouping sets of a SELECT. It leaves them nil if the SELECT does not aggregate.
func (b *binder) groupBy(q *selection) {
	if len(q.GroupBy) == 0 && len(q.unplanned(aggregateCall)) == 0 {
		switch {
		case q.Window != nil:
			b.refuse(groupingError, q.Window.Pos, "WINDOW is for aggregates; add GROUP BY, or leave it out")
		case q.Having == nil:
			return
		case !b.postgres():
			b.refuse(groupingError, q.Having.Position(), "HAVING is for aggregates; write WHERE, or add GROUP BY")
		}
	}
	q.sets = [][]int{nil}
	for _, e := range q.GroupBy {
		q.sets = b.product(q.sets, b.groupingSets(q, e))
	}
	hasOneGroup := len(q.groups) == 0 && len(q.sets) == 1
	needsKey := b.records && b.continuous
	if hasOneGroup && needsKey {
		q.groups = []syntax.Expr{text(q.Pos, "all")}
		q.sets = [][]int{{0}}
	}
	if len(q.sets) > 1 && q.Window != nil {
		b.refuse(featureNotSupported, q.Window.Pos, "WINDOW does not go with grouping sets; write TUMBLE or HOP in FROM")
	}
}

// product returns the union of each set of x with each of y.
func (b *binder) product(x, y [][]int) (sets [][]int) {
	if !b.fewSets(len(x) * len(y)) {
		return x
	}
	for _, u := range x {
		for _, v := range y {
			set := slices.Concat(u, v)
			slices.Sort(set)
			b.spend(1 + len(set)/8)
			sets = append(sets, slices.Compact(set))
		}
	}
	return sets
}

// fewSets refuses more than maxGroupingSets, and reports whether binding may go on.
func (b *binder) fewSets(n int) bool {
	if n > maxGroupingSets {
		b.refuse(statementTooComplex, b.start, "GROUP BY has more than %d grouping sets", maxGroupingSets)
	}
	return !b.failed()
}

// groupingSets expands an entry of GROUP BY.
func (b *binder) groupingSets(q *selection, e syntax.Expr) (sets [][]int) {
	c, ok := e.(*syntax.Call)
	hasSets := ok && slices.ContainsFunc([]string{"ROLLUP", "CUBE", "GROUPING SETS"}, c.Name.Matches)
	if !hasSets || b.userDefined(c.Name) {
		return [][]int{b.groupingSet(q, e, b.postgres())}
	}
	if !c.Name.Matches("GROUPING SETS") {
		sets = [][]int{nil} // ROLLUP and CUBE grow from the empty set
	}
	for _, arg := range c.Args {
		_, list := arg.(*syntax.Construct)
		switch {
		case !b.fewSets(len(sets)):
			return nil
		case c.Name.Matches("ROLLUP"): // the first set is the longest so far
			sets = slices.Insert(sets, 0, slices.Concat(sets[0], b.groupingSet(q, arg, true)))
		case c.Name.Matches("CUBE"): // each set so far, with arg and without it
			sets = b.product(sets, [][]int{b.groupingSet(q, arg, true), nil})
		case list:
			sets = append(sets, b.groupingSet(q, arg, true))
		default:
			sets = append(sets, b.groupingSets(q, arg)...)
		}
	}
	return sets
}

// groupingSet adds e to the groups, or with lists the parts of (a, b), and returns their indexes.
func (b *binder) groupingSet(q *selection, e syntax.Expr, lists bool) (set []int) {
	list, ok := e.(*syntax.Construct)
	if isList := ok && list.Kind == row.Struct; isList && lists {
		for _, part := range list.Parts {
			set = append(set, b.groupingSet(q, part, lists)...)
		}
		return set
	}
	key := b.keyExpression(q, e, groupByClause)
	if !b.spend(len(q.groups)/8) || !b.checkWidth(e.Position(), len(q.groups)) {
		return nil
	}
	if i := b.groupOf(q, key); i >= 0 {
		return []int{i}
	}
	q.groups = append(q.groups, key)
	return []int{len(q.groups) - 1}
}

// groupOf returns the index of the group that equals e, or -1.
func (b *binder) groupOf(q *selection, e syntax.Expr) int {
	return slices.IndexFunc(q.groups, func(group syntax.Expr) bool { return b.id(group) == b.id(e) })
}

// keyExpression resolves an entry of GROUP BY or PARTITION BY. There, the name of an input hides that of a result.
func (b *binder) keyExpression(q *selection, e syntax.Expr, c clause) syntax.Expr {
	standsForItself := b.constantKey(q, e)
	if ref, ok := e.(*syntax.ColumnRef); ok {
		found, owner := b.lookup(ref, q.scope)
		// In the dialect ksql, a name that both sides of a join have may mean the selected one. In postgres it is ambiguous.
		hidesItems := len(found) == 1 || b.postgres()
		standsForItself = owner == q.scope && hidesItems
	}
	i := -1
	if !standsForItself {
		i = b.itemReference(q, e, c.name)
	}
	switch {
	case i < 0 || b.failed():
		return b.expression(e, q.scope, c)
	case q.callsIn(aggregateCall, q.items[i].expr) != nil:
		return b.refuse(groupingError, e.Position(), "this refers to an aggregate, which cannot stand in %s", c.name)
	case q.callsIn(windowCall, q.items[i].expr) != nil:
		return b.refuse(windowingError, e.Position(), "this refers to a window function, which cannot stand in %s", c.name)
	}
	b.typeOf(q.items[i].expr) // counts each reference as work
	return q.items[i].expr
}
