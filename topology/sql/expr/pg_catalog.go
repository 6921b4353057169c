package expr

import (
	"math"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/numeric"
)

// pgGroups has the functions with PostgreSQL's names, grouped as in the manual.
var pgGroups = [][]*builtin{
	pgMathFunctions, slices.Concat(pgTextFunctions, pgQuoteFunctions, pgEncodingFunctions), pgRegexpFunctions, pgTimeFunctions,
	pgTemplateFunctions, slices.Concat(pgArrayFunctions, pgSetFunctions), pgJSONFunctions, pgAggregates,
}

// pgOverrides has the meanings in the dialect postgres of 0.2.0's functions, by their names.
var pgOverrides = map[string][]overload{
	"NULLIF":     pgBuilt("raw raw", pgNullIf),
	"GREATEST":   pgBuilt("raw raw*", extreme(1)),
	"LEAST":      pgBuilt("raw raw*", extreme(-1)),
	"ABS":        pgBuilt("int2|int|int8|numeric|float4|float8: T -> T", pgAbs),
	"ROUND":      pgRounding(math.RoundToEven, numeric.Number.Round),
	"FLOOR":      pgToWhole(math.Floor, numeric.Number.Floor),
	"CEIL":       pgToWhole(math.Ceil, numeric.Number.Ceil),
	"CEILING":    pgToWhole(math.Ceil, numeric.Number.Ceil),
	"DATE_TRUNC": pgBuilt("text timestamptz text? -> timestamptz; timestamp|interval: text T -> T", pgDateTrunc),

	"UPPER":          pgBuilt("text -> text", ofText(strings.ToUpper)),
	"LOWER":          pgBuilt("text -> text", ofText(strings.ToLower)),
	"LENGTH":         pgBuilt("text|bytea: T -> int", length),
	"TRIM":           pgTrim(strings.TrimFunc),
	"SUBSTR":         pgSubstr,
	"SUBSTRING":      slices.Concat(pgSubstr, pgBuilt("text text text? -> text", pgSubstringMatch)),
	"REPLACE":        pgStrict("text text text -> text", pgReplace),
	"LPAD":           pgPad(true),
	"RPAD":           pgPad(false),
	"REGEXP_REPLACE": pgBuilt("text text text text? -> text", pgRegexpReplace),

	"SUM":         pgAggregate("int2|int: T -> int8; int8|numeric: T -> numeric; float4|float8|interval: T -> T", pgSum(false)),
	"AVG":         pgAggregate("int2|int|int8|numeric: T -> numeric; float8|interval: T -> T", pgSum(true)),
	"MIN":         pgAggregate("any", keeping(-1)),
	"MAX":         pgAggregate("any", keeping(1)),
	"STDDEV_SAMP": pgVariance(1, true),
}
