package rewrite

import (
	"math"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// A join without keys compares every pair of rows. findKeys turns each equation of its condition that has one input on
// each side into a key, by which the backends hash and partition. A key is a pair of columns of one type. So a Project
// below the join computes the operands that are expressions, and the casts that = implies:
//
//	Join inner where s.c + 1 = u.b AND s.a < u.a         Join inner on k = u.b where s.a < u.a
//	  Scan s                                         →     Project s.*, CAST(s.c + 1 AS BIGINT) AS k
//	  Scan u                                                 Scan s
//	                                                       Scan u
//
// An equation stays in the condition if:
//   - it has a subquery;
//   - it is not stable, since a key is computed once for a row and not for each pair. A continuous query in the dialect
//     ksql makes it a key anyway, as ksqlDB does;
//   - no type has equal keys exactly for the values that = takes for equal (keyType);
//   - its right operand is computed, and the join is temporal. That input must stay a Scan, whose versions the join
//     reads. A lookup join may have computed keys, since it can store its right input by them;
//   - its right operand reads an outer value, and the join is lateral. Within that input, the value means another one.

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
	b, nullEqual, ok := asEquality(e)
	if !ok || has[*rel.Subplan](e) {
		return q, false
	}
	// ksqlDB's joins evaluate each side of ON once for a row, also if it calls a user-defined function.
	if !r.ksql && !r.stable(e) {
		return q, false
	}
	q = equation{x: b.X, y: b.Y, nullEqual: nullEqual}
	if !fit(q.x, q.y) {
		q = equation{x: b.Y, y: b.X, nullEqual: nullEqual}
		if !fit(q.x, q.y) {
			return q, false
		}
	}
	xType := r.typeOf(q.x)
	yType := r.typeOf(q.y)
	common, ok := r.keyType(xType, yType)
	q.x = converted(q.x, xType, common)
	q.y = converted(q.y, yType, common)
	return q, ok && r.typeOf(q.expr()).Kind == row.Boolean // the casts must compile
}

// keyType returns a type in which values of a and b are equal exactly if = says so.
func (r *rewriter) keyType(a, b row.Type) (_ row.Type, ok bool) {
	both := func(kinds ...row.Kind) bool { return slices.Contains(kinds, a.Kind) && slices.Contains(kinds, b.Kind) }
	switch {
	case a.Kind == row.Unknown: // NULL, or an expression that does not compile on its own
	case expr.PaddedWithoutRules(a), expr.PaddedWithoutRules(b): // = ignores the padding, and keys would not
	case sameValues(a, b):
		return a, true
	case both(row.Int, row.BigInt):
		return row.Of(row.BigInt), true
	case both(row.Int, row.BigInt, row.Decimal, row.Numeric):
		// A DECIMAL of the greatest precision may lack digits of one side. A NUMERIC has room for both.
		t, ok := r.compiler.Scope.Common(a, b)
		if holdsBoth := ok && t.Kind == row.Decimal && t.Precision < row.MaxPrecision; holdsBoth {
			return t, true
		}
		return row.Of(row.Numeric), true
	case both(row.Int, row.BigInt, row.Decimal, row.Numeric, row.Double):
		return row.Of(row.Double), true
	case both(row.Date, row.Timestamp), a.Equal(b) && !expr.SameKeys(a, b): // such as texts of two collations
		return r.compiler.Scope.Common(a, b)
	}
	return a, false
}

// sameValues reports whether two types need no conversion. That between timestamps with and without a zone depends on the session.
func sameValues(a, b row.Type) bool {
	differInZone := a.Kind == row.Timestamp && a.Postgres != b.Postgres
	return a.Equal(b) && expr.SameKeys(a, b) && !differInZone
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
		readsLeft := has[*rel.Ref](x) && readsOnly(x, 0, middle)
		readsRight := has[*rel.Ref](y) && readsOnly(y, middle, math.MaxInt)
		return readsLeft && readsRight
	})
}

// withIntKey converts x instead of y if y is an INT, since a temporal join needs the key as its table stores it:
//
//	s.b = CAST(t.a AS BIGINT)   →   CASE WHEN s.b BETWEEN -2147483648 AND 2147483647 THEN CAST(s.b AS INT) END = t.a
//
// A value out of range becomes NULL, and matches nothing. That would be wrong for IS NOT DISTINCT FROM, which stays as
// it is.
func withIntKey(q equation) equation {
	cast, ok := q.y.(*syntax.Cast)
	if widensKey := ok && cast.Type.Kind == row.BigInt; !widensKey || q.nullEqual {
		return q
	}
	key, ok := cast.X.(*rel.Ref)
	if !ok || key.Type.Kind != row.Int {
		return q
	}
	at := q.x.Position()
	to := row.Of(row.Int)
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
	j := *op
	middle := width(n.Inputs[0])
	isPlainLookup := op.Lookup && op.AsOf == nil && op.Lateral == nil
	var equations []equation
	_, rest := split(rel.Conjuncts(j.Condition), func(e syntax.Expr) bool {
		q, ok := r.joinEquation(e, middle)
		if !ok {
			return false
		}
		if op.AsOf != nil {
			q = withIntKey(q)
		}
		isKey := is[*rel.Ref](q.y) || canMoveRight(op, q.y) || isPlainLookup
		if isKey {
			equations = append(equations, q)
		}
		return isKey
	})
	// WITHIN has set its own bounds, and a lookup or temporal join has no use for any. The batch evaluator gets none: a
	// day has 24 hours only in UTC, and ad-hoc queries may have another zone.
	if wantsBounds := j.Bounds == nil && !isLookup(op) && r.dataflow; wantsBounds {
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
