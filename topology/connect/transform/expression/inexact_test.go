package expression_test

import (
	"math"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/transform"
	"github.com/millstream-io/millstream/topology/connect/transform/expression"
)

const wide = "1234567890123456789012345678.0123456789"

func typedRow() data.Value {
	decimal := func(precision string, scale int) *data.Schema {
		s := data.DecimalSchema(scale, true)
		s.Parameters[data.ParameterPrecision] = precision
		return s
	}
	number := func(text string) any {
		d, _ := data.ParseDecimal(text)
		return d
	}
	micros := &data.Schema{Type: data.TypeInt64, Name: data.NameMicroTimestamp}
	v, row := data.Value{Schema: &data.Schema{Type: data.TypeStruct}}, data.Object{}
	add := func(name string, s *data.Schema, tree any) {
		v.Schema.Fields, row = append(v.Schema.Fields, data.Field{Name: name, Schema: s}), append(row, data.Member{Name: name, Value: tree})
	}
	add("n", decimal("38", 10), number(wide))
	add("small", decimal("38", 10), number("1.5000000000"))
	add("none", decimal("38", 10), nil)
	add("price", decimal("10", 2), number("2.50"))
	add("list", &data.Schema{Type: data.TypeArray, Element: decimal("38", 10)}, []any{number(wide)})
	add("id", &data.Schema{Type: data.TypeInt64}, int64(1<<53+1))
	add("at", micros, int64(1_000_001))
	add("zoned", &data.Schema{Type: data.TypeString, Name: data.NameZonedTimestamp}, "2020-01-01T00:00:00.000001Z")
	add("unset", &data.Schema{Type: data.TypeInt64, Name: data.NameMicroTimestamp, Optional: true}, nil)
	add("never", micros, int64(9223372036825200000))
	add("always", &data.Schema{Type: data.TypeInt32, Name: data.NameDays}, int32(math.MinInt32))
	v.Tree = row
	return v
}

// computed returns the field x, and the warnings.
func computed(t *testing.T, settings string, v data.Value) (x data.Value, warnings string) {
	t.Helper()
	chain, problems := chainOf("set.x=" + settings)
	if problems != nil {
		t.Fatalf("%s: %v", settings, problems)
	}
	r := connect.Record{Topic: "in", Value: v}
	if _, err := chain.Apply(&r); err != nil {
		t.Errorf("%s: %v", settings, err)
	}
	x, _ = r.Value.Field("x")
	return x, strings.Join(chain.TakeWarnings(), "\n")
}

