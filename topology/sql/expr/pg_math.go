package expr

import (
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/numeric"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var whyDomain = reason("22003", "the argument is out of the function's range")

var pgMathFunctions = []*builtin{
	{names: "MOD", forms: "(x, y) → as x", about: "The remainder, as x % y.",
		overloads: pgBuilt("int2|int|int8|numeric: T T -> T", func(c *call) Compiled {
			return c.pgArithmetic(c.e, "%", c.args[0], c.args[1], c.result)
		})},
	{names: "DIV", forms: "(x, y) → NUMERIC", about: "The quotient, truncated.",
		overloads: pgBuilt("numeric numeric -> numeric", func(c *call) Compiled {
			return c.pgArithmetic(c.e, "DIV", c.args[0], c.args[1], c.result)
		})},
	{names: "GCD", forms: "(m, n) → as m", about: "The greatest common divisor of integers.",
		overloads: pgStrict("int|int8: T T -> T", pgDivisor)},
	{names: "LCM", forms: "(m, n) → as m", about: "The least common multiple of integers.",
		overloads: pgStrict("int|int8: T T -> T", pgDivisor)},
	{names: "SIGN", forms: "(number) → number", about: "-1, 0 or 1; an INT in the dialect ksql.",
		takes: []*class{numbers}, scalar: func(c *call) Compiled {
			sign := func(v row.Value) row.Value { return row.FromInt(int64(floatSign(v.Float()))) }
			return c.apply(typeInt, c.widen(c.args[0], typeDouble), sign).Compiled
		},
		overloads: pgToWhole(floatSign, func(n numeric.Number) numeric.Number { return numeric.New(int64(n.Sign()), 0) })},
	{names: "TRUNC", forms: "(number [, places]) → number", about: "Rounds towards zero. In ksql, a DOUBLE without places becomes a BIGINT.",
		takes: []*class{numbers, wholes}, optional: 1, scalar: truncate, overloads: pgRounding(math.Trunc, numeric.Number.Trunc)},
	{names: "SCALE", forms: "(number) → INT", about: "The number of digits after the point.",
		overloads: pgStrict("numeric -> int", func(_ *call, a values) row.Value { return row.FromInt(int64(numberOf(a[0]).Scale())) })},
	{names: "TRIM_SCALE", forms: "(number) → NUMERIC", about: "Drops the zeros at the end of the fraction.",
		overloads: pgStrict("numeric -> numeric", func(_ *call, a values) row.Value { return row.FromText(numeric.Trim(a[0].Text)) })},
	{names: "WIDTH_BUCKET", forms: "(x, low, high, n) → INT", about: "Which of n equal buckets x is in; 0 or n + 1 outside them.",
		overloads: pgStrict("numeric numeric numeric int -> int; float8 float8 float8 int -> int", pgWidthBucket)},
	{names: "POWER POW", forms: "(x, y) → number", about: "x to the power of y, as x ^ y.",
		takes: []*class{numbers, numbers}, scalar: ofDoubles(math.Pow), overloads: pgPower},
	exactFunction("SQRT", "The square root.", math.Sqrt, numeric.Number.Sqrt, numeric.ErrPower.Reason),
	exactFunction("EXP", "e to the power of x.", math.Exp, numeric.Number.Exp, ""),
	exactFunction("LN", "The natural logarithm.", math.Log, numeric.Number.Ln, numeric.ErrLogarithm.Reason),
	pgLog10,
	{names: "LOG", forms: "([base,] x) → number", about: "The logarithm. The default base is 10 in the dialect postgres, and e in ksql.",
		takes: []*class{numbers, numbers}, optional: 1, scalar: logarithm,
		overloads: slices.Concat(pgLog10.overloads, pgStrict("numeric numeric -> numeric", func(c *call, a values) row.Value {
			c.poll()
			return c.fail.numericUnless(numberOf(a[0]).Log(numberOf(a[1])))
		}))},
	floatFunction("CBRT", "The cube root.", math.Cbrt),
	floatFunction("SIN", "The sine.", math.Sin),
	floatFunction("COS", "The cosine.", math.Cos),
	floatFunction("TAN", "The tangent.", math.Tan),
	floatFunction("COT", "The cotangent.", func(f float64) float64 { return 1 / math.Tan(f) }),
	floatFunction("ASIN", "The inverse sine.", math.Asin),
	floatFunction("ACOS", "The inverse cosine.", math.Acos),
	floatFunction("ATAN", "The inverse tangent.", math.Atan),
	{names: "ATAN2", forms: "(y, x) → DOUBLE", about: "The angle of the point (x, y).",
		overloads: pgBuilt("float8 float8 -> float8", ofDoubles(math.Atan2))},
	floatFunction("SINH", "The hyperbolic sine.", math.Sinh),
	floatFunction("COSH", "The hyperbolic cosine.", math.Cosh),
	floatFunction("TANH", "The hyperbolic tangent.", math.Tanh),
	floatFunction("ASINH", "The inverse hyperbolic sine.", math.Asinh),
	floatFunction("ACOSH", "The inverse hyperbolic cosine.", math.Acosh),
	floatFunction("ATANH", "The inverse hyperbolic tangent.", math.Atanh),
	floatFunction("DEGREES", "Radians as degrees.", func(f float64) float64 { return f / (math.Pi / 180) }),
	floatFunction("RADIANS", "Degrees as radians.", func(f float64) float64 { return f * (math.Pi / 180) }),
	{names: "PI", forms: "() → DOUBLE", about: "The constant π.",
		overloads: pgStrict("-> float8", func(*call, values) row.Value { return row.FromFloat(math.Pi) })},
	{names: "RANDOM", forms: "() → DOUBLE", about: "A random number, at least 0 and below 1.", volatile: true,
		overloads: pgUnfolded("-> float8", func(*call) row.Value { return row.FromFloat(rand.Float64()) })},
}

var pgLog10 = exactFunction("LOG10", "The logarithm to base 10.", log10, numeric.New(10, 0).Log, numeric.ErrLogarithm.Reason)

// pgUnfolded defines a function that is computed anew for each row.
func pgUnfolded(signatures string, f func(*call) row.Value) []overload {
	return pgBuilt(signatures, func(c *call) Compiled { return Compiled{Type: c.result, Eval: func(row.Row) row.Value { return f(c) }} })
}

func (fail failure) numericUnless(n numeric.Number, err error) row.Value {
	if err != nil {
		return fail(err.Error())
	}
	return fail.numeric(n)
}

// ofDoubles is a function of one or two numbers that may return NaN or an infinity, as ksqlDB's do.
func ofDoubles(f func(x, y float64) float64) func(*call) Compiled {
	return func(c *call) Compiled {
		for i, x := range c.args {
			c.args[i] = c.widen(x, typeDouble)
		}
		return c.strict(typeDouble, func(a values) row.Value { return c.fail.float(f(a[0].Float(), a[1].Float()), true, true) })
	}
}

// floatFunction is a function of a DOUBLE. Outside its domain it fails in the dialect postgres, and is NaN in ksql.
func floatFunction(name, about string, f func(float64) float64) *builtin {
	return &builtin{names: name, forms: "(x) → DOUBLE", about: about,
		takes: []*class{numbers}, scalar: ofDoubles(func(x, _ float64) float64 { return f(x) }),
		overloads: pgStrict("float8 -> float8", func(c *call, a values) row.Value {
			y := f(a[0].Float())
			if math.IsNaN(y) && !math.IsNaN(a[0].Float()) {
				return c.fail(whyDomain)
			}
			return c.fail.float(y, true, true)
		})}
}

// exactFunction is a floatFunction that also has a form for NUMERIC. outside is the reason for an argument outside its domain.
func exactFunction(name, about string, f func(float64) float64, exact func(numeric.Number) (numeric.Number, error), outside string,
) *builtin {
	function := floatFunction(name, about, f)
	function.forms = "(x) → number"
	function.overloads = pgStrict("float8|numeric: T -> T", func(c *call, a values) row.Value {
		if c.result.Kind == row.Numeric {
			c.poll()
			return c.fail.numericUnless(exact(numberOf(a[0])))
		}
		x := a[0].Float()
		y := f(x)
		if x <= 0 && !finite(y) {
			return c.fail(outside)
		}
		return c.fail.float(y, !finite(x), x >= 0 || !finite(x))
	})
	return function
}

// log10 is exact for powers of ten, which math.Log10 is not.
func log10(x float64) float64 {
	y := math.Log(x) / math.Ln10
	if whole := math.Round(y); finite(y) && math.Pow10(int(whole)) == x {
		return whole
	}
	return y
}

func logarithm(c *call) Compiled {
	return ofDoubles(func(x, y float64) float64 {
		switch {
		case len(c.args) == 1:
			return math.Log(x)
		case x <= 0 || x == 1:
			return math.NaN()
		}
		return math.Log(y) / math.Log(x)
	})(c)
}

var pgPower = pgStrict("float8|numeric: T T -> T", func(c *call, a values) row.Value {
	if c.result.Kind == row.Numeric {
		c.poll()
		return c.fail.numericUnless(numberOf(a[0]).Pow(numberOf(a[1])))
	}
	x, y := a[0].Float(), a[1].Float()
	if x == 0 && y < 0 || x < 0 && math.Floor(y) < y {
		return c.fail(numeric.ErrPower.Reason)
	}
	special := !finite(x) || !finite(y)
	return c.fail.float(math.Pow(x, y), special, special || x == 0)
})

func floatSign(f float64) float64 {
	if f == 0 || math.IsNaN(f) {
		return 0
	}
	return math.Copysign(1, f)
}

func pgAbs(c *call) Compiled {
	negated := pgNegate(c.result, c.fail)
	return c.apply(c.result, c.args[0], func(v row.Value) row.Value {
		if v.Int() < 0 || strings.HasPrefix(v.Text, "-") { // also the sign bit of a DOUBLE
			return negated(v)
		}
		return v
	}).Compiled
}

func pgToWhole(f func(float64) float64, exact func(numeric.Number) numeric.Number) []overload {
	return pgStrict("float8|numeric: T -> T", func(c *call, a values) row.Value {
		if c.result.Kind == row.Numeric {
			return c.fail.numeric(exact(numberOf(a[0])))
		}
		return row.FromFloat(f(a[0].Float()))
	})
}

// maxPlaces is where PostgreSQL caps the places of round and trunc.
const maxPlaces = 2000

func placesOf(v row.Value) int { return int(min(max(v.Int(), -maxPlaces), maxPlaces)) }

// pgRounding also takes places for a DOUBLE, which PostgreSQL does not. It then rounds the shortest decimal form.
func pgRounding(f func(float64) float64, exact func(numeric.Number, int) numeric.Number) []overload {
	return pgStrict("float8 -> float8; numeric int? -> numeric; int2|int|int8: T int -> numeric; float8 int -> float8",
		func(c *call, a values) row.Value {
			switch {
			case c.result.Kind == row.Numeric:
				return c.fail.numeric(exact(numberOf(a[0]), placesOf(a[1])))
			case a[1].Set:
				return c.fail.floatAtPlaces(a, exact)
			}
			return row.FromFloat(f(a[0].Float()))
		})
}

func (fail failure) floatAtPlaces(a values, exact func(numeric.Number, int) numeric.Number) row.Value {
	n, err := numeric.Parse(strconv.FormatFloat(a[0].Float(), 'g', -1, 64))
	if err != nil { // NaN or an infinity
		return a[0]
	}
	return fail.float(exact(n, placesOf(a[1])).Float(), false, true)
}

// truncate is ksqlDB's TRUNC.
func truncate(c *call) Compiled {
	t := c.args[0].Type
	switch {
	case t.Kind == row.Double && len(c.args) == 1:
		return c.apply(typeBigInt, c.args[0], numberStep(t, typeBigInt, c.fail)).Compiled
	case t.Kind == row.Double:
		return c.strict(t, func(a values) row.Value { return c.fail.floatAtPlaces(a, numeric.Number.Trunc) })
	case t.Kind == row.Decimal && len(c.args) == 1:
		t = decimalOf(wholeDigits(t), 0)
	}
	return c.strict(t, func(a values) row.Value {
		return c.fail.unless(row.ParseText(t, numberOf(a[0]).Trunc(placesOf(a[1])).String()))
	})
}

// pgDivisor is GCD and LCM.
func pgDivisor(c *call, a values) row.Value {
	m, n := big.NewInt(a[0].Int()), big.NewInt(a[1].Int())
	result := new(big.Int).GCD(nil, nil, m, n)
	if c.name == "LCM" && result.Sign() != 0 {
		result.Quo(m.Abs(m.Mul(m, n)), result)
	}
	return c.fail.whole(c.result.Kind, result.Int64(), result.IsInt64())
}

var whyBuckets = reason("2201G", "the buckets need different, finite bounds and a positive count")

func pgWidthBucket(c *call, a values) row.Value {
	t, x, low, high, count := c.args[0].Type, a[0], a[1], a[2], a[3].Int()
	switch direction := row.Compare(t, high, low); {
	case count <= 0 || direction == 0 || math.IsNaN(x.Float()) || !finite(high.Float()-low.Float()):
		return c.fail(whyBuckets)
	case row.Compare(t, low, x) == direction:
		return row.FromInt(0)
	case row.Compare(t, high, x) != direction:
		return c.fail.whole(row.Int, count+1, true)
	case t.Kind == row.Double:
		return row.FromInt(int64(min(float64(count)*(x.Float()-low.Float())/(high.Float()-low.Float())+1, float64(count))))
	}
	n, _ := numberOf(x).Sub(numberOf(low)).Mul(numeric.New(count, 0)).Quo(numberOf(high).Sub(numberOf(low))).Unscaled()
	return row.FromInt(n + 1)
}
