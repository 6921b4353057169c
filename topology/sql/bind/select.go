package bind

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

var (
	selectClause  = clause{name: "SELECT", aggregates: true, windows: true, sets: true}
	orderByClause = clause{name: "ORDER BY", aggregates: true, windows: true, sets: true}
	groupByClause = clause{name: "GROUP BY", sets: true}
)

// selection is a SELECT that is being bound. All its expressions are first resolved over FROM; then its operators are built.
type selection struct {
	*syntax.SelectBody
	from  *from
	scope *scope

	items   []item // the selected ones, then those that only its order or its record need
	visible int
	having  syntax.Expr
	groups  []syntax.Expr
	sets    [][]int   // the grouping sets, as indexes of groups
	bounds  []*column // the start and the end of the WINDOW clause's windows

	calls      []*pendingCall
	callsByID  map[int]*pendingCall
	subqueries map[string]syntax.Expr // by their text, so that GROUP BY and ORDER BY can repeat them
}

// item is a column of a SELECT.
type item struct {
	name    string
	expr    syntax.Expr
	pos     syntax.Pos
	aliased bool
	column  *column
}

func (b *binder) selectBody(body *syntax.SelectBody, order []syntax.Order, outer *scope) *result {
	return b.selectFrom(body, b.fromItem(body.From, outer, outer), order, outer)
}

func (b *binder) selectFrom(body *syntax.SelectBody, f *from, order []syntax.Order, outer *scope) *result {
	if b.failed() {
		return b.placeholder()
	}
	q := &selection{SelectBody: body, from: f, callsByID: map[int]*pendingCall{}, subqueries: map[string]syntax.Expr{}}
	q.scope = &scope{parent: outer, from: f, selection: q}
	if q.Window != nil {
		q.bounds = []*column{b.newColumn(source.WindowStart, typeBigInt), b.newColumn(source.WindowEnd, typeBigInt)}
	}
	b.selectList(q)
	where := b.condition(q.Where, q.scope, clause{name: "WHERE"})
	q.having = b.condition(q.Having, q.scope, clause{name: "HAVING", aggregates: true, aliases: !b.postgres()})
	if b.failed() {
		return b.placeholder()
	}
	keys := b.orderBy(q, order)
	rank := b.distinctOn(q, keys)
	b.groupBy(q)
	r := &result{record: b.selectedRecord(q), names: mapped(q.items[:q.visible], func(it item) string { return it.name })}
	if b.failed() {
		return b.placeholder()
	}
	t := b.filter(f.table, where)
	if q.sets != nil {
		t = b.group(q, t)
	}
	t = b.unnest(b.over(t, q.unplanned(windowCall)), q.unplanned(setCall))
	for _, it := range q.items {
		it.column.name, it.column.typ = cmp.Or(it.name, b.postgresName(it.expr)), b.typeOf(it.expr)
	}
	columns := mapped(q.items, func(it item) *column { return it.column })
	t = b.project(t, columns, mapped(q.items, func(it item) syntax.Expr { return it.expr }))
	if rank != nil {
		t = b.build(q.Pos, t).finish(rank, t.columns)
	} else if q.Distinct {
		t = b.distinct(t)
	}
	if keys != nil {
		t = b.build(order[0].Expr.Position(), t).finish(&rel.Sort{OrderBy: keys}, t.columns)
	}
	r.table, r.items = t, q.items
	return r
}

func (b *binder) addItem(q *selection, it item) int {
	it.column = b.newColumn("", row.Type{})
	q.items = append(q.items, it)
	return len(q.items) - 1
}

// selectList resolves and names the selected items.
func (b *binder) selectList(q *selection) {
	for _, it := range q.Items {
		for _, e := range b.expand(q, it) {
			b.addItem(q, item{name: b.spelling(it.Alias), expr: e, pos: it.Pos, aliased: it.Alias.Text != ""})
		}
		if !b.checkWidth(q.Pos, len(q.items)) {
			return
		}
	}
	q.visible = len(q.items)
	b.nameItems(q)
}

// expand returns the expressions that an entry of SELECT stands for.
func (b *binder) expand(q *selection, it syntax.Item) []syntax.Expr {
	switch {
	case it.Expr != nil && !it.Expand:
		return []syntax.Expr{b.expression(it.Expr, q.scope, selectClause)}
	case it.Expr != nil:
		e := b.expression(it.Expr, q.scope, selectClause)
		t := b.typeOf(e)
		if t.Kind != row.Struct {
			b.refuse(wrongObjectType, it.Pos, "* takes the fields of a STRUCT, and this is %s", t)
		}
		fields := fieldsOf(e, t)
		for _, f := range fields {
			b.typeOf(f) // counts the copies of e as work
		}
		return fields
	case it.Of.Text != "":
		r, owner := b.relationNamed(syntax.Name{}, it.Of, q.scope)
		if r == nil {
			b.report(b.noRelation(it.Of, q.scope))
			return nil
		}
		return star(r.fields, it.Pos, owner)
	case q.from.relations == nil:
		b.refuse(syntaxError, it.Pos, "* stands for the columns of FROM, and there is no FROM")
	}
	return star(q.from.fields, it.Pos, q.scope)
}

// aliased returns the expression of the first item with an alias, or nil.
func (q *selection) aliased(n syntax.Name) syntax.Expr {
	for _, it := range q.items {
		if it.aliased && n.Matches(it.name) {
			return it.expr
		}
	}
	return nil
}

// itemFor returns the index of the first item that is e or has one of the ids in equal. If there is none, it adds one.
func (b *binder) itemFor(q *selection, e syntax.Expr, equal ...int) int {
	if id := b.id(e); b.spend(len(q.items) / 8) {
		for i, it := range q.items {
			if other := b.id(it.expr); other == id || slices.Contains(equal, other) {
				return i
			}
		}
	}
	return b.addItem(q, item{expr: e, pos: e.Position()})
}