// Goal: under a schema, a result is exact or there is a warning, and the remedies end it. Method: a table; "" is any result, or no warning.
func TestExactOrWarned(t *testing.T) {
	checkResults(t, [][3]string{
		{"value.n", "", "set.x has written a decimal as a float"},
		{"value.n ?? 0", "", "ReplaceField"},
		{"value.small", "1.5"},
		{"value.n ;; cast.x=float64", "1.2345678901234569e+27"},
		{"value.none ;; cast.x=float64", "null"},
		{"value.none ;; cast.x=string", "null"},
		{"float(value.n ?? 0) * 2 + float(value.none ?? 0)"},
		{"value.n ;; cast.x=int64", "9223372036854775807", "does not fit int64"},
		{"value.id ;; cast.x=int32", "", "does not fit int32"},
		{"128.5 ;; cast.x=int8", "", "does not fit int8"},
		{"1e39 ;; cast.x=float32", "", "does not fit float32"},
		{"-128.5 ;; cast.x=int8", "-128"},
		{"value.id ;; cast.x=int64", "9007199254740993"},
		{"value.id * 1024", "", "overflowed an integer of 64 bits with value.id"},
		{"9223372036854775807 + value.id", "", "overflowed"},
		{"-value.id - 9223372036854775807", "", "overflowed"},
		{"sum([value.id * 1000, value.id * 1000])", "", "overflowed"},
		{"sum(1..2, value.id * 1000)", "", "overflowed"},
		{"int(value.price * 1e30)", "", "overflowed"},
		{"all(1..3, sum(1..2, value.id * 500) > 0)", "true"},
		{"float(value.id ?? 0) * 1024"},
		{"value.n > 0 && 0 != value.n && value.n == value.n && value.n in value.list", "true"},
		{"'n' in value && value.list != [] && value.id not in [0.5]", "true"},
		{"value.n == 1.2345678901234569e27", "true", "in value.n that"},
		{"1.2345678901234569e27 in value.list", "true", "in value.list that"},
		{"value.list == [1.2345678901234569e27]", "true", "in value.list that"},
		{"9007199254740992.0 < value.id", "false", "in value.id that"},
		{"1 < len(split('a,b', ',')) < 5 && 1 < value.price + 1 < 5 && 'a' < replace('b', 'b', 'c') < 'd'", "true"},
		{"value.price", "2.5"},
		{"value.small * 2", "3.0"},
		{"value.n ;; cast.x=string", `"` + wide + `"`},
		{"string(value.n)", `"` + wide + `"`},
		{"toJSON(value.list) contains '" + wide + "'", "true"},
		{"value.n * 2", "", "transform e: set.x has computed with a number in value.n that"},
		{"(value.n ?? 0) + 1", "", "in value.n that"},
		{"1 < -value.n < 3", "false", "in value.n that"},
		{"sum(value.list)", "", "in value.list that"},
		{"sum(value.list, #)", "", "in # that"},
		{"float(value.n) * 2"},
		{"sum(value.list, float(#))"},
		{"value.list[0]", "", "set.x has written a decimal as a float"},
		{"value.list[0] ;; cast.x=float64"},
		{"value.id ?? 0", "9007199254740993"},
		{"value.id + 2", "9007199254740995"},
		{"value.id == 9007199254740992 || value.price > 3", "false"},
		{"value.id / 1", "", "in value.id that"},
		{"value.id > 0.5", "true"},
		{"value.price * value.id", "", "in value.id that"},
		{"float(value.id) / 1"},
	})
}

// Goal: the same for times. The remedies also take NULL.
func TestTimesExactOrWarned(t *testing.T) {
	checkResults(t, [][3]string{
		{"value.at", `"1970-01-01T00:00:01Z"`, "set.x has cut a time to milliseconds"},
		{"(value.at)?.Truncate(duration('1ms'))", `"1970-01-01T00:00:01Z"`},
		{"(value.unset)?.Truncate(duration('1ms'))", "null"},
		{"(value.gone ?? value.unset)?.Truncate(duration('1ms'))", "null"},
		{"(value.zoned)?.Format('2006-01-02T15:04:05.999999999Z07:00') ;; cast.x=string", `"2020-01-01T00:00:00.000001Z"`},
		{"(date('2024-03-01T10:00:00.123456+02:00'))?.Format('2006-01-02T15:04:05.999999999Z07:00')", `"2024-03-01T10:00:00.123456+02:00"`},
		{"(value.unset)?.Format('2006-01-02T15:04:05.999999999Z07:00') ;; cast.x=string", "null"},
		{"value.unset != nil && (value.unset > date('9999-12-31') || value.unset < date('0001-01-01'))", "false"},
		{"value.at + duration('1s')", `"1970-01-01T00:00:02Z"`, "set.x has cut a time to milliseconds"},
		{"(value.at + duration('1s')).Truncate(duration('1ms'))", `"1970-01-01T00:00:02Z"`},
		{"(value.at + duration('1s')).Format('2006-01-02T15:04:05.999999999Z07:00')", `"1970-01-01T00:00:02.000001Z"`},
		{"value.at?.AddDate(1, 0, 0).Year() + (value.gone?.Year() ?? 0)", "1971"},
		{"value.never > value.at && value.always.Before(value.at)", "true"},
		{"value.never.Year()", "", "an infinite date or timestamp in value.never"},
		{"value.never - duration('24h')", "", "an infinite date or timestamp in value.never"},
		{"value.always", "", "set.x has written an infinite date"},
		{"value.always > date('9999-12-31') || value.always < date('0001-01-01') ? 0 : value.always.Year()", "0"},
	})
}

