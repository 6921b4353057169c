package expr

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// ordering compares two values that are not NULL: -1, 0 or 1.
type ordering func(u, v row.Value) int

// match is the comparison of a value x with an operand y. x is separate, since IN, BETWEEN and CASE evaluate it once for several
// operands.
type match struct {
	left  step // converts x for order
	y     operand
	order ordering
}

// with compares v, a value of x, with y. It reports false if one of them is NULL.
func (m *match) with(b *binder, v row.Value, r row.Row) (order int, known bool) {
	u, w := m.left.on(v), m.y.Eval(r)
	if !u.Set || !w.Set {
		return 0, false
	}
	b.reading(len(u.Text) + len(w.Text))
	return m.order(u, w), true
}

// holds gives each operator's result for less, equal and greater.
var holds = map[string][3]bool{
	"=": {false, true, false}, "<>": {true, false, true}, "IS DISTINCT FROM": {true, false, true},
	"<": {true, false, false}, "<=": {true, true, false}, ">": {false, false, true}, ">=": {false, true, true},
}

func (b *binder) comparison(e *syntax.Binary, x, y operand) Compiled {
	is := holds[e.Op]
	m, ok := b.match(e, x, y, is[0] != is[2])
	if !ok {
		return Compiled{}
	}
	x = b.apply(m.y.Type, x, m.left)
	if e.Op == "IS DISTINCT FROM" {
		return b.fold(typeBoolean, func(r row.Row) row.Value {
			u, v := x.Eval(r), m.y.Eval(r)
			b.reading(len(u.Text) + len(v.Text))
			return row.FromBool(u.Set != v.Set || u.Set && m.order(u, v) != 0)
		}, x, m.y)
	}
	order := m.order
	return b.pair(typeBoolean, x, m.y, func(u, v row.Value) row.Value { return row.FromBool(is[order(u, v)+1]) })
}

// match decides how x and y are compared: by less and greater if ordered, or else only whether they are equal.
func (b *binder) match(at syntax.Expr, x, y operand, ordered bool) (m match, ok bool) {
	if !ordered && !x.Constant && !y.Constant {
		b.scope.Equates(x.Type, y.Type)
	}
	switch {
	case HasRules(x.Type) || HasRules(y.Type):
		return b.ruledMatch(at, x, y, ordered)
	case b.pgRules(x, y) || x.inferred != nil || y.inferred != nil:
		return b.pgMatch(at, x, y)
	case isTextConstant(y) && isMoment(timeType(x)):
		v, ok := b.parseMoment(y, timeType(x))
		return match{nil, operand{constant(x.Type, v), y.e}, orderTimes}, ok
	case isTextConstant(x) && isMoment(timeType(y)):
		v, ok := b.parseMoment(x, timeType(y))
		return match{func(row.Value) row.Value { return v }, y, orderTimes}, ok
	case isWhole(x.Type) && y.Type.Kind == row.Timestamp, x.Type.Kind == row.Timestamp && isWhole(y.Type):
		return match{nil, y, orderWhole}, true
	case isWhole(x.Type) && y.Type.Kind == row.Decimal:
		return match{nil, y, orderWholeAndDecimal(y)}, true
	case x.Type.Kind == row.Decimal && isWhole(y.Type):
		order := orderWholeAndDecimal(x)
		return match{nil, y, func(u, v row.Value) int { return -order(v, u) }}, true
	case x.Type.Kind == row.Decimal && y.Type.Kind == row.Decimal:
		return match{nil, y, orderOf(x.Type)}, true
	}
	t, ok := Common(x.Type, y.Type)
	if !ok {
		b.refuse(at, "%s cannot be compared with %s%s", x.Type, y.Type, comparisonHint(x, y))
		return m, false
	}
	if ordered && t.Nested() {
		b.refuse(at, "%s has no order; = and <> compare it, or compare its parts", t)
		return m, false
	}
	left, _ := converter{how: widening, fail: b.failure(at)}.step(x.Type, t)
	return match{left, b.widen(y, t), orderOf(t)}, true
}

func isTextConstant(o operand) bool { return o.Constant && o.Type.Kind == row.Varchar }

// timeType returns the type of x, but TIMESTAMP for the columns that hold a time in a BIGINT.
func timeType(x operand) row.Type {
	if c, ok := x.e.(*syntax.ColumnRef); ok && x.Type.Kind == row.BigInt &&
		slices.ContainsFunc([]string{"ROWTIME", "WINDOWSTART", "WINDOWEND"}, c.Name.Matches) {
		return typeTimestamp
	}
	return x.Type
}

func comparisonHint(x, y operand) string {
	if x.Type.Kind == row.Varchar {
		x, y = y, x
	}
	switch {
	case isNumber(x.Type) && isTextConstant(y):
		return "; write a number without quotes, or CAST(" + shown(x.e) + " AS VARCHAR)"
	case isNumber(x.Type) && x.Constant && y.Type.Kind == row.Varchar:
		return castHint(shown(y.e), y.Type, typeDouble) + ", or the number in single quotes"
	}
	return castHint(shown(y.e), y.Type, x.Type)
}

