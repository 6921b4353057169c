package bind

// A statement that writes rows once becomes up to three plans. The engine runs them in turn, and converts and checks the rows in between.
// The later plans scan the rows of the step before, as a source without a topic.
//
//	UPDATE t SET n = n + u.d FROM u WHERE t.id = u.id RETURNING n, u.d
//
//	Rows        t.id, t.n + u.d, u.id, u.d         the key, the assigned values, and the columns of FROM for RETURNING
//	Returning   scans t.id, t.n, u.id, u.d         the row as it is written, and those columns
//
//	INSERT INTO t SELECT id, d FROM u ON CONFLICT (id) DO UPDATE SET n = t.n + excluded.n
//
//	Rows        u.id, u.d                          the values of the named columns; VALUES needs no plan
//	Conflicts   scans t.id, t.n, excluded.id, excluded.n and a number, and gives the number and t.n + excluded.n

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Write is a bound INSERT, UPDATE, DELETE or TRUNCATE. A plan that the statement does not need is nil.
//
// Unstable: it is for the engine.
type Write struct {
	Pos                        syntax.Pos // of the name of Target
	Target                     source.Source
	Rows, Conflicts, Returning *rel.Plan
	Inserted                   []int // the columns of Target that INSERT … SELECT gives
	Assigned, Defaulted        []int // those that SET gives a value, and those that it gives DEFAULT
	Parameters                 []row.Type
}

// Writing binds a statement for which syntax.WritesRows has a verb. Errors are as those of Query.
//
// Unstable: it is for the engine.
func Writing(st syntax.Statement, env Env) (*Write, error) {
	w, err := run(env, st.Span().Pos, func(b *binder) *Write {
		w := &Write{}
		b.records = false // a stream in FROM is joined like a table
		if m, ok := st.(*syntax.Modify); ok {
			b.modify(m, w)
		} else {
			b.insertOnce(st.(*syntax.Insert), w)
		}
		w.Parameters = b.parameters
		return w
	})
	if err != nil {
		return nil, err
	}
	for _, p := range []*rel.Plan{w.Rows, w.Conflicts, w.Returning} {
		if p != nil {
			p.Parameters = w.Parameters
		}
	}
	return w, nil
}

func (b *binder) modify(m *syntax.Modify, w *Write) {
	if w.Pos, w.Target = m.Table.Pos, b.target(m.Table); b.failed() {
		return
	}
	outer := b.with(m.With, nil)
	f := b.targetRef(w, m.Table, m.Alias)
	target := f.relations[0]
	if m.From != nil {
		f = b.besideTarget(f, b.fromItem(m.From, outer, outer), m.From.Position())
	}
	if b.failed() {
		return
	}
	s := &scope{parent: outer, from: f}
	exprs := mapped(w.Target.KeyColumns(), func(at int) syntax.Expr { return target.fields[at].column.at(m.Pos) })
	exprs = append(exprs, b.assignments(m.Set, s, w)...)
	t := b.filter(f.table, b.condition(m.Where, s, clause{name: "WHERE"}))
	if m.Returning != nil {
		carried := visibleColumns(f)
		exprs = append(exprs, variables(carried[len(w.Target.Columns):], m.Pos)...)
		w.Returning = b.returning(m.Returning, b.rescan(f, carried, m.Pos), outer)
	}
	if len(m.With) > 0 {
		b.checkUnused(outer.with)
	}
	w.Rows = b.planOf(t, exprs)
}

// targetRef scans the written table. Its name is not looked up again, since an entry of WITH must not hide it.
func (b *binder) targetRef(w *Write, name, alias syntax.Name) *from {
	all := w.Target
	all.Columns = slices.Clone(all.Columns)
	for i := range all.Columns {
		all.Columns[i].Hidden = false
	}
	return b.relationRef(Relation{Source: &all}, &syntax.TableRef{Pos: name.Pos, Name: name, Alias: syntax.Alias{Name: alias}})
}

// besideTarget is the cross join of the written table with other relations.
func (b *binder) besideTarget(target, others *from, pos syntax.Pos) *from {
	name := target.relations[0].name
	if slices.ContainsFunc(others.relations, func(r *relation) bool { return r.name.Text == name.Text }) {
		b.refuse(duplicateAlias, pos, "the name %s stands for two tables; give one of them an alias", syntax.QuoteName(name.Text))
	}
	t := b.build(pos, target.table, others.table).finish(&rel.Join{Kind: rel.Inner}, target.columns, others.columns)
	return &from{table: t, relations: slices.Concat(target.relations, others.relations), fields: slices.Concat(target.fields, others.fields)}
}

