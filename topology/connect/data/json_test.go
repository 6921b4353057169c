package data_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/data"
)

func jsonOf(tree any) string { return string(data.AppendJSON(nil, data.Value{Tree: tree})) }

// Goal: JSON gives the types that are promised, and no number loses a digit. Method: a table of texts, with type and text of the tree.
func TestParseJSON(t *testing.T) {
	var wide strings.Builder
	for i := range 40 {
		fmt.Fprintf(&wide, `"%d":0,`, i)
	}
	for text, want := range map[string]string{
		"\ufeff \r\n[1 , -0,true,null]\t":    "[]interface {} [1,0,true,null]",
		"-9223372036854775808":               "int64 -9223372036854775808",
		"9223372036854775808":                "data.Decimal 9223372036854775808",
		"1.0":                                "float64 1.0",
		"12.50000000000000000000":            "float64 12.5",
		"0.30000000000000004":                "float64 0.30000000000000004",
		"0.30000000000000001":                "data.Decimal 0.30000000000000001",
		"1.7976931348623157E+308":            "float64 1.7976931348623157e+308",
		"1e-330":                             "data.Decimal 0." + strings.Repeat("0", 329) + "1",
		"2e308":                              "data.Decimal 2" + strings.Repeat("0", 308),
		`"\u00e9\ud83d\ude00\ud83d\/\b"`:     "string \"é😀\ufffd/\\b\"",
		`{"a":1,"b":2,"a":3}`:                `data.Object {"a":3,"b":2}`,
		"{" + wide.String() + `"0":1,"x":2}`: `data.Object {"0":1,` + wide.String()[6:] + `"x":2}`,
	} {
		b := []byte(text)
		tree, err := data.ParseJSON(b)
		clear(b)
		if got := fmt.Sprintf("%T %s", tree, jsonOf(tree)); err != nil || got != want {
			t.Errorf("%s: %s, %v; want %s", text, got, err, want)
		}
	}
}

// Goal: what is no JSON, or would cost without bound, is rejected without being shown. Method: a table; the deepest that is
// taken.
func TestParseJSONRefuses(t *testing.T) {
	deep := strings.Repeat("[", data.MaxDepth) + strings.Repeat("]", data.MaxDepth)
	if _, err := data.ParseJSON([]byte(deep)); err != nil {
		t.Error(err)
	}
	for _, text := range []string{
		"", "007", "1.", "-", "1e", "+1", "[1,]", "[,1]", `{"secret"}`, `{"secret":1,}`, `{secret:1}`, `"secret`, "\"a\nb\"", `"\x"`, `"\u12"`,
		"\"\xff\"", "true secret", "nul", "1e401", "1e-99999999999999999999", "[" + deep + "]", "1\x00", strings.Repeat("9", 200_001),
	} {
		if _, err := data.ParseJSON([]byte(text)); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%.40q: %v", text, err)
		}
	}
}

// agree fails where ParseJSON and encoding/json differ, or a tree does not come back from its text.
func agree(t *testing.T, b []byte) {
	t.Helper()
	tree, err := data.ParseJSON(b)
	other, _ := data.ParseJSON([]byte(`{"a":1,"b":{"c":"x","a":300}}`))
	for _, like := range []any{tree, other} {
		if same, sameErr := data.ParseJSONLike(b, like); !reflect.DeepEqual(same, tree) || fmt.Sprint(sameErr) != fmt.Sprint(err) {
			t.Fatalf("%q like %s: %s, %v", b, jsonOf(like), jsonOf(same), sameErr)
		}
	}
	b = bytes.TrimPrefix(b, []byte("\ufeff"))
	if valid := json.Valid(b) && utf8.Valid(b); err == nil && !valid || valid && err != nil && strings.HasPrefix(err.Error(), "not JSON") {
		t.Fatalf("%q: %v", b, err)
	}
	if err != nil {
		return
	}
	var theirs, ours any
	if json.Unmarshal(b, &theirs) == nil && (json.Unmarshal([]byte(jsonOf(tree)), &ours) != nil || !reflect.DeepEqual(theirs, ours)) {
		t.Fatalf("%q has become %s", b, jsonOf(tree))
	}
}

// Goal: all that is written is JSON, and is read as the standard library reads it. Method: random values, whole and with a byte changed.
func TestJSONAgreesWithTheStandardLibrary(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		s := connecttest.RandomSchema(r, 3)
		b := data.AppendJSON(nil, data.Value{Schema: s, Tree: connecttest.RandomTree(r, s)})
		if !json.Valid(b) || bytes.ContainsRune(b, '\n') {
			t.Fatalf("%q is no line of JSON", b)
		}
		agree(t, b)
		const signs = "{}[],:\"\\0-e.u \x80"
		b[r.IntN(len(b))] = signs[r.IntN(len(signs))]
		agree(t, b)
	}
}

