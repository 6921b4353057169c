package expr

import (
	"math"
	"math/big"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/internal/numeric"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// mergeEach merges states that consist of count parts of equal width.
func mergeEach(count, width int, merge func(state, later row.Row)) func(state, later row.Row) {
	return func(state, later row.Row) {
		for i := range count {
			merge(state[i*width:], later[i*width:])
		}
	}
}

// pgVariance divides by the count less lost: 1 for a sample, 0 for a population. With root it is the standard deviation. Its state
// has the exact sums of the values and of their squares, so cancellation loses nothing.
func pgVariance(lost int64, root bool) []overload {
	return slices.Concat(
		pgAggregate("int2|int|int8|numeric: T -> numeric", func(c *call) accumulator { return numericVariance(c.fail, lost, root) }),
		pgAggregate("float8 -> float8", func(c *call) accumulator { return floatVariance(c.fail, lost, root) }))
}

func numericVariance(fail failure, lost int64, root bool) accumulator {
	const width = numericSumWidth
	change := func(state row.Row, v row.Value, sign int64) {
		x := numberOf(v)
		numericSum(state).change(x, sign)
		numericSum(state[width:]).change(x.Mul(x), sign)
	}
	return invertible(pgNumeric, 2*width, change, mergeEach(2, width, mergeNumericSums), func(n int64, state row.Row) row.Value {
		if n <= lost {
			return null
		}
		count, sum := numeric.New(n, 0), numericSum(state).total()
		spread := numericSum(state[width:]).total().Mul(count).Sub(sum.Mul(sum))
		if spread.Sign() <= 0 {
			return row.FromText("0")
		}
		variance := spread.Div(count.Mul(numeric.New(n-lost, 0)))
		if root {
			return fail.numeric(variance.SqrtAt(variance.Scale()))
		}
		return fail.numeric(variance)
	})
}

func floatVariance(fail failure, lost int64, root bool) accumulator {
	const width = floatSumWidth
	change := func(state row.Row, v row.Value, sign int64) {
		changeFloatSum(state, v, sign)
		floatSum(state[width:]).addProduct(float64(sign)*v.Float(), v.Float())
	}
	return invertible(typeDouble, 2*width, change, mergeEach(2, width, mergeFloatSums), func(n int64, state row.Row) row.Value {
		if n <= lost {
			return null
		}
		variance := comoment(n, floatSum(state), floatSum(state), floatSum(state[width:])) / float64(n-lost)
		if root {
			variance = math.Sqrt(variance)
		}
		return fail.float(variance, false, true)
	})
}

// comoment returns the sum of (x - mean of x) * (y - mean of y).
func comoment(n int64, x, y, products floatSum) float64 {
	if !x.finite() || !y.finite() {
		return math.NaN()
	}
	count, spread := wide(float64(n)), products.exact()
	spread.Sub(spread.Mul(spread, count), wide(0).Mul(x.exact(), y.exact()))
	f, _ := new(big.Float).SetPrec(53).Quo(spread, count).Float64()
	return f
}

// moments describes pairs: their count, their sums, and their comoments.
type moments struct{ n, x, y, xx, yy, xy float64 }

// pgRegression is an aggregate of pairs (y, x). Its state has the sums of x, y, x², y² and xy. It is NULL where f reports false.
func pgRegression(name, about string, f func(moments) (float64, bool)) *builtin {
	const sums, width = 5, floatSumWidth
	part := func(state row.Row, i int) floatSum { return floatSum(state[i*width:]) }
	changing := func(sign int64) func(state, args row.Row, _ row.Value) {
		return func(state, args row.Row, _ row.Value) {
			increase(&state[0], sign)
			state, y, x := state[1:], args[0].Float(), args[1].Float()
			changeFloatSum(state, args[1], sign)
			changeFloatSum(state[width:], args[0], sign)
			part(state, 2).addProduct(float64(sign)*x, x)
			part(state, 3).addProduct(float64(sign)*y, y)
			part(state, 4).addProduct(float64(sign)*x, y)
		}
	}
	build := func(c *call) accumulator {
		a := invertible(typeDouble, sums*width, nil, mergeEach(sums, width, mergeFloatSums), func(n int64, state row.Row) row.Value {
			x, y := part(state, 0), part(state, 1)
			m := moments{float64(n), x.result(c.fail).Float(), y.result(c.fail).Float(),
				comoment(n, x, x, part(state, 2)), comoment(n, y, y, part(state, 3)), comoment(n, x, y, part(state, 4))}
			if math.IsInf(m.xx*m.yy, 0) {
				return c.fail(whyOverflow)
			}
			if result, ok := f(m); ok {
				return c.fail.float(result, false, true)
			}
			return null
		})
		a.strict, a.addFrom, a.removeFrom = true, changing(1), changing(-1)
		return a
	}
	return &builtin{names: name, forms: "(y, x) → DOUBLE", about: about, overloads: pgAggregate("float8 float8 -> float8", build)}
}

func determination(m moments) (float64, bool) {
	if m.yy == 0 {
		return 1, m.xx != 0
	}
	return m.xy * m.xy / (m.xx * m.yy), m.xx != 0
}
