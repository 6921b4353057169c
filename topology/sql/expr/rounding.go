package expr

import (
	"math"
	"math/big"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// farPlaces is further from the point than any digit of a DOUBLE.
const farPlaces = 400

func abs(c *call) Compiled {
	x := c.args[0]
	if x.Type.Kind == row.Double {
		return c.apply(x.Type, x, func(v row.Value) row.Value { return row.FromFloat(math.Abs(v.Float())) }).Compiled
	}
	negated := negate(x.Type, c.fail)
	return c.apply(x.Type, x, func(v row.Value) row.Value {
		if v.Int() < 0 || strings.HasPrefix(v.Text, "-") {
			return negated(v)
		}
		return v
	}).Compiled
}

// toWhole is CEIL if up, or else FLOOR.
func toWhole(up bool) func(*call) Compiled {
	return func(c *call) Compiled {
		x, cut := c.args[0], math.Floor
		if up {
			cut = math.Ceil
		}
		switch x.Type.Kind {
		case row.Double:
			return c.apply(x.Type, x, func(v row.Value) row.Value { return row.FromFloat(cut(v.Float()) + 0) }).Compiled
		case row.Decimal:
			t, unit := decimalOf(wholeDigits(x.Type)+1, 0), power(x.Type.Scale)
			return c.apply(t, x, func(v row.Value) row.Value {
				n, rest := new(big.Int).DivMod(unscaled(v), unit, new(big.Int))
				if up && rest.Sign() != 0 {
					n.Add(n, big.NewInt(1))
				}
				return c.fail.decimal(n, t)
			}).Compiled
		}
		return x.Compiled
	}
}

// round rounds halves upwards, as ksqlDB does: -1.5 becomes -1.
func round(c *call) Compiled {
	x := c.args[0]
	switch {
	case x.Type.Kind == row.Decimal:
		return roundDecimal(c)
	case x.Type.Kind != row.Double:
		return c.strict(typeBigInt, func(a values) row.Value {
			if a[1].Int() >= 0 {
				return a[0]
			}
			n := roundAt(unscaled(a[0]), 0, a[1].Int())
			return c.fail.whole(row.BigInt, n.Int64(), n.IsInt64())
		})
	case len(c.args) == 1:
		whole := numberStep(typeDouble, typeBigInt, c.fail)
		return c.apply(typeBigInt, x, func(v row.Value) row.Value {
			f := math.Floor(v.Float())
			if v.Float()-f >= 0.5 {
				f++
			}
			return whole(row.FromFloat(f))
		}).Compiled
	}
	return c.strict(typeDouble, func(a values) row.Value { return c.fail.double(roundDouble(a[0].Float(), a[1].Int())) })
}

func roundDecimal(c *call) Compiled {
	from := c.args[0].Type
	scale := 0
	if len(c.args) == 2 {
		if scale = from.Scale; c.args[1].Constant {
			scale = int(min(max(c.args[1].Eval(nil).Int(), 0), int64(scale)))
		}
	}
	t := decimalOf(wholeDigits(from)+1, scale)
	return c.strict(t, func(a values) row.Value {
		return c.fail.decimal(shift(roundAt(unscaled(a[0]), from.Scale, a[1].Int()), scale-from.Scale), t)
	})
}

// roundAt rounds n, which has a scale, to a number of decimal places.
func roundAt(n *big.Int, scale int, places int64) *big.Int {
	if places >= int64(scale) {
		return n
	}
	unit := power(scale - int(max(places, -farPlaces)))
	n.Add(n, new(big.Int).Rsh(unit, 1))
	return n.Mul(n.Div(n, unit), unit)
}

// roundDouble rounds the shortest decimal form of f, as text. So 1.005 rounds up, although its binary value is slightly lower.
func roundDouble(f float64, places int64) float64 {
	if !finite(f) || places > farPlaces {
		return f
	}
	places = max(places, -farPlaces)
	var room [32]byte
	mantissa, exponent, _ := strings.Cut(string(strconv.AppendFloat(room[:0], f, 'e', -1, 64)), "e")
	_, fraction, _ := strings.Cut(mantissa, ".")
	e, _ := strconv.Atoi(exponent)
	dropped := len(fraction) - e - int(places)
	if dropped <= 0 {
		return f
	}
	if dropped > smallDigits {
		return 0
	}
	n := digitsOf(mantissa) + tens[dropped]/2
	n = (n - floorMod(n, tens[dropped])) / tens[dropped]
	f, _ = strconv.ParseFloat(string(strconv.AppendInt(append(strconv.AppendInt(room[:0], n, 10), 'e'), -places, 10)), 64)
	return f
}

// digitsOf reads the at most 17 digits of a mantissa.
func digitsOf(mantissa string) int64 {
	n, _ := small(row.FromText(mantissa), 0)
	return n
}
