package expr

import (
	"math"
	"math/big"
	"math/bits"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// IsAggregate reports whether name, in any case, is an aggregate function of release 0.2.0. Scope.IsAggregate knows all.
func IsAggregate(name string) bool {
	f := builtinNamed(name)
	return f != nil && f.aggregate != nil
}

// accumulator is an aggregate over values.
type accumulator struct {
	typ         row.Type
	width       int
	nulls       bool // it also receives NULL
	add, remove func(state row.Row, v row.Value)
	addFrom     func(state, args row.Row, v row.Value) // in place of add, for one that needs the other arguments too
	removeFrom  func(state, args row.Row, v row.Value)
	merge       func(state, later row.Row)
	result      func(state row.Row) row.Value

	// shortcut, if set, stands in for the argument where that is not stored: add and remove take its values too.
	shortcut func(in row.Row) row.Value

	strict    bool                          // a row is ignored if any argument is NULL
	unordered bool                          // the order of rows does not matter
	best      []int                         // the arguments of Aggregate.Best
	greatest  bool                          // that order is descending
	finish    func(packed string) row.Value // of a holistic aggregate: the result for the arguments of one or more rows
}

func increase(n *row.Value, by int64) { *n = row.FromInt(n.Int() + by) }

// counting is COUNT. Its state is the count.
func counting(*call) accumulator {
	return accumulator{
		typ: typeBigInt, width: 1, merge: mergeCounts(1), unordered: true,
		add:    func(state row.Row, _ row.Value) { increase(&state[0], 1) },
		remove: func(state row.Row, _ row.Value) { state[0] = row.FromInt(max(state[0].Int()-1, 0)) },
		result: func(state row.Row) row.Value { return row.FromInt(state[0].Int()) },
	}
}

// keeping is MAX for 1 and MIN for -1. Its state is the result.
func keeping(side int) func(*call) accumulator {
	return func(c *call) accumulator {
		t := c.args[0].Type
		order, margin := pgOrder(t), 1
		if pgOnly(t) { // of equal values such as 1.0 and 1.00, PostgreSQL keeps the last
			margin = 0
		}
		add := func(state row.Row, v row.Value) {
			if !state[0].Set || v.Set && side*order(v, state[0]) >= margin {
				state[0] = v
			}
		}
		return accumulator{
			typ: t, width: 1, add: add, unordered: true, best: []int{0}, greatest: side > 0,
			merge:  func(state, later row.Row) { add(state, later[0]) },
			result: func(state row.Row) row.Value { return state[0] },
		}
	}
}

// summing is SUM or AVG. Its state is the count of values and their sum. The sum is wider than the result, so that a temporary
// overflow disappears when rows are retracted.
func summing(average bool) func(*call) accumulator {
	return func(c *call) accumulator {
		var a accumulator
		var change func(sum row.Row, v row.Value, sign int64)
		switch t := c.args[0].Type; t.Kind {
		case row.Double:
			c.finiteOnly()
			a, change = doubleSum(average, c.fail), changeDoubleSum
		case row.Decimal:
			a, change = decimalSum(t, average, c.fail), changeDecimalSum
		default:
			a, change = wholeSum(average, c.fail), changeWholeSum
		}
		a.add = func(state row.Row, v row.Value) {
			increase(&state[0], 1)
			change(state[1:], v, 1)
		}
		a.remove = func(state row.Row, v row.Value) {
			if increase(&state[0], -1); state[0].Int() <= 0 {
				clear(state[:a.width])
				return
			}
			change(state[1:], v, -1)
		}
		a.merge, a.unordered = mergeSums(c.args[0].Type.Kind), true
		ofSome := a.result
		a.result = func(state row.Row) row.Value {
			if state[0].Int() == 0 {
				return null
			}
			return ofSome(state)
		}
		return a
	}
}

// finiteOnly converts the first argument to a DOUBLE that fails for NaN and the infinities, which would corrupt their group
// permanently.
func (c *call) finiteOnly() {
	c.args[0] = c.apply(typeDouble, c.widen(c.args[0], typeDouble), func(v row.Value) row.Value { return c.fail.double(v.Float()) })
}

// wholeSum is a 128-bit sum: the low bits as an int64, and the remainder in units of 2^64.
func wholeSum(average bool, fail failure) accumulator {
	if average {
		return accumulator{typ: typeDouble, width: 3, result: func(state row.Row) row.Value {
			return row.FromFloat((math.Ldexp(float64(state[2].Int()), 64) + float64(state[1].Int())) / float64(state[0].Int()))
		}}
	}
	return accumulator{typ: typeBigInt, width: 3, result: func(state row.Row) row.Value {
		return fail.whole(row.BigInt, state[1].Int(), state[2].Int() == 0)
	}}
}

func changeWholeSum(sum row.Row, v row.Value, sign int64) {
	low, carry := bits.Add64(sum[0].Num, v.Num, 0)
	if sign < 0 {
		low, carry = bits.Sub64(sum[0].Num, v.Num, 0)
	}
	increase(&sum[1], sum[0].Int()>>63+sign*(v.Int()>>63+int64(carry))-int64(low)>>63)
	sum[0] = row.FromInt(int64(low))
}

// doubleSum holds the sum and its rounding error (Neumaier summation), so that adding and retracting a large value preserves the
// small ones.
func doubleSum(average bool, fail failure) accumulator {
	return accumulator{typ: typeDouble, width: 3, result: func(state row.Row) row.Value {
		sum := state[1].Float() + state[2].Float()
		if average {
			sum /= float64(state[0].Int())
		}
		return fail.double(sum)
	}}
}

func changeDoubleSum(sum row.Row, v row.Value, sign int64) {
	large, little := sum[0].Float(), float64(sign)*v.Float()
	if math.Abs(large) < math.Abs(little) {
		large, little = little, large
	}
	total := large + little
	sum[0], sum[1] = row.FromFloat(total), row.FromFloat(sum[1].Float()+(large-total+little))
}

// decimalSum holds the unscaled sum: as a number while it fits an int64, and otherwise as text.
func decimalSum(of row.Type, average bool, fail failure) accumulator {
	t := decimalOf(row.MaxPrecision, of.Scale)
	if average {
		t = decimalOf(wholeDigits(of), max(of.Scale, min(leastQuotientScale, row.MaxPrecision-wholeDigits(of))))
	}
	return accumulator{typ: t, width: 2, result: func(state row.Row) row.Value {
		switch {
		case average:
			return fail.decimal(quotient(shift(unscaled(state[1]), t.Scale-of.Scale), big.NewInt(state[0].Int())), t)
		case state[1].Text == "":
			return row.FromText(smallText(state[1].Int(), t.Scale))
		}
		return fail.decimal(unscaled(state[1]), t)
	}}
}

func changeDecimalSum(sum row.Row, v row.Value, sign int64) {
	if n, ok := small(v, 0); ok && sum[0].Text == "" {
		if n, ok = add(sum[0].Int(), sign*n); ok {
			sum[0] = row.FromInt(n)
			return
		}
	}
	n := unscaled(v)
	if n.Add(n.Mul(n, big.NewInt(sign)), unscaled(sum[0])); n.IsInt64() {
		sum[0] = row.FromInt(n.Int64())
	} else {
		sum[0] = row.FromText(n.String())
	}
}

// deviation holds Welford's state: the count, the mean, and the sum of squared distances from the mean.
func deviation(c *call) accumulator {
	c.finiteOnly()
	return accumulator{
		typ: typeDouble, width: 3, merge: mergeDeviations, unordered: true,
		add: func(state row.Row, v row.Value) {
			increase(&state[0], 1)
			distance := v.Float() - state[1].Float()
			mean := state[1].Float() + distance/float64(state[0].Int())
			// The conversion prevents a fused multiply-add, which would round differently on some CPUs.
			state[1], state[2] = row.FromFloat(mean), row.FromFloat(state[2].Float()+float64(distance*(v.Float()-mean)))
		},
		result: func(state row.Row) row.Value {
			if state[0].Int() < 2 {
				return null
			}
			return c.fail.double(math.Sqrt(state[2].Float() / float64(state[0].Int()-1)))
		},
	}
}
