package expr

import (
	"cmp"
	"math"
	"math/big"

	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
	"github.com/millstream-io/millstream/topology/sql/internal/numeric"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// A view removes a retracted row from its sums by subtracting it. The sums here are exact, so their results depend only
// on the rows that are present, whatever was added and removed before. Each type needs something else for that:
//
//	type       add           then remove     a plain sum gives     here
//	DOUBLE     1e16, 1       1e16            0                     1, since the rounding error is kept too (floatSum)
//	NUMERIC    1.5, 2.25     2.25            1.50                  1.5, since the values are counted by scale (numericSum)
//
// Special cases:
//   - The state counts its rows, since a sum of no rows is NULL and not 0.
//   - Infinities and NaN are counted and not added, because no subtraction would remove them again.
//   - An INTERVAL sums its months, days and time apart, since they do not convert into each other.
//   - Exact sums also merge exactly, so partial sums of several tasks can be combined in any order.

// signedChange adds a value to a state for the sign 1, and removes it for -1.
type signedChange func(state row.Row, v row.Value, sign int64)

// invertible makes an aggregate whose state is a count of rows and width more values. It is NULL without rows.
func invertible(t row.Type, width int, change signedChange, merge func(state, later row.Row), result func(n int64, state row.Row) row.Value,
) accumulator {
	return accumulator{
		typ: t, width: 1 + width, unordered: true,
		add: func(state row.Row, v row.Value) {
			increase(&state[0], 1)
			change(state[1:], v, 1)
		},
		remove: func(state row.Row, v row.Value) {
			increase(&state[0], -1)
			change(state[1:], v, -1)
		},
		merge: func(state, later row.Row) {
			increase(&state[0], later[0].Int())
			merge(state[1:], later[1:])
		},
		result: func(state row.Row) row.Value {
			if state[0].Int() <= 0 {
				return null
			}
			return result(state[0].Int(), state[1:])
		},
	}
}

// pgSum is SUM or AVG.
func pgSum(average bool) func(*call) accumulator {
	return func(c *call) accumulator {
		switch c.result.Kind {
		case row.BigInt:
			return summing(false)(c)
		case row.Double:
			return invertible(c.result, floatSumWidth, changeFloatSum, mergeFloatSums, func(n int64, state row.Row) row.Value {
				sum := floatSum(state).result(c.fail)
				if average && sum.Set {
					return row.FromFloat(sum.Float() / float64(n))
				}
				if c.result.Postgres == "float4" && sum.Set {
					return c.fail.single(sum)
				}
				return sum
			})
		case row.Interval:
			return invertible(c.result, 3, changeIntervalSum, mergeIntervalSums, func(n int64, state row.Row) row.Value {
				sum := calendar.Interval{Months: state[0].Int(), Days: state[1].Int(), Ms: state[2].Int(), Us: state[2].SubMillis()}
				if average {
					sum = sum.Scale(1, float64(n))
				}
				return c.computedInterval(sum)
			})
		}
		a := invertible(c.result, numericSumWidth, changeNumericSum, mergeNumericSums, func(n int64, state row.Row) row.Value {
			if average {
				return c.fail.numeric(numericSum(state).total().Div(numeric.New(n, 0)))
			}
			return c.fail.numeric(numericSum(state).total())
		})
		a.shortcut = c.integer // a NUMERIC is text, which the sum would parse again
		return a
	}
}

func changeIntervalSum(state row.Row, v row.Value, sign int64) {
	months, days, ms := v.Interval()
	increase(&state[0], sign*months)
	increase(&state[1], sign*days)
	state[2] = row.FromInt(state[2].Int() + sign*ms).AddMicros(state[2].SubMillis() + sign*v.SubMillis())
}

func mergeIntervalSums(state, later row.Row) {
	changeIntervalSum(state, row.FromInterval(later[0].Int(), later[1].Int(), later[2].Int()).AddMicros(later[2].SubMillis()), 1)
}

// numericSum has the largest scale of its values, so it counts them by scale. Its values are the sum (unscaled while that fits an
// int64, or else as text), that scale, the count of values with that scale, and the packed counts of the smaller scales from 0.
type numericSum row.Row

const numericSumWidth = 4

func (s numericSum) total() numeric.Number {
	if s[0].Text != "" {
		return numeric.Of(s[0].Text)
	}
	return numeric.New(s[0].Int(), int(s[1].Int()))
}

func (s numericSum) setTotal(sum numeric.Number) {
	if scale := int(s[1].Int()); sum.Scale() != scale {
		sum = sum.Round(scale)
	}
	if n, ok := sum.Unscaled(); ok {
		s[0] = row.FromInt(n)
	} else {
		s[0] = row.FromText(sum.String())
	}
}

// count changes the number of values with a scale. The largest scale that still has a value becomes that of the sum.
func (s numericSum) count(scale int, by int64) {
	if keepsLargestScale := int64(scale) == s[1].Int() && (scale == 0 || s[2].Int()+by != 0); keepsLargestScale {
		increase(&s[2], by)
		return
	}
	counts, _ := row.Unpack(make(row.Row, 0, 24), s[3].Text)
	counts = append(counts, s[2])
	for len(counts) <= scale {
		counts = append(counts, null)
	}
	increase(&counts[scale], by)
	largest := len(counts) - 1
	for largest > 0 && counts[largest].Int() == 0 {
		largest--
	}
	s[1] = row.FromInt(int64(largest))
	s[2] = counts[largest]
	s[3] = row.Pack(counts[:largest]...)
}

func (s numericSum) change(n numeric.Number, sign int64) {
	if sign < 0 {
		n = n.Neg()
	}
	sum := s.total().Add(n) // before count, which changes the scale at which the stored digits are read
	s.count(n.Scale(), sign)
	s.setTotal(sum)
}

func changeNumericSum(state row.Row, v row.Value, sign int64) {
	// The common case needs no numeric.Number: an integer is added to a sum of integers that fits an int64.
	if addsIntegers := sign > 0 && v.Text == "" && state[0].Text == "" && state[1].Int() == 0; addsIntegers {
		if sum, ok := add(state[0].Int(), v.Int()); ok && sum != math.MinInt64 {
			state[0] = row.FromInt(sum)
			increase(&state[2], 1)
			return
		}
	}
	numericSum(state).change(numberOf(v), sign)
}

func mergeNumericSums(state, later row.Row) {
	s := numericSum(state)
	sum := s.total().Add(numericSum(later).total())
	for scale, count := range append(later[3].Parts(), later[2]) {
		if count.Int() != 0 {
			s.count(scale, count.Int())
		}
	}
	s.setTotal(sum)
}

// floatSum is a sum of DOUBLEs without rounding. Its values are the rounded sum, the rounding error, a wide number with whatever
// those two cannot hold, and the counts of positive and negative infinities. A NaN counts as both.
type floatSum row.Row

const (
	floatSumWidth = 5
	widePrecision = 4500 // bits; enough for sums of products of any DOUBLEs
)

func wide(f float64) *big.Float { return new(big.Float).SetPrec(widePrecision).SetFloat64(f) }

// twoSum returns a + b and its rounding error (Knuth). The error is not finite after an overflow.
func twoSum(a, b float64) (sum, lost float64) {
	sum = a + b
	part := sum - a
	return sum, (a - (sum - part)) + (b - part)
}

// add puts f into the rounded sum, what that loses into the rounding error, and what that loses into the wide number.
func (s floatSum) add(f float64) {
	high, lost := twoSum(s[0].Float(), f)
	low, lost := twoSum(s[1].Float(), lost)
	if !finite(lost) { // an overflow: the two DOUBLEs stay as they were
		s.addWide(wide(f))
		return
	}
	s[0] = row.FromFloat(high)
	s[1] = row.FromFloat(low)
	if lost != 0 {
		s.addWide(wide(lost))
	}
}

// addWide stores the wide number as the bytes of an integer, and twice its binary exponent, plus 1 if it is negative.
func (s floatSum) addWide(x *big.Float) {
	sum := s.widePart()
	sum.Add(sum, x)
	exponent := sum.MantExp(nil) - int(sum.MinPrec())
	mantissa, _ := sum.SetMantExp(sum, -exponent).Int(nil)
	s[2] = row.FromInt(int64(2*exponent - min(mantissa.Sign(), 0)))
	s[2].Text = string(mantissa.Bytes())
}

func (s floatSum) widePart() *big.Float {
	x := wide(0).SetInt(new(big.Int).SetBytes([]byte(s[2].Text)))
	if s[2].Num&1 == 1 {
		x.Neg(x)
	}
	return x.SetMantExp(x, int(s[2].Int()>>1))
}

// addProduct ignores factors that are not finite; the sums of the factors count those.
func (s floatSum) addProduct(f, g float64) {
	if product := float64(f * g); finite(product) && math.Abs(product) > 1e-250 { // so its rounding error is a DOUBLE
		s.add(product)
		s.add(math.FMA(f, g, -product))
	} else if outOfRange := finite(f) && finite(g) && f != 0 && g != 0; outOfRange {
		s.addWide(wide(0).Mul(wide(f), wide(g)))
	}
}

func (s floatSum) finite() bool { return s[3].Int() == 0 && s[4].Int() == 0 }

// exact returns the sum of the finite values.
func (s floatSum) exact() *big.Float {
	x := s.widePart()
	return x.Add(x.Add(x, wide(s[0].Float())), wide(s[1].Float()))
}

func (s floatSum) result(fail failure) row.Value {
	switch {
	case s[3].Int() != 0 && s[4].Int() != 0: // a NaN, or both infinities
		return row.FromFloat(math.NaN())
	case !s.finite():
		return row.FromFloat(math.Inf(cmp.Compare(s[3].Int(), s[4].Int())))
	case s[2].Text == "": // the two DOUBLEs hold the exact sum, so adding them rounds once
		return fail.float(s[0].Float()+s[1].Float(), false, true)
	}
	f, _ := s.exact().Float64()
	return fail.float(f, false, true)
}

func changeFloatSum(state row.Row, v row.Value, sign int64) {
	f := v.Float()
	if finite(f) {
		floatSum(state).add(float64(sign) * f)
		return
	}
	if !math.IsInf(f, -1) {
		increase(&state[3], sign)
	}
	if !math.IsInf(f, 1) {
		increase(&state[4], sign)
	}
}

func mergeFloatSums(state, later row.Row) {
	floatSum(state).add(later[0].Float())
	floatSum(state).add(later[1].Float())
	if later[2].Text != "" {
		floatSum(state).addWide(floatSum(later).widePart())
	}
	mergeCounts(2)(state[3:], later[3:])
}
