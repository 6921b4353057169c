package bind

import (
	"cmp"
	"strconv"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// result is a bound query. Its first columns are the selected ones; the others serve its order or its record.
type result struct {
	*table
	record
	names []string // of the selected columns
	// items are the expressions of a SELECT's columns. A set operation uses them to give literals and parameters a type.
	items []item
}

// placeholder is the result of a query that has an error.
func (b *binder) placeholder() *result { return &result{table: b.oneRow(b.start)} }

func (b *binder) selected(r *result) *table { return b.firstColumns(r.table, len(r.names)) }

// value returns a selected column, or its expression if that is still untyped.
func (b *binder) value(r *result, i int) syntax.Expr {
	switch {
	case r.items == nil:
		return r.columns[i].at(r.node.Pos)
	case b.untyped(r.items[i].expr):
		return r.items[i].expr
	}
	return r.columns[i].at(r.items[i].pos)
}

// typed makes the untyped parameters of a result VARCHAR, and in the dialect postgres also its NULLs.
func (b *binder) typed(r *result) *result {
	var columns []*column
	var exprs []syntax.Expr
	for i, c := range r.columns[:len(r.names)] {
		if c.typ.Kind != row.Unknown {
			continue
		}
		e := b.value(r, i)
		if p, ok := e.(*syntax.Parameter); ok {
			b.infer(p, typeText)
		} else if !b.postgres() {
			continue
		}
		if columns == nil {
			columns, exprs = r.columns, variables(r.columns, r.node.Pos)
		}
		exprs[i], c.typ = b.cast(null(e.Position()), typeText), typeText // a parameter is bound again, with its type
	}
	if columns != nil {
		r.table = b.project(r.table, columns, exprs)
	}
	return r
}

// query binds a query. self is the entry of WITH RECURSIVE that it defines, or nil.
func (b *binder) query(q *syntax.Query, s *scope, self *commonTable) *result {
	if !b.enter() {
		return b.placeholder()
	}
	defer b.leave()
	if q.Emit != syntax.EmitNone && b.nesting > 1 {
		b.refuse(syntaxError, q.EmitPos, "EMIT belongs at the end of the statement, not into a subquery")
	}
	s = b.with(q.With, s)
	var r *result
	if body, ok := q.Body.(*syntax.SelectBody); ok {
		r = b.selectBody(body, q.OrderBy, s)
	} else if r = b.body(q.Body, s, self); len(q.OrderBy) > 0 {
		all := &syntax.SelectBody{Pos: q.Pos, Items: []syntax.Item{{Pos: q.Pos}}}
		r = b.selectFrom(all, b.derived(b.typed(r), syntax.Name{}, syntax.Alias{}), q.OrderBy, s)
	}
	if q.Limit != nil || q.Offset != nil {
		n := b.build(cmp.Or(q.Limit, q.Offset).Position(), r.table)
		op := &rel.Limit{Offset: n.expr(b.limit("OFFSET", q.Offset, s)), Count: n.expr(b.limit("LIMIT", q.Limit, s))}
		r.table = n.finish(op, r.columns)
	}
	if len(q.With) > 0 {
		b.checkUnused(s.with)
	}
	if b.failed() {
		return b.placeholder()
	}
	return r
}

func (b *binder) limit(name string, e syntax.Expr, s *scope) syntax.Expr {
	if e == nil {
		return nil
	}
	return b.count(datatypeMismatch, name, b.expression(e, &scope{parent: s}, clause{name: name}))
}

func (b *binder) body(body syntax.QueryBody, s *scope, self *commonTable) *result {
	switch body := body.(type) {
	case *syntax.SelectBody:
		return b.selectBody(body, nil, s)
	case *syntax.ValuesBody:
		return b.values(body, s)
	case *syntax.SetOperation:
		if self != nil && body.Op == "UNION" {
			return b.recursive(body, s, self)
		}
		return b.setOperation(body, s)
	}
	return b.query(body.(*syntax.Query), s, self)
}

func (b *binder) values(v *syntax.ValuesBody, outer *scope) *result {
	s, byColumn := &scope{parent: outer}, make([][]syntax.Expr, len(v.Rows[0]))
	b.checkWidth(v.Pos, len(byColumn))
	for _, values := range v.Rows {
		if len(values) != len(byColumn) {
			b.refuse(syntaxError, values[0].Position(), "this row has %d values, and the first has %d", len(values), len(byColumn))
			return b.placeholder()
		}
		for i, e := range values {
			byColumn[i] = append(byColumn[i], b.expression(e, s, clause{name: "VALUES"}))
		}
	}
	r, n, op := &result{record: record{changes: true}}, b.build(v.Pos), &rel.Values{Exprs: make([][]syntax.Expr, len(v.Rows))}
	var columns []*column
	for i, values := range byColumn {
		r.names = append(r.names, "column"+strconv.Itoa(i+1))
		columns = append(columns, b.newColumn(r.names[i], b.unify(datatypeMismatch, "VALUES", values)))
		for j, e := range values {
			op.Exprs[j] = append(op.Exprs[j], n.expr(e))
		}
	}
	r.table = n.finish(op, columns)
	return r
}

func (b *binder) checkWidth(pos syntax.Pos, columns int) bool {
	if columns > source.MaxColumns {
		b.refuse(tooManyColumns, pos, "the result has more than %d columns", source.MaxColumns)
	}
	return columns <= source.MaxColumns
}
