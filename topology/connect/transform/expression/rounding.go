package expression

// A float is only near most decimal fractions: 19.99 * 100 is 1998.9999999999998. That error decides the result where an expression cuts
// off the fraction of a number that should be whole, or compares two numbers that should be equal.

import (
	"fmt"
	"math"
)

// areNearlyEqual reports whether two numbers differ by no more than a few roundings. Large ones are whole, and really differ.
func areNearlyEqual(a, b any) bool {
	x, isNumber := nearest(a)
	y, ok := nearest(b)
	return isNumber && ok && x != y && math.Abs(x) < 1e12 && math.Abs(x-y) <= 1e-15*math.Abs(x)
}

// isNearlyWhole reports whether cut gives another integer for x than for the integer that x nearly is.
func isNearlyWhole(x any, cut func(float64) float64) bool {
	f, isFloat := x.(float64)
	return isFloat && cut(f) != math.Round(f) && areNearlyEqual(f, math.Round(f))
}

var cuts = map[string]func(float64) float64{"int": math.Trunc, "floor": math.Floor, "ceil": math.Ceil}

const roundingWarning = "%s has a result that a float's rounding error has decided, as in int(19.99 * 100), which is 1998: use round(…) " +
	"first, as in round(value.price * 100), or compute it in SQL"

func (m *machine) warnOfRounding(key string) { m.warn(fmt.Sprintf(roundingWarning, key)) }
