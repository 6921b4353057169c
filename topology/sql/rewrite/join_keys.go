package rewrite

import (
	"math"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// equation is x = y or x IS NOT DISTINCT FROM y, between values of equal types.
type equation struct {
	x, y      syntax.Expr
	nullEqual bool
}

func (q equation) expr() syntax.Expr {
	if q.nullEqual {
		return not(binary(q.x, distinctFrom, q.y))
	}
	return binary(q.x, "=", q.y)
}

// equationOf reads e as an equation whose operands fit, in one order or the other. It adds the casts that the comparison implies.
func (r *rewriter) equationOf(e syntax.Expr, fit func(x, y syntax.Expr) bool) (q equation, ok bool) {
	inner, negated := withoutNot(e)
	b, ok := inner.(*syntax.Binary)
	if !ok || negated && b.Op != distinctFrom || !negated && b.Op != "=" || has[*rel.Subplan](e) {
		return q, false
	}
	// ksqlDB's joins evaluate each side of ON once for a row, also if it calls a user-defined function.
	if !r.ksql && !r.stable(e) {
		return q, false
	}
	if q = (equation{b.X, b.Y, negated}); !fit(q.x, q.y) {
		if q.x, q.y = q.y, q.x; !fit(q.x, q.y) {
			return q, false
		}
	}
	xType, yType := r.typeOf(q.x), r.typeOf(q.y)
	common, ok := r.keyType(xType, yType)
	q.x, q.y = converted(q.x, xType, common), converted(q.y, yType, common)
	return q, ok && r.typeOf(q.expr()).Kind == row.Boolean
}

// keyType returns a type in which values of a and b are equal exactly if = says so.
func (r *rewriter) keyType(a, b row.Type) (_ row.Type, ok bool) {
	both := func(kinds ...row.Kind) bool { return slices.Contains(kinds, a.Kind) && slices.Contains(kinds, b.Kind) }
	switch {
	case a.Kind == row.Unknown, expr.PaddedWithoutRules(a), expr.PaddedWithoutRules(b):
	case sameValues(a, b):
		return a, true
	case both(row.Int, row.BigInt):
		return row.Of(row.BigInt), true
	case both(row.Int, row.BigInt, row.Decimal, row.Numeric):
		if t, ok := r.compiler.Scope.Common(a, b); ok && t.Kind == row.Decimal && t.Precision < row.MaxPrecision {
			return t, true
		}
		return row.Of(row.Numeric), true
	case both(row.Int, row.BigInt, row.Decimal, row.Numeric, row.Double):
		return row.Of(row.Double), true
	case both(row.Date, row.Timestamp), a.Equal(b) && !expr.SameKeys(a, b):
		return r.compiler.Scope.Common(a, b)
	}
	return a, false
}

// sameValues reports whether two types need no conversion. That between timestamps with and without a zone depends on the session.
func sameValues(a, b row.Type) bool {
	return a.Equal(b) && expr.SameKeys(a, b) && (a.Kind != row.Timestamp || a.Postgres == b.Postgres)
}

func converted(e syntax.Expr, from, to row.Type) syntax.Expr {
	if sameValues(from, to) {
		return e
	}
	return &syntax.Cast{Pos: e.Position(), X: e, Type: to}
}

// joinEquation reads e as an equation between the columns before middle, in x, and the others, in y.
func (r *rewriter) joinEquation(e syntax.Expr, middle int) (equation, bool) {
	return r.equationOf(e, func(x, y syntax.Expr) bool {
		return has[*rel.Ref](x) && has[*rel.Ref](y) && readsOnly(x, 0, middle) && readsOnly(y, middle, math.MaxInt)
	})
}

// narrowed converts x instead of y if y is an INT, since a temporal join needs the key as its table stores it.
func narrowed(q equation) equation {
	cast, ok := q.y.(*syntax.Cast)
	if !ok || q.nullEqual || cast.Type.Kind != row.BigInt {
		return q
	}
	key, ok := cast.X.(*rel.Ref)
	if !ok || key.Type.Kind != row.Int {
		return q
	}
	at, to := q.x.Position(), row.Of(row.Int)
	limit := func(n int64) syntax.Expr { return &syntax.Literal{Pos: at, Type: to, Value: row.FromInt(n)} }
	fits := &syntax.Between{Pos: at, X: q.x, Low: limit(math.MinInt32), High: limit(math.MaxInt32)}
	return equation{x: &syntax.Case{Pos: at, Whens: []syntax.When{{If: fits, Then: &syntax.Cast{Pos: at, X: q.x, Type: to}}}}, y: key}
}

// findKeys moves the equations and time bounds of a join's Condition to its Keys and Bounds.
func (r *rewriter) findKeys(n *rel.Node) *rel.Node {
	op, ok := n.Op.(*rel.Join)
	if !ok || op.Condition == nil {
		return n
	}
	j, middle := *op, width(n.Inputs[0])
	var equations []equation
	_, rest := split(rel.Conjuncts(j.Condition), func(e syntax.Expr) bool {
		q, ok := r.joinEquation(e, middle)
		if op.AsOf != nil {
			q = narrowed(q)
		}
		if ok = ok && (is[*rel.Ref](q.y) || fitsRight(op, q.y) || op.Lookup && op.AsOf == nil && op.Lateral == nil); ok {
			equations = append(equations, q)
		}
		return ok
	})
	// A day has 24 hours only in UTC, and ad-hoc queries may have another zone.
	if j.Bounds == nil && !looksUp(op) && r.dataflow {
		j.Bounds, rest = r.timeBounds(rest, middle)
	}
	j.Condition = rel.And(rest...)
	left, xs := r.computed(n.Inputs[0], mapped(equations, func(q equation) syntax.Expr { return q.x })...)
	right, ys := r.computed(n.Inputs[1], mapped(equations, func(q equation) syntax.Expr { return shifted(q.y, -middle) })...)
	keyed, at := widened(edited(n, func(n *rel.Node) { n.Op = &j }), left, right)
	op = keyed.Op.(*rel.Join)
	for i, q := range equations {
		op.Keys = append(op.Keys, rel.JoinKey{Left: xs[i], Right: ys[i], NullEqual: q.nullEqual})
	}
	return selected(keyed, at)
}