// visibleColumns lists the columns that have names, but for the pseudocolumns.
func visibleColumns(f *from) (all []*column) {
	seen := map[*column]bool{}
	for _, fields := range append(mapped(f.relations, func(r *relation) []field { return r.fields }), f.fields) {
		for _, field := range fields {
			if !field.pseudo && !seen[field.column] {
				all, seen[field.column] = append(all, field.column), true
			}
		}
	}
	return all
}

// rescan returns the names of f over a scan of the engine's rows, which have these columns.
func (b *binder) rescan(f *from, columns []*column, pos syntax.Pos) *from {
	op := &rel.Scan{Fields: format.AllSlots(len(columns))}
	for _, c := range columns {
		op.Source.Columns = append(op.Source.Columns, source.Column{Column: row.Column{Name: c.name, Type: c.typ}})
	}
	declared := func(fields []field) []field {
		return slices.DeleteFunc(slices.Clone(fields), func(f field) bool { return f.pseudo })
	}
	again := &from{table: b.build(pos).finish(op, columns), record: record{changes: true}, fields: declared(f.fields)}
	for _, r := range f.relations {
		copied := *r
		copied.fields = declared(r.fields)
		again.relations = append(again.relations, &copied)
	}
	return again
}

func (b *binder) planOf(t *table, exprs []syntax.Expr) *rel.Plan {
	if b.failed() {
		return nil
	}
	columns := mapped(exprs, func(e syntax.Expr) *column { return b.newColumn("value", b.typeOf(e)) })
	return b.plan(b.project(t, columns, exprs), len(exprs), syntax.EmitNone)
}

// assignments binds SET, and returns the values of w.Assigned.
func (b *binder) assignments(set []syntax.Assignment, s *scope, w *Write) (values []syntax.Expr) {
	places := b.placesOf(w.Target, mapped(set, func(a syntax.Assignment) syntax.Name { return a.Column }), syntaxError)
	for n, at := range places {
		if _, isDefault := set[n].Value.(*syntax.Default); isDefault {
			w.Defaulted = append(w.Defaulted, at)
			continue
		}
		w.Assigned = append(w.Assigned, at)
		values = append(values, b.typedFor(b.expression(set[n].Value, s, clause{name: "UPDATE"}), w.Target, at))
	}
	return values
}

// placesOf finds columns. twice is the SQLSTATE for one that is named twice.
func (b *binder) placesOf(target source.Source, names []syntax.Name, twice string) []int {
	places, err := target.PlacesOf(names)
	if err != nil {
		known, marked := target.ColumnNames(), syntax.Errors(err)[0]
		if marked.Code = twice; slices.ContainsFunc(names, func(n syntax.Name) bool { return source.Find(known, n) < 0 }) {
			marked.Code = undefinedColumn
		}
		b.fail(marked)
	}
	return places
}

// typedFor gives an untyped value the type of its column. Others are converted later, because a cast would cut a text that is too long.
func (b *binder) typedFor(e syntax.Expr, target source.Source, at int) syntax.Expr {
	if !b.untyped(e) {
		return e
	}
	whole := source.MarkTimes(target, func(c source.Column, t *row.Type) { // so that the writer sees a key that would be truncated
		t.Micros = t.Micros || target.Table && c.Key
	})
	t := source.ReadAs(whole, b.env.Scope.Times).Columns[at].Type
	if p, ok := e.(*syntax.Parameter); ok {
		b.infer(p, t)
		return e
	}
	if t.Kind == row.Varchar && b.typeOf(e).Kind == row.Varchar {
		return e
	}
	return b.cast(e, t)
}

func (b *binder) returning(items []syntax.Item, f *from, outer *scope) *rel.Plan {
	q := &selection{SelectBody: &syntax.SelectBody{Pos: items[0].Pos, Items: items}, from: f}
	q.callsByID, q.subqueries = map[int]*pendingCall{}, map[string]syntax.Expr{}
	q.scope = &scope{parent: outer, from: f, selection: q}
	if b.selectList(q); len(q.calls) > 0 {
		b.refuse(groupingError, q.Pos, "RETURNING takes no aggregate, window function or set-returning function")
	}
	if b.failed() {
		return nil
	}
	exprs := mapped(q.items, func(it item) syntax.Expr {
		if b.untyped(it.expr) {
			return b.cast(it.expr, typeText)
		}
		return it.expr
	})
	p := b.planOf(f.table, exprs)
	for i := 0; p != nil && i < len(q.items); i++ {
		p.Root.Columns[i].Name = q.items[i].name
	}
	return p
}