// Goal: the same where the rounding error of a float decides the result.
func TestRoundingWarned(t *testing.T) {
	checkResults(t, [][3]string{
		{"int(19.99 * 100)", "1998", "rounding error"}, {"floor(19.99 * 100)", "", "rounding error"}, {"ceil(19.99 * 100)", "1999.0"},
		{"19.99 * 100 ;; cast.x=int64", "1998", "rounding error"}, {"0.1 * 3 == 0.3", "false", "rounding error"},
		{"int(round(19.99 * 100))", "1999"}, {"round(0.1 * 3 * 100) == 30", "true"}, {"int(value.price * 3)", "7"},
	})
}

func checkResults(t *testing.T, cases [][3]string) {
	t.Helper()
	for _, c := range cases {
		x, warnings := computed(t, c[0], typedRow())
		got := string(data.AppendJSON(nil, x))
		if c[1] != "" && got != c[1] || !strings.Contains(warnings, c[2]) || c[2] == "" && warnings != "" {
			t.Errorf("%s: got %s with %q, want %s with %q", c[0], got, warnings, c[1], c[2])
		}
	}
}

// Goal: results have the types of release 0.3.0, on which the schemas of running pipelines depend.
func TestTypesOfResultsStay(t *testing.T) {
	for _, source := range []string{"value.n", "value.small ?? 0", "value.none ?? 0.5"} {
		if x, _ := computed(t, source, typedRow()); x.Schema.Type != data.TypeFloat64 {
			t.Errorf("%s: %+v", source, x.Schema)
		}
	}
	for _, source := range []string{"value.at", "value.zoned", "value.never ?? value.at", "value.unset?.Truncate(duration('1ms'))"} {
		if x, _ := computed(t, source, typedRow()); x.Schema.Name != data.NameTimestamp {
			t.Errorf("%s: %+v", source, x.Schema)
		}
	}
}

// Goal: ReplaceField moves fields exactly, and an expression that takes a NaN for nil is a warning, also under its new name.
func TestMovedFieldsAndNaN(t *testing.T) {
	for source, warns := range map[string]bool{
		"value.nan ?? 0": true, "value['nan'] == nil": true, "value.nan": false, "value.price ?? 0": false,
		"len(string(value))": true, "get(value, 'nan') ?? 0": true, "let f = 'nan'; value[f] ?? 0": true, "len(values(value))": true,
		"get([], 0) ?? value.nan ?? len('x')": true,
		"get(value, 'price')":                 false, "len(toJSON(value.price))": false, "value != nil ? 1 : 0": false,
		"(headers['ms-exact'] ?? '') matches 'NaN|Infinity' ? -1 : (value.nan ?? 0)": false,
	} {
		chain, problems := transform.NewChain(connect.Config{
			"transforms": "r,e", "transforms.r.type": "ReplaceField$Value", "transforms.r.renames": "none:nan,n:moved",
			"transforms.e.type": "Expr", "transforms.e.set.x": source, "transforms.e.cast.x": "float64",
		}, append(transform.BuiltIn(), expression.Expr()))
		note := record.Header{Key: change.HeaderExact, Value: []byte(`{"after":{"none":{"text":"NaN"}}}`)}
		r := connect.Record{Value: typedRow(), Headers: []record.Header{note}}
		if _, err := chain.Apply(&r); err != nil || problems != nil {
			t.Fatal(source, err, problems)
		}
		if got := chain.TakeWarnings(); strings.Contains(strings.Join(got, ""), "taken NaN") != warns {
			t.Errorf("%s: %q", source, got)
		}
		if moved, _ := r.Value.Field("moved"); string(data.AppendJSON(nil, moved)) != wide {
			t.Errorf("moved %v", moved.Tree)
		}
		if exact, _ := change.ExactOf(r.Headers); source == "value.nan" && exact.After["x"].Text != "NaN" {
			t.Errorf("the copy has lost its note: %v", exact)
		}
	}
}

