package bind

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// expression resolves and checks an expression of a clause.
func (b *binder) expression(e syntax.Expr, s *scope, c clause) syntax.Expr {
	before := b.faults
	s.clause = c
	resolved := b.resolve(e, s)
	if _, plain := resolved.(*variable); !plain && b.faults == before {
		if _, err := expr.Bind(resolved, b.exprScope()); err != nil {
			b.report(err)
		}
	}
	if b.faults > before {
		return null(e.Position())
	}
	return resolved
}

// condition is expression for a BOOLEAN, which may be nil.
func (b *binder) condition(e syntax.Expr, s *scope, c clause) syntax.Expr {
	if e == nil {
		return nil
	}
	e = b.expression(e, s, c)
	switch t := b.typeOf(e); {
	case t.Kind == row.Boolean:
		return e
	case t.Kind != row.Unknown && !b.untyped(e):
		return b.refuse(datatypeMismatch, e.Position(), "%s takes a condition, and this is %s; compare it with something", c.name, t)
	}
	return b.cast(e, typeBoolean)
}

// resolve replaces the names and subqueries in e. Aggregates, window functions and set-returning functions are handed to their
// SELECT, and become its columns.
func (b *binder) resolve(e syntax.Expr, s *scope) syntax.Expr {
	if !b.spend(1) {
		return null(e.Position())
	}
	e = b.relocated(e)
	switch e := e.(type) {
	case *syntax.Literal:
		b.spend(len(e.Value.Text) / 64)
		return e
	case *syntax.ColumnRef:
		return b.columnRef(e, s)
	case *syntax.Parameter:
		return b.parameter(e)
	case *syntax.Subquery:
		return b.subquery(e, s)
	case *syntax.Call:
		return b.call(e, s)
	case *syntax.Quantified:
		if sub, ok := e.Array.(*syntax.Subquery); ok && sub.Kind == syntax.ArraySubquery {
			return b.quantified(e, sub, s)
		}
	case *syntax.Case:
		defer func(outer clause) { s.clause = outer }(s.clause)
		if s.clause.sets && b.postgres() {
			s.clause.name, s.clause.sets = "CASE", false
		}
	}
	return b.timesAsMilliseconds(b.resolveOperands(e, s))
}

func (b *binder) resolveOperands(e syntax.Expr, s *scope) syntax.Expr {
	return withOperands(e, func(operand syntax.Expr) syntax.Expr { return b.resolve(operand, s) })
}

// nested binds the query of a subquery in an expression.
func (b *binder) nested(q *syntax.Query, s *scope) *result {
	defer func(outer mode) { b.mode = outer }(b.mode)
	b.records = false
	b.subqueries++
	return b.typed(b.query(q, s, nil))
}

func (b *binder) subplan(e *syntax.Subquery, t *table, typ row.Type, s *scope) syntax.Expr {
	b.subplans[t.node] = t
	return &rel.Subplan{Pos: e.Pos, Kind: e.Kind, Root: t.node, Args: t.arguments(s), Type: typ}
}

func (b *binder) subquery(e *syntax.Subquery, s *scope) syntax.Expr {
	written := string(e.Kind) + " " + e.Query.Text
	if q := s.selection; q != nil && q.subqueries[written] != nil && (s.clause == groupByClause || s.clause == orderByClause) {
		return q.subqueries[written]
	}
	r := b.nested(e.Query, s)
	t, name := typeBoolean, string(e.Kind)
	switch {
	case e.Kind == syntax.ExistsSubquery:
	case len(r.names) != 1:
		return b.refuse(syntaxError, e.Pos, "this subquery has to return one column, not %d", len(r.names))
	case e.Kind == syntax.ArraySubquery:
		t = row.ArrayOf(r.columns[0].typ)
	default:
		t, name = r.columns[0].typ, r.names[0]
	}
	plan := b.subplan(e, b.selected(r), t, s)
	b.names[plan] = name
	if s.selection != nil && e.Query.Text != "" {
		s.selection.subqueries[written] = plan
	}
	return plan
}

// quantified binds x op ANY (subquery) and ALL, with equal types on both sides.
func (b *binder) quantified(e *syntax.Quantified, sub *syntax.Subquery, s *scope) syntax.Expr {
	bound := *e
	bound.X = b.resolve(e.X, s)
	r, parts := b.nested(sub.Query, s), []syntax.Expr{bound.X}
	if tuple, ok := bound.X.(*syntax.Construct); ok && tuple.Kind == row.Struct && len(r.names) > 0 &&
		(len(r.names) > 1 || r.columns[0].typ.Kind != row.Struct) {
		parts = tuple.Parts
	}
	if len(parts) != len(r.names) {
		return b.refuse(syntaxError, e.Pos, "the two sides differ in their number of columns: %d and %d", len(parts), len(r.names))
	}
	t := b.selected(r)
	columns, values := slices.Clone(t.columns), variables(t.columns, e.Pos)
	for i := range parts {
		pair := []syntax.Expr{parts[i], values[i]}
		if common := b.unify(undefinedFunction, "a comparison with a subquery", pair); pair[1] != values[i] {
			columns[i] = b.newColumn(r.names[i], common)
		}
		parts[i], values[i] = pair[0], pair[1]
	}
	if !slices.Equal(columns, t.columns) {
		t = b.project(t, columns, values)
	}
	if len(parts) == 1 {
		bound.X = parts[0]
	}
	bound.Array = b.subplan(sub, t, row.ArrayOf(b.typeOf(bound.X)), s)
	return &bound
}
