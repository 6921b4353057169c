package bind

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/micros"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

var (
	typeBoolean = row.Of(row.Boolean)
	typeInt     = row.Of(row.Int)
	typeBigInt  = row.Of(row.BigInt)
	typeText    = row.Of(row.Varchar)
)

// exprScope is the scope in which package expr checks resolved expressions. Its closures are never evaluated on rows.
func (b *binder) exprScope() expr.Scope {
	s := b.env.Scope
	s.Dialect, s.Resolve = b.dialect, b.leaf
	return s
}

func (b *binder) leaf(e syntax.Expr) (expr.Compiled, bool, error) {
	if !b.spend(1) {
		return expr.Compiled{}, false, b.errs[0]
	}
	switch e := e.(type) {
	case *variable:
		return expr.Column(0, e.typ), true, nil
	case *subquery:
		return expr.Column(0, e.Type), true, nil
	case *syntax.Parameter:
		if t := b.parameters[e.Number-1]; t.Kind != row.Unknown {
			return expr.Column(0, t), true, nil
		}
		return expr.Untyped(func(t row.Type) { b.infer(e, t) }), true, nil
	}
	return expr.Compiled{}, false, nil
}

func (b *binder) parameter(p *syntax.Parameter) syntax.Expr {
	if p.Number < 1 || p.Number > maxParameters || b.view != nil {
		return b.refuse(undefinedParameter, p.Pos, "there is no parameter $%d", p.Number)
	}
	for len(b.parameters) < p.Number {
		b.parameters = append(b.parameters, row.Type{})
	}
	return p
}

// infer gives a parameter the type of the first place that needs one.
func (b *binder) infer(p *syntax.Parameter, t row.Type) {
	if t.Kind == row.Decimal && b.postgres() { // a column's scale must not round what it is compared with
		t = row.Of(row.Numeric)
	}
	if b.parameters[p.Number-1].Kind == row.Unknown {
		t.Postgres, _, _ = strings.Cut(t.Postgres, "(")
		t = micros.Mark(t, func(t *row.Type) { t.Millis, t.RoundTo = false, 0 })
		b.parameters[p.Number-1], b.inferred = t, true
	}
}

// typeOf checks a resolved expression.
func (b *binder) typeOf(e syntax.Expr) row.Type {
	if v, ok := e.(*variable); ok {
		return v.typ
	}
	c, err := expr.Bind(e, b.exprScope())
	if err != nil {
		b.fail(err)
	}
	if !b.bounded(c.Type, 0) {
		return row.Type{}
	}
	return c.Type
}

// bounded counts the parts of a type as work, since each query can double the size of a STRUCT.
func (b *binder) bounded(t row.Type, depth int) bool {
	if depth > maxNesting {
		b.tooComplex()
		return false
	}
	if t.Element != nil {
		return b.bounded(*t.Element, depth+1)
	}
	return b.spend(16*len(t.Fields)) && !slices.ContainsFunc(t.Fields, func(f row.Column) bool { return !b.bounded(f.Type, depth+1) })
}

// untyped reports whether e takes the type that its place needs.
func (b *binder) untyped(e syntax.Expr) bool {
	switch e := e.(type) {
	case *syntax.Literal:
		return e.Type.Kind == row.Unknown || e.Type.Kind == row.Varchar && b.postgres()
	case *syntax.Parameter:
		return b.parameters[e.Number-1].Kind == row.Unknown
	}
	return false
}

// cast returns e with the type t.
func (b *binder) cast(e syntax.Expr, t row.Type) syntax.Expr {
	from := b.typeOf(e)
	if t.Kind == row.Unknown || t.RoundTo == 0 && from.Equal(t) && expr.SameRules(from, t) &&
		(t.Kind != row.Timestamp || from.Postgres == t.Postgres) {
		return e
	}
	e = &syntax.Cast{Pos: e.Position(), X: e, Type: t}
	b.typeOf(e)
	return e
}

// unify casts expressions, in place, to their common type.
func (b *binder) unify(code, what string, list []syntax.Expr) row.Type {
	return b.unifyBy(expr.ResultType, code, what, list)
}

// unifyCompared is unify for the operands of a comparison.
func (b *binder) unifyCompared(code, what string, list []syntax.Expr) row.Type {
	return b.unifyBy(func(_, common row.Type) row.Type { return common }, code, what, list)
}

func (b *binder) unifyBy(choose func(first, common row.Type) row.Type, code, what string, list []syntax.Expr) (common row.Type) {
	for _, e := range list {
		if b.untyped(e) {
			continue
		}
		t := b.typeOf(e)
		wider, ok := b.exprScope().Common(common, t)
		if !ok {
			b.refuse(code, e.Position(), "%s cannot match %s with %s; CAST one of them", what, common, t)
			return common
		}
		common = choose(common, wider)
	}
	if common.Kind == row.Unknown {
		common = typeText
	}
	if slices.ContainsFunc(list, b.untyped) {
		common.Rules = common.Rules.Unlimited()
	}
	for i, e := range list {
		list[i] = b.cast(e, common)
	}
	return common
}

// count casts a number of rows to BIGINT.
func (b *binder) count(code, what string, e syntax.Expr) syntax.Expr {
	if t := b.typeOf(e); !b.untyped(e) && !isNumber(t) {
		return b.refuse(code, e.Position(), "%s takes a number, and this is %s", what, t)
	}
	return b.cast(e, typeBigInt)
}

func isNumber(t row.Type) bool {
	return slices.Contains([]row.Kind{row.Int, row.BigInt, row.Decimal, row.Numeric, row.Double}, t.Kind)
}
