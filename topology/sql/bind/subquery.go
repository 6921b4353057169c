package bind

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// subquery is a bound subquery in a resolved expression.
type subquery struct {
	*rel.Subplan
	table *table
}

// WithOperands implements syntax.Extension.
func (s *subquery) WithOperands(args []syntax.Expr) syntax.Expr {
	return &subquery{s.Subplan.WithOperands(args).(*rel.Subplan), s.table}
}

// Format implements syntax.Extension.
func (*subquery) Format([]string) string { return "(SELECT …)" }

// nested binds the query of a subquery in an expression.
func (b *binder) nested(q *syntax.Query, s *scope) *result {
	defer func(outer mode) { b.mode = outer }(b.mode)
	b.records = false
	b.subqueries++
	return b.typed(b.query(q, s, nil))
}

func newSubquery(e *syntax.Subquery, t *table, typ row.Type, s *scope) syntax.Expr {
	return &subquery{&rel.Subplan{Pos: e.Pos, Kind: e.Kind, Root: t.node, Args: t.arguments(s), Type: typ}, t}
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
	plan := newSubquery(e, b.selected(r), t, s)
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
		if b.untyped(parts[i]) && columns[i].typ.Rules.Is(dbtype.MySQLFloat) { // MySQL does not round it to a FLOAT
			parts[i] = b.cast(parts[i], row.Of(row.Double))
		}
		pair := []syntax.Expr{parts[i], values[i]}
		if common := b.unifyCompared(undefinedFunction, "a comparison with a subquery", pair); pair[1] != values[i] {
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
	bound.Array = newSubquery(sub, t, row.ArrayOf(b.typeOf(bound.X)), s)
	return &bound
}