func (b *binder) insertOnce(i *syntax.Insert, w *Write) {
	if w.Pos, w.Target = i.Into.Pos, b.target(i.Into); b.failed() {
		return
	}
	if i.Query == nil {
		b.insertedValues(i, w.Target)
	} else {
		b.insertedQuery(i, w)
	}
	if c := i.OnConflict; c != nil && !b.failed() {
		b.checkArbiter(c, w.Target)
		if c.Set != nil {
			b.conflicts(i, w)
		}
	}
	if i.Returning != nil && !b.failed() {
		f := b.targetRef(w, i.Into, i.Alias)
		w.Returning = b.returning(i.Returning, b.rescan(f, visibleColumns(f), i.Pos), nil)
	}
}

func (b *binder) insertedQuery(i *syntax.Insert, w *Write) {
	if i.Query.Emit != syntax.EmitNone {
		b.refuse(syntaxError, i.Query.EmitPos, "INSERT with ON CONFLICT runs once; leave EMIT out")
	}
	r := b.query(i.Query, nil, nil)
	if w.Inserted = format.AllSlots(min(len(r.names), len(w.Target.Columns))); len(i.Columns) > 0 {
		w.Inserted = b.placesOf(w.Target, i.Columns, duplicateColumn)
	}
	if len(w.Inserted) != len(r.names) {
		b.refuse(syntaxError, i.Query.Pos, "there are %d values for %d columns", len(r.names), len(w.Inserted))
	}
	if b.failed() {
		return
	}
	var exprs []syntax.Expr
	for n, at := range w.Inserted {
		exprs = append(exprs, b.typedFor(b.value(r, n), w.Target, at))
	}
	w.Rows = b.planOf(r.table, exprs)
}

func (b *binder) checkArbiter(c *syntax.OnConflict, target source.Source) {
	if c.Columns == nil {
		return
	}
	if places := b.placesOf(target, c.Columns, duplicateColumn); !slices.Equal(slices.Sorted(slices.Values(places)), target.KeyColumns()) {
		b.refuse(invalidColumnReference, c.Pos, "these columns are not the primary key of %s, and no other constraint makes rows unique",
			syntax.QuoteName(target.Name))
	}
}

func (b *binder) conflicts(i *syntax.Insert, w *Write) {
	c, number := i.OnConflict, b.newColumn("number", typeBigInt)
	both := b.besideTarget(b.targetRef(w, i.Into, i.Alias), b.targetRef(w, i.Into, syntax.Name{Text: "excluded"}), cmp.Or(i.Alias, i.Into).Pos)
	f := b.rescan(both, append(visibleColumns(both), number), c.Pos)
	s := &scope{from: f}
	exprs := append([]syntax.Expr{number.at(c.Pos)}, b.assignments(c.Set, s, w)...)
	w.Conflicts = b.planOf(b.filter(f.table, b.condition(c.Where, s, clause{name: "WHERE"})), exprs)
}

// LoadedColumns finds the target of rows that come from outside a statement, and the columns that they have. nil names all.
//
// Unstable: it is for the engine.
func LoadedColumns(name syntax.Name, columns []syntax.Name, env Env) (into source.Source, places []int, err error) {
	_, err = run(env, name.Pos, func(b *binder) *struct{} {
		if into = b.target(name); into.WindowMs > 0 {
			b.refuse(wrongObjectType, name.Pos, "the rows of %s belong to windows, and only its query writes them", name.Text)
		}
		if places = format.AllSlots(len(into.Columns)); columns != nil && !b.failed() {
			places = b.placesOf(into, columns, duplicateColumn)
		}
		return nil
	})
	return into, places, err
}

// Constraint binds the expression of a CHECK over the columns of a source, or that of a DEFAULT, which has none. The result is for
// rel.Compiler. Errors are as those of Query.
//
// Unstable: it is for the engine.
func Constraint(kind string, e syntax.Expr, of source.Source, env Env) (syntax.Expr, error) {
	bound, err := run(env, e.Position(), func(b *binder) *syntax.Expr {
		syntax.Walk(e, func(e syntax.Expr) bool {
			switch e.(type) {
			case *syntax.Subquery, *syntax.Parameter:
				b.refuse(featureNotSupported, e.Position(), "%s takes no subquery and no parameter", kind)
			}
			return true
		})
		if b.failed() {
			return nil
		}
		if kind == "DEFAULT" {
			return new(b.build(e.Position()).expr(b.expression(e, &scope{}, clause{name: kind})))
		}
		f := b.targetRef(&Write{Target: of}, syntax.Name{Text: of.Name, Quoted: true}, syntax.Name{})
		f = b.rescan(f, visibleColumns(f), e.Position())
		return new(b.build(e.Position(), f.table).expr(b.condition(e, &scope{from: f}, clause{name: kind})))
	})
	if err != nil {
		return nil, err
	}
	return *bound, nil
}
