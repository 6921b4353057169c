package expr

import (
	"errors"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// ksqlFunctions are those of ksqlDB that neither release 0.2.0 nor PostgreSQL has.
var ksqlFunctions = slices.Concat(
	ksqlArrayFunctions, ksqlMapFunctions, ksqlTextFunctions, ksqlBytesFunctions, ksqlJSONFunctions, ksqlURLFunctions,
	ksqlTimeFunctions, ksqlOtherFunctions, ksqlAggregates,
)

// ksqlWidened adds the overloads of ksqlDB that release 0.2.0 lacked to one of its functions. f may be nil.
func (s Scope) ksqlWidened(f *builtin) *builtin {
	if f == nil || s.Dialect == "" {
		return f
	}
	wider := *f
	switch f.names {
	case "SPLIT":
		wider.takes, wider.scalar = []*class{sizables, sizables}, ksqlOrBytes(f.scalar, ksqlSplitBytes)
	case "LPAD", "RPAD":
		wider.takes, wider.scalar = []*class{sizables, wholes, sizables}, ksqlOrBytes(f.scalar, ksqlPadBytes)
	case "TOPK":
		wider.takes, wider.repeats, wider.aggregate = []*class{scalars, anything}, true, ksqlTopKRows
	}
	return &wider
}

var ksqlOtherFunctions = []*builtin{
	{names: "AS_VALUE", forms: "(key) → as key", about: "A copy of a key column, for the value of the record.",
		takes: []*class{anything}, scalar: func(c *call) Compiled { return c.args[0].Compiled }},
	{names: "GEO_DISTANCE", forms: "(lat1, lon1, lat2, lon2 [, unit]) → DOUBLE",
		about: "The great-circle distance between two points in degrees, in 'KM' or 'MILES'.",
		takes: []*class{numbers, numbers, numbers, numbers, texts}, optional: 1, scalar: ksqlGeoDistance},
}

var ksqlEarthRadius = map[string]float64{
	"": 6371, "KM": 6371, "KILOMETER": 6371, "KILOMETERS": 6371, "KILOMETRE": 6371, "KILOMETRES": 6371,
	"MI": 3959, "MILE": 3959, "MILES": 3959,
}

// ksqlGeoDistance uses the haversine formula.
func ksqlGeoDistance(c *call) Compiled {
	for i := range 4 {
		c.args[i] = c.widen(c.args[i], typeDouble)
	}
	radiusOf, ok := ksqlChoice(c, 4, "unit of distance", ksqlEarthRadius)
	if c.result = typeDouble; !ok {
		return Compiled{}
	}
	return c.lax(func(c *call, a row.Row) row.Value {
		radius, ok := radiusOf(append(a, null)[4].Text)
		lat1, lon1, lat2, lon2 := a[0].Float(), a[1].Float(), a[2].Float(), a[3].Float()
		switch {
		case !ok || slices.Contains(a[:4], null):
			return null
		case max(math.Abs(lat1), math.Abs(lat2)) > 90 || max(math.Abs(lon1), math.Abs(lon2)) > 180:
			return c.fail("a latitude is beyond ±90, or a longitude beyond ±180")
		}
		const radians = math.Pi / 180
		north, east := math.Sin((lat2-lat1)*radians/2), math.Sin((lon2-lon1)*radians/2)
		haversine := float64(north*north) + float64(east*east*math.Cos(lat1*radians)*math.Cos(lat2*radians))
		return c.fail.double(2 * radius * math.Asin(math.Sqrt(min(haversine, 1))))
	})
}

// ksqlChoice is prepared for an argument that is one of some words, in any case. The word "" stands for an omitted argument.
func ksqlChoice[T any](c *call, argument int, what string, choices map[string]T) (func(string) (T, bool), bool) {
	if argument >= len(c.args) {
		return func(string) (T, bool) { return choices[""], true }, true
	}
	return prepared(c.binder, c.args[argument], what, keptPatterns, func(word string) (T, error) {
		chosen, ok := choices[strings.ToUpper(word)]
		if !ok {
			return chosen, errors.New("write one of " + strings.TrimPrefix(strings.Join(slices.Sorted(maps.Keys(choices)), ", "), ", "))
		}
		return chosen, nil
	})
}

// ksqlStrict defines a function with a fixed result type, which is NULL if any argument is.
func ksqlStrict(t row.Type, f func(failure, values) row.Value) func(*call) Compiled {
	return func(c *call) Compiled { return c.strict(t, func(a values) row.Value { return f(c.fail, a) }) }
}

// ksqlLax defines a function with a fixed result type, whose arguments may be NULL.
func ksqlLax(t row.Type, f func(*call, row.Row) row.Value) func(*call) Compiled {
	return func(c *call) Compiled {
		c.result = t
		return c.lax(f)
	}
}
