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
	misread := []string{
		"value.a + value.b", "value.a < value.b", "value.a < '10'", "value.a == 9", "9.0 != value.a", "value.a in [8, 9]",
		"value.n in ['9']", "value.b == value.c", "value.inf + value.inf", "value.n == '9'", "value.b == '10.5'", "value.b in ['10.5']",
		"value.a in 1..10", "sort([value.a, value.b])", "sortBy([value], .a)", "value.early == '2024-01-01T00:00:00.000Z'",
		"value.day == date('2023-12-31').AddDate(0, 0, 1)", "value.early < value.late", "value.day == date('2024-01-01')",
		"value.day in [date('2024-01-01')]", "(value.a ?? '0') + (value.b ?? '0')",
	}
	meant := []string{
		"float(value.a) + float(value.b)", "string(value.a) + string(value.b)", "string(value.a) < '10'",
		"date(value.early) < date(value.late)", "value.a + '0'", "value.a + '-' + value.b", "value.a == 8",
		"string(value.a) + value.b + value.c", "'0' + value.a + value.b", "value.day[0:4] + value.day[5:7]",
		"date(value.day).Format('2006') + value.a", "value.early >= '2024-01-01'", "sortBy([value], float(.a ?? 0))",
		"sortBy([value], string(.a))", "sort([value.day, value.word])", "value.n in 1..10",
		"date('2024-01-01T10:00:00.5', '2006-01-02T15:04:05') > date(value.day)", "value.n == '8'", "value.a == '9'",
		"value.a in [9, '9']", "value.a == value.zip", "string(value.b) == '10.5'", "value.word + value.a", "value.word < value.a",
		"value.late > '2023-12-31'", "value.n == 9", "'a' in value",
	}
	for _, source := range misread {
		if _, warnings := computed(t, source, v); !strings.Contains(warnings, "for text") {
			t.Errorf("%s: %q", source, warnings)
		}
	}
	for _, source := range meant {
		if _, warnings := computed(t, source, v); warnings != "" {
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
		"fromBase64(value.t) == value.b", "get(value.list, 0) == 'abc'", "value.t != nil && value.b == value.t",
		"any(value.list, fromBase64(#) == 'abc') && value.b == 'abc'", "value.b == 'abc' || any(value.list, fromBase64(#) == 'x')",
	} {
		if _, warnings := run(source, inSink); !strings.Contains(warnings, "the base64 of the bytes") {
			t.Errorf("%s: %q", source, warnings)
		}
	}
	for source, want := range map[string]string{
		"fromBase64(value.b ?? '') == 'abc'": "true", "toBase64(fromBase64(value.b))": `"YWJj"`, "value.b | fromBase64()": `"abc"`,
		"map(value.list, fromBase64(# ?? ''))": `["abc"]`, "value.b != nil": "true", "value.b": `"YWJj"`, "len(value.t)": "4",
		"toJSON(value) contains 'YWJj'": "true", "nil != value.b && value.b != ''": "true", "value.t == 'a.b' || value.meta?.b == 'x'": "false",
		"any(value.list, 'abc' == fromBase64(#))": "true", "let q = value.b; fromBase64(q)": `"abc"`,
	} {
		if got, warnings := run(source, inSink); got != want || warnings != "" {
			t.Errorf("%s: got %s with %q, want %s", source, got, warnings, want)
		}
	}
	envelope := parsed(t, `{"before":{"b":"YQ=="},"after":{"b":"YWJj"},"op":"u","source":{}}`)
	if _, warnings := run("value.before?.b != value.after?.b", envelope); warnings != "" {
		t.Errorf("a test for a change: %q", warnings)
	}
	if _, warnings := run("value.after.b == 'abc'", envelope); warnings == "" {
		t.Error("no warning in an envelope")
	}
	inSource := data.Value{Tree: data.Object{{Name: "b", Value: []byte("abc")}}}
	if got, warnings := run("value.b == 'abc'", inSource); got != "true" || warnings != "" {
		t.Errorf("in a source: got %s with %q", got, warnings)
	}
}
