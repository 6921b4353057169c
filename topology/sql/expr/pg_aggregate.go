package expr

import (
	"cmp"
	"math"
	"math/bits"

	"github.com/millstream-io/millstream/topology/sql/row"
)

func pgAggregate(signatures string, build func(*call) accumulator) []overload {
	return signed(signatures, overload{aggregate: build})
}

var pgAggregates = []*builtin{
	{names: "BOOL_AND EVERY", forms: "(condition) → BOOLEAN", about: "Whether all values are true.", overloads: pgBooleans(allOf)},
	{names: "BOOL_OR", forms: "(condition) → BOOLEAN", about: "Whether any value is true.", overloads: pgBooleans(anyOf)},
	{names: "BIT_AND", forms: "(n) → as n", about: "The bitwise AND.", overloads: pgBits(allOf)},
	{names: "BIT_OR", forms: "(n) → as n", about: "The bitwise OR.", overloads: pgBits(anyOf)},
	{names: "BIT_XOR", forms: "(n) → as n", about: "The bitwise exclusive OR.",
		overloads: pgBits(func(set, _ int64) bool { return set%2 != 0 })},
	{names: "ANY_VALUE", forms: "(x) → as x", about: "One of the values: the least, so that it is repeatable.",
		overloads: pgAggregate("any", keeping(-1))},
	{names: "ARG_MAX MAX_BY", forms: "(x, by) → as x", about: "x of the row with the greatest by; of several, the greatest x.",
		overloads: pgAggregate("any any", pgArgExtreme(1))},
	{names: "ARG_MIN MIN_BY", forms: "(x, by) → as x", about: "x of the row with the least by; of several, the least x.",
		overloads: pgAggregate("any any", pgArgExtreme(-1))},
	{names: "VAR_SAMP VARIANCE", forms: "(number) → NUMERIC or DOUBLE", about: "The sample variance.", overloads: pgVariance(1, false)},
	{names: "VAR_POP", forms: "(number) → NUMERIC or DOUBLE", about: "The population variance.", overloads: pgVariance(0, false)},
	{names: "STDDEV", forms: "(number) → NUMERIC or DOUBLE", about: "The sample standard deviation.", overloads: pgVariance(1, true)},
	{names: "STDDEV_POP", forms: "(number) → NUMERIC or DOUBLE", about: "The population standard deviation.", overloads: pgVariance(0, true)},
	pgRegression("COVAR_SAMP", "The sample covariance.", func(m moments) (float64, bool) { return m.xy / (m.n - 1), m.n > 1 }),
	pgRegression("COVAR_POP", "The population covariance.", func(m moments) (float64, bool) { return m.xy / m.n, true }),
	pgRegression("CORR CORRELATION", "The correlation coefficient.",
		func(m moments) (float64, bool) { return m.xy / math.Sqrt(m.xx*m.yy), m.xx != 0 && m.yy != 0 }),
	pgRegression("REGR_SLOPE", "The slope of the least-squares line.", func(m moments) (float64, bool) { return m.xy / m.xx, m.xx != 0 }),
	pgRegression("REGR_INTERCEPT", "The intercept of the least-squares line.",
		func(m moments) (float64, bool) { return (m.y - m.x*m.xy/m.xx) / m.n, m.xx != 0 }),
	pgRegression("REGR_R2", "The coefficient of determination.", determination),
	{names: "STRING_AGG", forms: "(text, delimiter) → as text", about: "The values, joined.",
		overloads: pgAggregate("text|bytea: T T -> T", pgStringAgg)},
	{names: "ARRAY_AGG", forms: "(x) → ARRAY", about: "The values, including NULL.",
		overloads: pgAggregate("anyelement -> anyarray", pgArrayAgg)},
	{names: "JSONB_AGG JSON_AGG", forms: "(x) → JSON", about: "The values as a JSON array, including NULL.",
		overloads: pgAggregate("any -> jsonb", pgJSONAgg)},
	{names: "JSONB_OBJECT_AGG JSON_OBJECT_AGG", forms: "(key, x) → JSON", about: "The pairs as a JSON object, including NULL.",
		overloads: pgAggregate("any any -> jsonb", pgJSONObjectAgg)},
	{names: "PERCENTILE_CONT", forms: "(fraction) WITHIN GROUP (ORDER BY x) → DOUBLE or INTERVAL", withinGroup: true,
		about:     "The percentile, interpolated. An ARRAY of fractions gives an ARRAY.",
		overloads: pgAggregate("float8|interval: T float8 -> T; float8|interval: T float8[] -> T[]", pgPercentile(interpolated))},
	{names: "PERCENTILE_DISC", forms: "(fraction) WITHIN GROUP (ORDER BY x) → as x", withinGroup: true,
		about:     "The first value that reaches the percentile. An ARRAY of fractions gives an ARRAY.",
		overloads: pgAggregate("anyelement float8 -> anyelement; anyelement float8[] -> anyarray", pgPercentile(discrete))},
	{names: "MODE", forms: "() WITHIN GROUP (ORDER BY x) → as x", withinGroup: true,
		about: "The most frequent value; of several, the first.", overloads: pgAggregate("anyelement -> anyelement", pgMode)},
}

func allOf(set, n int64) bool { return set == n }
func anyOf(set, _ int64) bool { return set > 0 }

// pgBooleans counts the values that are true.
func pgBooleans(holds func(set, n int64) bool) []overload {
	change := func(state row.Row, v row.Value, sign int64) { increase(&state[0], sign*v.Int()) }
	result := func(n int64, state row.Row) row.Value { return row.FromBool(holds(state[0].Int(), n)) }
	return pgAggregate("bool -> bool", func(*call) accumulator { return invertible(typeBoolean, 1, change, mergeCounts(1), result) })
}

// pgBits counts, for each bit, the values that have it set.
func pgBits(holds func(set, n int64) bool) []overload {
	const width = 64
	change := func(state row.Row, v row.Value, sign int64) {
		for rest := v.Num; rest != 0; rest &= rest - 1 {
			increase(&state[bits.TrailingZeros64(rest)], sign)
		}
	}
	result := func(n int64, state row.Row) row.Value {
		v := row.FromInt(0)
		for i := range width {
			if holds(state[i].Int(), n) {
				v.Num |= 1 << i
			}
		}
		return v
	}
	return pgAggregate("int2|int|int8: T -> T", func(c *call) accumulator {
		return invertible(c.result, width, change, mergeCounts(width), result)
	})
}

// pgArgExtreme is ARG_MAX for 1 and ARG_MIN for -1. Its state is the best pair of arguments.
func pgArgExtreme(side int) func(*call) accumulator {
	return func(c *call) accumulator {
		orderX, orderBy := pgOrder(c.args[0].Type), pgOrder(c.args[1].Type)
		merge := func(state, pair row.Row) {
			if !state[0].Set || pair[0].Set && cmp.Or(orderBy(pair[1], state[1]), orderX(pair[0], state[0])) == side {
				state[0], state[1] = pair[0], pair[1]
			}
		}
		return accumulator{
			typ: c.args[0].Type, width: 2, merge: merge, strict: true, unordered: true, best: []int{1, 0}, greatest: side > 0,
			addFrom: func(state, args row.Row, _ row.Value) { merge(state, args) },
			result:  func(state row.Row) row.Value { return state[0] },
		}
	}
}
