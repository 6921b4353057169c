package bind

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func sortKey(column int, o syntax.Order) rel.SortKey {
	return rel.SortKey{Column: column, Descending: o.Descending, NullsFirst: o.NullsFirst}
}

// withNulls returns a copy of an order in which NULL has its place. If only MySQL's tables are read, it is the least value, as there.
func (b *binder) withNulls(order []syntax.Order, f *from) []syntax.Order {
	least := len(order) > 0 && f != nil && !b.failed() && b.env.NoRules == nil && b.env.Databases != nil && b.spend(f.size) &&
		rel.DatabasesOf(f.node, b.env.Databases) == rel.MySQL
	order = slices.Clone(order)
	for i, o := range order {
		if order[i].NullsAsUsual = false; least && !o.NullsAsUsual {
			order[i].NullsFirst = !o.Descending
		}
	}
	return order
}

// orderBy returns the order as indexes of items.
func (b *binder) orderBy(q *selection, order []syntax.Order) (keys []rel.SortKey) {
	distinct := q.Distinct && len(q.DistinctOn) == 0
	if distinct && q.visible == 0 {
		b.refuse(syntaxError, q.Pos, "SELECT DISTINCT needs a column")
	}
	for _, o := range b.withNulls(order, q.from) {
		i := b.sortItem(q, o.Expr)
		if i >= q.visible && distinct {
			b.refuse(invalidColumnReference, o.Expr.Position(), "with DISTINCT, ORDER BY takes only what is selected; select this too")
		}
		if !b.failed() && !slices.ContainsFunc(keys, func(k rel.SortKey) bool { return k.Column == i }) {
			keys = append(keys, sortKey(i, o))
		}
	}
	return keys
}

// sortItem returns the item for an entry of ORDER BY or DISTINCT ON. There, the name of a result hides that of an input.
func (b *binder) sortItem(q *selection, e syntax.Expr) int {
	i := b.itemReference(q, e, "ORDER BY")
	if ref, ok := e.(*syntax.ColumnRef); ok && i >= 0 && b.postgres() && q.items[i].name != b.spelling(ref.Name) {
		if found, _ := b.lookup(ref, q.scope); len(found) == 1 { // an alias such as "Total" does not hide the column total
			i = -1
		}
	}
	if i >= 0 {
		return b.itemFor(q, q.items[i].expr)
	}
	return b.itemFor(q, b.expression(e, q.scope, orderByClause))
}

// itemReference returns the selected item that e refers to by name or number, or -1.
func (b *binder) itemReference(q *selection, e syntax.Expr, what string) int {
	switch e := b.withoutIdleCollate(e).(type) {
	case *syntax.ColumnRef:
		found := matching(b, e.Name, q.items[:q.visible], func(it item) string { return it.name })
		if found == nil || e.Of.Text != "" {
			return -1
		}
		if slices.ContainsFunc(found[1:], func(it item) bool { return b.id(it.expr) != b.id(found[0].expr) }) {
			b.refuse(ambiguousColumn, e.Pos, "the result has several columns %s; write a number in %s", syntax.QuoteName(e.Name.Text), what)
		}
		return slices.Index(q.items, found[0])
	case *syntax.Literal:
		switch n := e.Value.Int(); {
		case e.Type.Kind == row.Boolean:
		case e.Type.Kind != row.Int:
			b.refuse(syntaxError, e.Pos, "a constant in %s is the number of a selected column; write a name without single quotes", what)
		case n < 1 || n > int64(q.visible):
			b.refuse(invalidColumnReference, e.Pos, "%s refers to column %d, and the result has %d", what, n, q.visible)
		default:
			return int(n - 1)
		}
	}
	return -1
}

// distinctOn returns the operator of DISTINCT ON over the items, or nil.
func (b *binder) distinctOn(q *selection, order []rel.SortKey) *rel.Rank {
	if len(q.DistinctOn) == 0 {
		return nil
	}
	rank := &rel.Rank{Function: "ROW_NUMBER", Limit: 1}
	for _, e := range q.DistinctOn {
		if i := b.sortItem(q, e); !b.failed() && !slices.Contains(rank.PartitionBy, i) {
			rank.PartitionBy = append(rank.PartitionBy, i)
		}
	}
	for i, k := range order {
		if i >= len(rank.PartitionBy) {
			rank.OrderBy = append(rank.OrderBy, k)
		} else if !slices.Contains(rank.PartitionBy, k.Column) {
			b.refuse(invalidColumnReference, q.DistinctOn[0].Position(), "ORDER BY has to begin with the expressions of DISTINCT ON")
		}
	}
	return rank
}
