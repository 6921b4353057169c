package bind

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// A subquery in an expression is bound with the enclosing scope as its parent. A column that it finds there is in none
// of its nodes' inputs, so it becomes a rel.Outer, and is listed in table.free. When the subquery is complete, those
// columns are numbered, and become its arguments. They are expressions of the enclosing query, so one from further out
// becomes an outer value there in turn. For SELECT (SELECT max(b) FROM u WHERE u.a = s.a) FROM s:
//
//	Project subquery(s.a)
//	  Subquery
//	    Aggregate MAX(u.b)
//	      Filter u.a = outer#1
//	        Scan u
//	  Scan s
//
// Special cases:
//   - GROUP BY and ORDER BY reuse an earlier subquery of their SELECT that has the same text. Two bindings would never
//     be equal, so the selected one would not be recognized as the group.
//   - A subquery has PostgreSQL's operators in both dialects, so an aggregate of no rows has a row.
//   - ANY and ALL convert both sides to common types here, so that the backends can hash or join them.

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
	mayRepeatItem := s.clause == groupByClause || s.clause == orderByClause
	if q := s.selection; q != nil && mayRepeatItem && q.subqueries[written] != nil {
		return q.subqueries[written]
	}
	r := b.nested(e.Query, s)
	t := typeBoolean
	name := string(e.Kind)
	switch {
	case e.Kind == syntax.ExistsSubquery: // it may have any number of columns
	case len(r.names) != 1:
		return b.refuse(syntaxError, e.Pos, "this subquery has to return one column, not %d", len(r.names))
	case e.Kind == syntax.ArraySubquery:
		t = row.ArrayOf(r.columns[0].typ)
	default:
		t = r.columns[0].typ
		name = r.names[0]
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
	r := b.nested(sub.Query, s)
	parts := []syntax.Expr{bound.X}
	// (a, b) is compared part by part with the subquery's columns, unless its only column is itself a STRUCT.
	tuple, ok := bound.X.(*syntax.Construct)
	isTuple := ok && tuple.Kind == row.Struct
	returnsOneStruct := len(r.names) == 1 && r.columns[0].typ.Kind == row.Struct
	if isTuple && len(r.names) > 0 && !returnsOneStruct {
		parts = tuple.Parts
	}
	if len(parts) != len(r.names) {
		return b.refuse(syntaxError, e.Pos, "the two sides differ in their number of columns: %d and %d", len(parts), len(r.names))
	}
	t := b.selected(r)
	columns := slices.Clone(t.columns)
	values := variables(t.columns, e.Pos)
	for i := range parts {
		if b.untyped(parts[i]) && columns[i].typ.Rules.Is(dbtype.MySQLFloat) { // MySQL does not round it to a FLOAT
			parts[i] = b.cast(parts[i], row.Of(row.Double))
		}
		pair := []syntax.Expr{parts[i], values[i]}
		common := b.unifyCompared(undefinedFunction, "a comparison with a subquery", pair)
		if wasConverted := pair[1] != values[i]; wasConverted {
			columns[i] = b.newColumn(r.names[i], common)
		}
		parts[i] = pair[0]
		values[i] = pair[1]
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
