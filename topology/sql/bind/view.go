package bind

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// inlineView binds a reference to a view.
func (b *binder) inlineView(v *View, name syntax.Name) *result {
	defer func(outer mode) { b.mode = outer }(b.mode)
	b.dialect, b.records, b.view, b.public = syntax.Postgres, false, cmp.Or(b.view, &name), v.Public
	return b.renamed(b.typed(b.query(v.Query, nil, nil)), name, v.Columns)
}

// relocated moves an expression node of a view to the view's name, since positions refer to the text of the statement.
func (b *binder) relocated(e syntax.Expr) syntax.Expr {
	if b.view == nil {
		return e
	}
	original := reflect.ValueOf(e).Elem()
	moved := reflect.New(original.Type())
	moved.Elem().Set(original)
	moved.Elem().FieldByName("Pos").Set(reflect.ValueOf(b.view.Pos))
	return moved.Interface().(syntax.Expr)
}

// inDialect makes an expression of a view keep its meaning in a plan of the other dialect. What means the same in both stays as it
// is, so that package rewrite still finds equations and bounds.
func (b *binder) inDialect(e syntax.Expr) syntax.Expr {
	if e == nil || b.dialect == b.env.Scope.Dialect {
		return e
	}
	if b.sameInBothDialects(e) {
		return withOperands(e, b.inDialect)
	}
	identity := call(e.Position(), "COALESCE", e)
	identity.Dialect = b.dialect
	return identity
}

// sameInBothDialects looks at the top node of e only.
func (b *binder) sameInBothDialects(e syntax.Expr) bool {
	switch e := e.(type) {
	case *variable, *syntax.Literal, *subquery:
		return true
	case *syntax.Unary:
		return e.Op == "NOT" && !b.untyped(e.X)
	case *syntax.Quantified:
		_, rows := e.Array.(*subquery)
		return rows && e.Op == "=" && b.comparedAlike(e.X, e.X)
	case *syntax.Binary:
		return e.Op == "AND" || e.Op == "OR" || slices.Contains(comparisons, e.Op) && b.comparedAlike(e.X, e.Y)
	}
	return false
}

func (b *binder) comparedAlike(x, y syntax.Expr) bool {
	switch t, u := b.typeOf(x), b.typeOf(y); t.Kind {
	case row.Int, row.BigInt:
		return u.Kind == row.Int || u.Kind == row.BigInt
	case row.Varchar, row.Boolean, row.Date, row.Timestamp, row.Decimal:
		return t.Kind == u.Kind && t.Postgres == u.Postgres
	}
	return false
}
