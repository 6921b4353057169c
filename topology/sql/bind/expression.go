package bind

import (
	"github.com/millstream-io/millstream/topology/sql/expr"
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
	e = b.storableCast(b.relocated(b.withoutIdleCollate(e)))
	if cast, ok := e.(*syntax.Cast); ok {
		e = b.ruledCast(cast)
	}
	switch e := e.(type) {
	case *syntax.Literal:
		b.spend(len(e.Value.Text) / bytesPerWork)
		return e
	case *syntax.ColumnRef:
		return b.columnRef(e, s)
	case *syntax.Field:
		if table, ok := e.X.(*syntax.ColumnRef); ok {
			if r, _ := b.qualifiedTable(table, s); r != nil {
				return b.columnRef(&syntax.ColumnRef{Pos: table.Pos, Schema: table.Of, Of: table.Name, Name: e.Name}, s)
			}
		}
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
	case *syntax.Binary:
		if e.Op == "AND" || e.Op == "OR" {
			return withOperands(e, func(operand syntax.Expr) syntax.Expr { return b.truth(b.resolve(operand, s)) })
		}
	case *syntax.Case:
		defer func(outer clause) { s.clause = outer }(s.clause)
		if s.clause.sets && b.postgres() {
			s.clause.name, s.clause.sets = "CASE", false
		}
	}
	return b.timesAsMilliseconds(b.resolveOperands(e, s))
}

// truth makes an untyped operand of AND or OR a BOOLEAN, since backends evaluate such operands on their own.
func (b *binder) truth(e syntax.Expr) syntax.Expr {
	if b.untyped(e) {
		return b.cast(e, typeBoolean)
	}
	return e
}

func (b *binder) resolveOperands(e syntax.Expr, s *scope) syntax.Expr {
	return withOperands(e, func(operand syntax.Expr) syntax.Expr { return b.resolve(operand, s) })
}
