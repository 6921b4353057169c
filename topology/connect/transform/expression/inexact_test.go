package expression_test

import (
	"math"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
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
	for _, c := range [][3]string{
		{"value.n", wide},
		{"value.n ?? 0", wide},
		{"value.none ?? -1", "-1.0000000000"},
		{"value?.none", "null"},
		{"value.n != nil ? value['n'] : value.price", wide},
		{"value.id < 0 ? value.n : value.price", "2.5000000000"},
		{"value.price", "2.5"},
		{"value.small * 2", "3.0"},
		{"value.n ;; cast.x=string", `"` + wide + `"`},
		{"string(value.n)", `"` + wide + `"`},
		{"toJSON(value.list) contains '" + wide + "'", "true"},
		{"value.n * 2", "", "transform e: set.x has computed with a number in value.n that"},
		{"(value.n ?? 0) > 1", "true", "in value.n that"},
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
		{"value.id > 1.5", "true", "in value.id that"},
		{"value.price * value.id", "", "in value.id that"},
		{"float(value.id) / 1"},
		{"value.at", `"1970-01-01T00:00:01.000001"`},
		{"value.gone ?? value.zoned", `"2020-01-01T00:00:00.000001Z"`},
		{"value.at + duration('1s')", `"1970-01-01T00:00:02Z"`, "set.x has cut a time to milliseconds"},
		{"(value.at + duration('1s')).Truncate(duration('1ms'))", `"1970-01-01T00:00:02Z"`},
		{"(value.at + duration('1s')).Format('2006-01-02T15:04:05.999999999Z')", `"1970-01-01T00:00:02.000001Z"`},
		{"value.at?.AddDate(1, 0, 0).Year() + (value.gone?.Year() ?? 0)", "1971"},
		{"value.never > value.at && value.always.Before(value.at)", "true"},
		{"value.never.Year()", "", "an infinite date or timestamp in value.never"},
		{"value.never - duration('24h')", "", "an infinite date or timestamp in value.never"},
		{"value.always", "", "set.x has written an infinite date"},
		{"value.always > date('9999-12-31') || value.always < date('0001-01-01') ? 0 : value.always.Year()", "0"},
	} {
		x, warnings := computed(t, c[0], typedRow())
		got := string(data.AppendJSON(nil, x))
		if c[1] != "" && got != c[1] || !strings.Contains(warnings, c[2]) || c[2] == "" && warnings != "" {
			t.Errorf("%s: got %s with %q, want %s with %q", c[0], got, warnings, c[1], c[2])
		}
	}
}

// Goal: a field that is passed on keeps its type whatever its value, and an infinite timestamp stays one.
func TestPassedFieldsKeepTheirType(t *testing.T) {
	for _, source := range []string{"value.n ?? 0", "value.small ?? 0", "value.none ?? 0.5", "value.none"} {
		x, _ := computed(t, source, typedRow())
		if p := x.Schema.Parameters; x.Schema.Name != data.NameDecimal || p[data.ParameterPrecision] != "38" || p[data.ParameterScale] != "10" {
			t.Errorf("%s: %+v", source, x.Schema)
		}
	}
	x, warnings := computed(t, "value.never ?? value.at", typedRow())
	if x.Tree != int64(9223372036825200000) || x.Schema.Name != data.NameMicroTimestamp || warnings != "" {
		t.Errorf("got %v, %+v, %q", x.Tree, x.Schema, warnings)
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
