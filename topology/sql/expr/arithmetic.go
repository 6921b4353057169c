package expr

import (
	"math"
	"math/bits"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// operation computes with two values that are not NULL.
type operation func(u, v row.Value) row.Value

func (b *binder) arithmetic(e *syntax.Binary, x, y operand) Compiled {
	fail := b.failure(e)
	t, ok := Common(x.Type, y.Type)
	switch {
	case isDay(x.Type) || isDay(y.Type):
		return b.timeArithmetic(e, x, y)
	case ok && t.Kind == row.Varchar && e.Op == "+":
		return b.pair(t, x, y, func(u, v row.Value) row.Value { return fail.concatenated(u.Text, v.Text) })
	case !fitsNumber(x.Type) || !fitsNumber(y.Type):
		hint := ""
		if x.Type.Kind == row.Varchar || y.Type.Kind == row.Varchar {
			hint = "; CAST(… AS DOUBLE) makes a number of a text, and || joins texts"
		}
		return b.refuse(e, "%s takes numbers, not %s and %s%s", e.Op, x.Type, y.Type, hint)
	case t.Kind == row.Double:
		return b.pair(t, b.widen(x, t), b.widen(y, t), doubleOperation(e.Op, fail))
	case t.Kind == row.Decimal:
		t = decimalResult(e.Op, x.Type, y.Type)
		return b.pair(t, x, y, decimalOperation(e.Op, x.Type, y.Type, t, fail))
	}
	return b.pair(t, x, y, wholeOperation(e.Op, t.Kind, fail))
}

func fitsNumber(t row.Type) bool { return isNumber(t) || t.Kind == row.Unknown }

func (b *binder) negation(e *syntax.Unary) Compiled {
	x := b.bind(e.X)
	if x.bad() {
		return Compiled{}
	}
	if b.pgRules(x) || e.Op != "-" || x.inferred != nil {
		return b.pgUnary(e, x)
	}
	if !fitsNumber(x.Type) {
		return b.refuse(e, "- takes a number, not %s%s", x.Type, castHint(shown(e.X), x.Type, typeDouble))
	}
	return b.apply(x.Type, x, negate(x.Type, b.failure(e))).Compiled
}

func negate(t row.Type, fail failure) step {
	switch t.Kind {
	case row.Double:
		return func(v row.Value) row.Value { return row.FromFloat(-v.Float()) }
	case row.Decimal:
		return negateDecimal
	}
	return func(v row.Value) row.Value { return fail.whole(t.Kind, -v.Int(), v.Int() != math.MinInt64) }
}

// whole returns n as an INT or BIGINT, if it was computed without overflow and fits.
func (fail failure) whole(k row.Kind, n int64, ok bool) row.Value {
	if !ok || n != int64(int32(n)) && k == row.Int {
		return fail(whyOverflow)
	}
	return row.FromInt(n)
}

func wholeOperation(op string, k row.Kind, fail failure) operation {
	switch op {
	case "+":
		return func(u, v row.Value) row.Value {
			n, ok := add(u.Int(), v.Int())
			return fail.whole(k, n, ok)
		}
	case "-":
		return func(u, v row.Value) row.Value {
			n, ok := subtract(u.Int(), v.Int())
			return fail.whole(k, n, ok)
		}
	case "*":
		return func(u, v row.Value) row.Value {
			n, ok := multiply(u.Int(), v.Int())
			return fail.whole(k, n, ok)
		}
	case "/":
		return func(u, v row.Value) row.Value {
			if v.Num == 0 {
				return fail(whyZero)
			}
			return fail.whole(k, u.Int()/v.Int(), u.Int() != math.MinInt64 || v.Int() != -1)
		}
	}
	return func(u, v row.Value) row.Value {
		if v.Num == 0 {
			return fail(whyZero)
		}
		return row.FromInt(u.Int() % v.Int())
	}
}

func add(a, b int64) (int64, bool)      { return a + b, (a+b > a) == (b > 0) }
func subtract(a, b int64) (int64, bool) { return a - b, (a-b < a) == (b > 0) }

func multiply(a, b int64) (int64, bool) {
	high, low := bits.Mul64(uint64(a), uint64(b))
	signed := int64(high) - a>>63&b - b>>63&a
	return int64(low), signed == int64(low)>>63
}

// floorMod is never negative.
func floorMod(n, by int64) int64 { return (n%by + by) % by }

// double returns f, or fails if f is not finite.
func (fail failure) double(f float64) row.Value {
	if !finite(f) {
		return fail("the result is no finite number")
	}
	return row.FromFloat(f)
}

func finite(f float64) bool { return math.Abs(f) <= math.MaxFloat64 }

func doubleOperation(op string, fail failure) operation {
	switch op {
	case "+":
		return func(u, v row.Value) row.Value { return fail.double(u.Float() + v.Float()) }
	case "-":
		return func(u, v row.Value) row.Value { return fail.double(u.Float() - v.Float()) }
	case "*":
		return func(u, v row.Value) row.Value { return fail.double(u.Float() * v.Float()) }
	case "/":
		return func(u, v row.Value) row.Value {
			if v.Float() == 0 {
				return fail(whyZero)
			}
			return fail.double(u.Float() / v.Float())
		}
	}
	return func(u, v row.Value) row.Value {
		if v.Float() == 0 {
			return fail(whyZero)
		}
		return fail.double(math.Mod(u.Float(), v.Float()))
	}
}

// Times are computed within the years 1 to 9999, which every format can write and read back.
const (
	dayMs   = 24 * 60 * 60 * 1000
	firstMs = -719162 * dayMs
	endMs   = 2932897 * dayMs
)

func (fail failure) timestamp(ms int64) row.Value {
	if ms < firstMs || ms >= endMs {
		return fail(whyCalendar)
	}
	return row.FromInt(ms)
}

func (b *binder) timeArithmetic(e *syntax.Binary, x, y operand) Compiled {
	if e.Op == "+" && !isDay(x.Type) {
		x, y = y, x
	}
	fail := b.failure(e)
	onMs := wholeOperation(e.Op, row.BigInt, fail)
	// Some dialects treat an INT added to a DATE as days, so it is not accepted as milliseconds.
	isSpan := y.Type.Kind == row.BigInt || y.Type.Kind == row.Unknown || y.Type.Kind == row.Int && x.Type.Kind == row.Timestamp
	switch {
	case e.Op == "-" && x.Type.Kind == row.Date && y.Type.Kind == row.Date:
		return b.pair(typeInt, b.finiteDay(x), b.finiteDay(y), wholeOperation(e.Op, row.Int, fail))
	case e.Op == "-" && isDay(y.Type) && isInstant(x.Type):
		return b.pair(typeBigInt, b.instant(x), b.instant(y), onMs)
	case isDay(x.Type) && isSpan && (e.Op == "+" || e.Op == "-"):
		checked := step(func(v row.Value) row.Value { return fail.timestamp(v.Int()) })
		return b.pair(typeTimestamp, b.instant(x), y, func(u, v row.Value) row.Value { return checked.on(onMs(u, v)) })
	}
	return b.refuse(e, "%s does not take %s and %s; write t + INTERVAL '1 day', t - t, or DATEADD(DAYS, 1, t)", e.Op, x.Type, y.Type)
}

// isInstant reports whether a type can stand for milliseconds since 1970.
func isInstant(t row.Type) bool { return isDay(t) || isWhole(t) || t.Kind == row.Unknown }

// instant converts x to milliseconds.
func (b *binder) instant(x operand) operand {
	if x = b.finiteDay(x); x.Type.Kind == row.Date {
		return b.widen(x, typeTimestamp)
	}
	return x
}