func orderWhole(u, v row.Value) int { return cmp.Compare(u.Int(), v.Int()) }

// orderOf gives nested types an ordering that only distinguishes equal from unequal.
func orderOf(t row.Type) ordering {
	switch {
	case isKeyed(t):
		return func(u, v row.Value) int { return row.Compare(t, u, v) }
	case t.Kind == row.Double:
		return func(u, v row.Value) int { return cmp.Compare(-v.Float(), -u.Float()) } // as row.Compare: NaN is above all
	case t.Kind == row.Timestamp || t.Kind == row.Time:
		return orderTimes
	case t.Kind == row.Decimal || pgOnly(t):
		return func(u, v row.Value) int { return row.Compare(t, u, v) }
	case t.Kind == row.Varchar || t.Kind == row.Bytes || t.Nested():
		return func(u, v row.Value) int { return strings.Compare(u.Text, v.Text) }
	}
	return orderWhole
}

// orderWholeAndDecimal compares an integer with a value of decimal, without making a DECIMAL of the former.
func orderWholeAndDecimal(decimal operand) ordering {
	if decimal.Constant {
		t := thresholdOf(decimal.Eval(nil).Text)
		return func(u, _ row.Value) int { return t.order(u.Int()) }
	}
	return func(u, v row.Value) int { return thresholdOf(v.Text).order(u.Int()) }
}

// canonical returns the step that makes equal values of t identical under ==, or nil if they already are.
func canonical(t row.Type) step {
	if pgOnly(t) || isKeyed(t) {
		return pgCanonical(t)
	}
	if t.Kind != row.Double {
		return nil
	}
	return func(v row.Value) row.Value {
		switch f := v.Float(); {
		case f == 0:
			return row.FromFloat(0)
		case math.IsNaN(f):
			return row.FromFloat(math.NaN())
		}
		return v
	}
}

// matchAll matches x with each of others.
func (b *binder) matchAll(x operand, others []operand, ordered bool) ([]match, bool) {
	if x.bad() || anyBad(others...) {
		return nil, false
	}
	matches := make([]match, len(others))
	for i, y := range others {
		var ok bool
		if matches[i], ok = b.match(y.e, x, y, ordered); !ok {
			return nil, false
		}
	}
	return matches, true
}

func (b *binder) between(e *syntax.Between) Compiled {
	all := b.bindAll(e.X, e.Low, e.High)
	bounds, ok := b.matchAll(all[0], all[1:], true)
	if !ok {
		return Compiled{}
	}
	x := all[0].Eval
	return b.fold(typeBoolean, func(r row.Row) row.Value {
		v := x(r)
		low, lowKnown := bounds[0].with(b, v, r)
		high, highKnown := bounds[1].with(b, v, r)
		switch {
		case low < 0 || high > 0:
			return row.FromBool(false)
		case lowKnown && highKnown:
			return row.FromBool(true)
		}
		return null
	}, all...)
}

func (b *binder) in(e *syntax.In) Compiled {
	x, list := b.bind(e.X), b.bindAll(e.List...)
	canonicalOf := canonical
	if b.scope.postgres() && !x.bad() && !anyBad(list...) {
		x, canonicalOf = b.pgUnifyIn(x, list), pgCanonical
	}
	matches, ok := b.matchAll(x, list, false)
	if !ok {
		return Compiled{}
	}
	x = b.using(x, x.Type, dbtype.Equality)
	same, set := canonicalOf(x.Type), map[row.Value]bool{}
	matches = slices.DeleteFunc(matches, func(m match) bool {
		key, ok := m.key(x.Type)
		if key.Set {
			set[same.on(key)] = true
		}
		return ok
	})
	return b.fold(typeBoolean, func(r row.Row) row.Value {
		v, otherwise := x.Eval(r), row.FromBool(false)
		if !v.Set {
			return null
		}
		if b.reading(len(v.Text)); set[same.on(v)] {
			return row.FromBool(true)
		}
		for i := range matches {
			if order, known := matches[i].with(b, v, r); !known {
				otherwise = null
			} else if order == 0 {
				return row.FromBool(true)
			}
		}
		return otherwise
	}, append(list, x)...)
}

// key returns the one value of type t that equals y, or NULL if none does. It returns false if that depends on the row.
func (m *match) key(t row.Type) (row.Value, bool) {
	if !m.y.Constant || m.left != nil || !m.y.Eval(nil).Set || (pgOnly(t) || pgOnly(m.y.Type)) && !t.Equal(m.y.Type) {
		return null, false
	}
	if !SameKeys(t, m.y.Type) {
		return null, false
	}
	v := m.y.Eval(nil)
	if t.Kind != row.Decimal && m.y.Type.Kind != row.Decimal {
		return v, true
	}
	if key := numberStep(m.y.Type, t, func(string) row.Value { return null }).on(v); key.Set && m.order(key, v) == 0 {
		return key, true
	}
	return null, true
}
