package expression_test

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Goal: an operator that takes a number or a time for text is a warning, the remedies end it, and ordinary text gives none.
func TestNumbersAndTimesAsText(t *testing.T) {
	v := parsed(t, `{"a":"9","b":"10.50","c":"10.5","zip":"009","inf":"Infinity","word":"x","n":9,"day":"2024-01-01",
		"early":"2024-01-01T00:00:00Z","late":"2024-01-01T00:00:00.5Z"}`)
	for source, warns := range map[string]bool{
		"value.a + value.b": true, "value.a < value.b": true, "value.a < '10'": true, "value.a == 9": true, "9.0 != value.a": true,
		"value.a in [8, 9]": true, "value.n in ['9']": true, "value.b == value.c": true, "value.inf + value.inf": true,
		"value.n == '9'":           true,
		"value.early < value.late": true, "value.day == date('2024-01-01')": true, "value.day in [date('2024-01-01')]": true,
		"(value.a ?? '0') + (value.b ?? '0')": true,

		"float(value.a) + float(value.b)": false, "string(value.a) + string(value.b)": false, "string(value.a) < '10'": false,
		"date(value.early) < date(value.late)": false, "value.a + '0'": false, "value.a + '-' + value.b": false, "value.a == 8": false,
		"value.n == '8'": false, "value.a == '9'": false,
		"value.a in [9, '9']": false, "value.a == value.zip": false, "value.b == '10.5'": false, "value.word + value.a": false,
		"value.word < value.a": false, "value.late > '2023-12-31'": false, "value.n == 9": false, "'a' in value": false,
	} {
		if _, warnings := computed(t, source, v); strings.Contains(warnings, "for text") != warns || !warns && warnings != "" {
			t.Errorf("%s: %q", source, warnings)
		}
	}
}

// Goal: an expression that takes the base64 of captured bytes for their text is a warning. One that decodes them gives what a source gives.
func TestBytesOfPlainJSON(t *testing.T) {
	run := func(source string, v data.Value) (x, warnings string) {
		chain, problems := chainOf("set.x=" + source)
		r := connect.Record{Value: v, Headers: []record.Header{{Key: change.HeaderTypes, Value: []byte(`{"b":"bytes","list":"bytes"}`)}}}
		if _, err := chain.Apply(&r); err != nil || problems != nil {
			t.Fatal(source, err, problems)
		}
		result, _ := r.Value.Field("x")
		return string(data.AppendJSON(nil, result)), strings.Join(chain.TakeWarnings(), "\n")
	}
	inSink := parsed(t, `{"b":"YWJj","list":["YWJj"],"t":"YWJj"}`)
	for _, source := range []string{
		"value.b == 'abc'", "toBase64(value.b)", "len(value['b'])", "get(value, 'b') == 'abc'", "'abc' in value.list",
		"fromBase64(value.t) == value.b",
	} {
		if _, warnings := run(source, inSink); !strings.Contains(warnings, "the base64 of the bytes") {
			t.Errorf("%s: %q", source, warnings)
		}
	}
	for source, want := range map[string]string{
		"fromBase64(value.b ?? '') == 'abc'": "true", "toBase64(fromBase64(value.b))": `"YWJj"`, "value.b | fromBase64()": `"abc"`,
		"map(value.list, fromBase64(# ?? ''))": `["abc"]`, "value.b != nil": "true", "value.b": `"YWJj"`, "len(value.t)": "4",
		"toJSON(value) contains 'YWJj'": "true",
	} {
		if got, warnings := run(source, inSink); got != want || warnings != "" {
			t.Errorf("%s: got %s with %q, want %s", source, got, warnings, want)
		}
	}
	inSource := data.Value{Tree: data.Object{{Name: "b", Value: []byte("abc")}}}
	if got, warnings := run("value.b == 'abc'", inSource); got != "true" || warnings != "" {
		t.Errorf("in a source: got %s with %q", got, warnings)
	}
}