// Goal: trailing zeros make a decimal no more costly.
func TestPaddedDecimalsAreCheap(t *testing.T) {
	allocations := func(text string) float64 {
		chain, _ := chainOf("filter=value.n > 0")
		d, _ := data.ParseDecimal(text)
		v := data.Value{Tree: data.Object{{Name: "n", Value: d}}}
		return testing.AllocsPerRun(100, func() { _, _ = chain.Apply(&connect.Record{Value: v}) })
	}
	if short, padded := allocations("123.5"), allocations("123.50000000000000"); padded > short+1 {
		t.Errorf("%v allocations, and %v without the zeros", padded, short)
	}
}

// Goal: without a schema, a number keeps its digits wherever an expression moves it.
func TestPassedNumbersOfPlainJSON(t *testing.T) {
	v := parsed(t, `{"n":`+wide+`,"items":[{"p":`+wide+`,"q":2}]}`)
	for _, source := range []string{
		"value.n ?? 0", "let n = value.n; {a: [n]}", "filter(value.items, .q > 1)", "first(map(sortBy(value.items, .q), .p))",
	} {
		x, warnings := computed(t, source, v)
		if got := string(data.AppendJSON(nil, x)); !strings.Contains(got, wide) || warnings != "" {
			t.Errorf("%s: got %s with %q", source, got, warnings)
		}
	}
}

// Goal: the same holds for durations, signs and the numbers that fromJSON reads. Method: as in TestExactOrWarned.
func TestFunctionsExactOrWarned(t *testing.T) {
	checkResults(t, [][3]string{
		{"int(1e30)", "", "overflowed"},
		{"int('12') + int(1.5)", "13"},
		{"-(-9223372036854775807 - 1)", "", "overflowed"},
		{"abs(-9223372036854775807 - 1)", "", "overflowed"},
		{"abs(-value.id)", "9007199254740993"},
		{"(duration('1h') * value.id).Hours()", "", "overflowed"},
		{"(value.at - date('1500-01-01')).Hours()", "", "Unix()"},
		{"value.at.Sub(date('1500-01-01')).Hours()", "", "Unix()"},
		{"value.at.Unix() - date('1500-01-01').Unix()", "14831769601"},
		{"fromJSON('1234567890123456800') ;; cast.x=int64", "1234567890123456800"},
		{"fromJSON('9007199254740992') ;; cast.x=string", `"9007199254740992"`},
		{"int(fromJSON('1234567890123456800'))", "", "more digits than a float"},
		{"toJSON(toPairs({n: value.n})) contains '1.2345678901234569e+27'", "true", "more digits than a float"},
		{"len(groupBy([value], .n))", "1", "more digits than a float"},
		{"int((value.at - date('1900-01-01') + duration('1h') * 2).Hours())", "613610"},
		{"value.at?.Sub(date('1970-01-01')).Seconds()", "1.000001"},
		{"value.unset?.Sub(date('1970-01-01')) ;; cast.x=string", "null"},
		{`fromJSON('{"a": [9007199254740993]}').a[0]`, "", "has written a decimal as a float"},
		{`fromJSON('{"a": 9007199254740993}').a + 1`, "", "more digits than a float"},
		{`fromJSON('1.234567890123456e-30000') * 2`, "0.0", "more digits than a float"},
		{`string(fromJSON('{"a": 9007199254740993}').a)`, `"9007199254740993"`},
		{`fromJSON('{"a": 9007199254740993, "b": 2.5}').b * 2`, "5.0"},
	})
}