// Goal: values with a logical name are written so that people read them. Method: a table, as JSON and as text.
func TestAppend(t *testing.T) {
	at := time.Date(2024, 2, 29, 13, 4, 5, 6e6, time.UTC)
	for _, c := range []struct {
		name       string
		tree       any
		json, text string
	}{
		{data.NameDate, at, `"2024-02-29"`, "2024-02-29"},
		{data.NameDays, int32(-1), `"1969-12-31"`, "1969-12-31"},
		{data.NameTime, time.UnixMilli(3_723_004), `"01:02:03.004"`, "01:02:03.004"},
		{data.NameMicroTime, int64(-3020399_000_001), `"-838:59:59.000001"`, "-838:59:59.000001"},
		{data.NameTimestamp, at, `"2024-02-29T13:04:05.006Z"`, "2024-02-29T13:04:05.006Z"},
		{data.NameMicroTimestamp, at.UnixMicro() + 1, `"2024-02-29T13:04:05.006001"`, "2024-02-29T13:04:05.006001"},
		{data.NameDays, nil, "null", "null"},
		{data.NameJSON, "{\"a\":\n 1}", `{"a":1}`, "{\"a\":\n 1}"},
		{data.NameJSON, "{", `"{"`, "{"},
		{data.NameDecimal, data.Decimal{Unscaled: big.NewInt(-5), Scale: 3}, "-0.005", "-0.005"},
		{"", math.NaN(), `"NaN"`, "NaN"},
		{"", math.Inf(-1), `"-Infinity"`, "-Infinity"},
		{"", float32(0.1), "0.1", "0.1"},
		{"", []byte("hi"), `"aGk="`, "hi"},
		{"", "a\xff\x01\"", "\"a\ufffd\\u0001\\\"\"", "a\xff\x01\""},
		{"", data.Map{{Key: int8(1), Value: "x"}}, `{"1":"x"}`, `{"1":"x"}`},
	} {
		v := data.Value{Schema: &data.Schema{Name: c.name}, Tree: c.tree}
		asJSON, asText := string(data.AppendJSON([]byte("="), v)), string(data.AppendText([]byte("="), v))
		if asJSON != "="+c.json || asText != "="+c.text {
			t.Errorf("%s %v: %s and %q", c.name, c.tree, asJSON, asText)
		}
	}
}

// Goal: Go's values become trees and come back, and what cannot is rejected. Method: a map of many types; a function; a cycle.
func TestGo(t *testing.T) {
	tree, err := data.FromGo(map[string]any{
		"b": []int{1}, "a": uint64(math.MaxUint64), "c": map[int]bool{7: true}, "d": json.Number("1.5"), "e": nil,
	})
	const want = `{"a":18446744073709551615,"b":[1],"c":{"7":true},"d":1.5,"e":null}`
	back, _ := json.Marshal(data.ToGo(data.Value{Tree: tree}))
	if err != nil || jsonOf(tree) != want || string(back) != want {
		t.Errorf("%s and %s: %v", jsonOf(tree), back, err)
	}
	cycle := []any{nil}
	cycle[0] = cycle
	for _, x := range []any{cycle, map[string]any{"f": jsonOf}} {
		if _, err := data.FromGo(x); err == nil {
			t.Errorf("a %T is taken", x)
		}
	}
}

// Goal: no bytes make ParseJSON panic, or differ from encoding/json. Method: agree.
func FuzzParseJSON(f *testing.F) {
	f.Add([]byte(`{"a":[1,-2.5e3,"\u00e9\n",true,null],"b":{"c":12345678901234567890.1}}`))
	for _, text := range []string{
		`{"a":1,"a":2}`, `{"a":"1","b":{"c":"y"},"a":3}`, `{"a":1,"b":{}}`, `{"a":1,`, `{"a":-0,"b":{"c":"x","a":300.0,"c":1}}`,
		`[999999999999999999,9999999999999999999,-9223372036854775808]`,
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(agree)
}

func BenchmarkJSON(b *testing.B) {
	text := []byte(`{"id":123456,"customer":"Ada Lovelace","amount":12.5,"paid":true,"tags":["a","b"],"at":"2024-02-29T13:04:05Z"}`)
	tree, _ := data.ParseJSON(text)
	b.Run("parse", func(b *testing.B) {
		b.ReportAllocs()
		b.SetBytes(int64(len(text)))
		for b.Loop() {
			_, _ = data.ParseJSON(text)
		}
	})
	b.Run("append", func(b *testing.B) {
		b.ReportAllocs()
		b.SetBytes(int64(len(text)))
		for out := []byte{}; b.Loop(); {
			out = data.AppendJSON(out[:0], data.Value{Tree: tree})
		}
	})
}
