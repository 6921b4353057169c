package transform_test

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

// Goal: ms-types names the columns whose values are unchanged. Method: transforms of a row, and of its envelope.
func TestTypesHeader(t *testing.T) {
	const both = `{"b":"bytes","f":"float"}`
	row := data.Object{{Name: "b", Value: []byte{1}}, {Name: "f", Value: math.NaN()}, {Name: "hex", Value: "cafe"}}
	for line, want := range map[string]string{
		"Unwrap":                 both,
		"MaskField ; fields=hex": both,
		"ReplaceField ; exclude=b ; renames=hex:b": `{"f":"float"}`,
		"ReplaceField ; renames=f:b,b:f":           `{"b":"float","f":"bytes"}`,
	} {
		headers := []record.Header{{Key: change.HeaderTypes, Value: []byte(both)}}
		r := connect.Record{Topic: "t", Value: data.Value{Tree: row}, Headers: headers}
		if line == "Unwrap" {
			r.Value.Tree = data.Object{{Name: "before"}, {Name: "after", Value: row}, {Name: "op", Value: "c"}}
		}
		_, err := chainOf(t, line).Apply(&r)
		var got string
		for _, h := range r.Headers {
			got += string(h.Value)
		}
		if err != nil || got != want || string(headers[0].Value) != both {
			t.Errorf("%s: got %s, %v, want %s", line, got, err, want)
		}
	}
}

// Goal: ms-types follows base64 that a sink renames, and not text that equals it. Method: the row is parsed JSON.
func TestTypesHeaderOfRenamedText(t *testing.T) {
	for line, want := range map[string]string{
		"ReplaceField ; renames=b:pic":               `{"b":"bytes","pic":"bytes"}`,
		"ReplaceField ; renames=b:empty":             `{"b":"bytes","empty":"bytes"}`,
		"ReplaceField ; exclude=b ; renames=t:empty": `{"b":"bytes"}`,
		"ReplaceField ; renames=b:t,t:b":             `{"t":"bytes"}`,
		"ReplaceField ; renames=same:other":          `{"b":"bytes"}`,
		"ReplaceField ; exclude=b ; renames=t:b":     "",
	} {
		tree, err := data.ParseJSON([]byte(`{"b":"AP8Q","t":"abcd","same":"AP8Q"}`))
		if strings.HasSuffix(line, "empty") {
			tree, err = data.ParseJSON([]byte(`{"b":"","t":"","list":[]}`))
		}
		headers := []record.Header{{Key: change.HeaderTypes, Value: []byte(`{"b":"bytes"}`)}}
		r := connect.Record{Topic: "t", Value: data.Value{Tree: tree}, Headers: headers}
		if err == nil {
			_, err = chainOf(t, line).Apply(&r)
		}
		var got string
		for _, h := range r.Headers {
			got += string(h.Value)
		}
		if err != nil || got != want {
			t.Errorf("%s: got %s, %v, want %s", line, got, err, want)
		}
	}
}

// headerAfter runs a chain on a JSON value with one header, and returns the value and that header.
func headerAfter(t *testing.T, line, value, key, header string) (data.Value, string) {
	t.Helper()
	tree, err := data.ParseJSON([]byte(value))
	if err != nil {
		t.Fatal(err)
	}
	r := connect.Record{Topic: "t", Value: data.Value{Tree: tree}, Headers: []record.Header{{Key: key, Value: []byte(header)}}}
	if _, err := chainOf(t, line).Apply(&r); err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	if len(r.Headers) == 0 {
		return r.Value, ""
	}
	return r.Value, string(r.Headers[0].Value)
}

// Goal: ms-types follows empty bytes, which look like empty text.
func TestTypesHeaderOfEmptyValues(t *testing.T) {
	const row, envelope = `{"b":"","t":"text","e":""}`, `{"before":{"b":""},"after":{"b":"","t":""},"op":"u"}`
	for _, c := range []struct{ value, line, want string }{
		{row, "ReplaceField ; renames=b:t,t:b", `{"t":"bytes"}`},
		{row, "ReplaceField ; renames=b:e,e:b", `{"e":"bytes"}`},
		{row, "ReplaceField ; exclude=t ; renames=b:t", `{"b":"bytes","t":"bytes"}`},
		{row, "ReplaceField ; renames=b:e", `{"b":"bytes"}`}, // the later field wins
		{row, "ReplaceField ; renames=e:b", ""},
		{row, "ReplaceField ; exclude=b || MaskField ; fields=t", `{"b":"bytes"}`},
		{row, "ReplaceField ; exclude=b ; renames=t:u || MaskField ; fields=u", `{"b":"bytes"}`},
		{row, "HoistField ; field=x || Flatten ; delimiter=_", `{"b":"bytes","x_b":"bytes"}`},
		{envelope, "Flatten", `{"after.b":"bytes","b":"bytes","before.b":"bytes"}`},
		{envelope, "Unwrap || ReplaceField ; renames=b:t,t:b", `{"t":"bytes"}`},
		{envelope, "ReplaceField ; renames=after.b:t,after.t:b || ExtractField ; field=after", `{"t":"bytes"}`},
	} {
		if _, got := headerAfter(t, c.line, c.value, change.HeaderTypes, `{"b":"bytes"}`); got != c.want {
			t.Errorf("%s on %s: got %s, want %s", c.line, c.value, got, c.want)
		}
	}
}

// Goal: ms-exact follows its columns, or a sink would write null for a renamed NaN, and for a value that the database did not send.
func TestExactHeader(t *testing.T) {
	const (
		update   = `{"before":{"n":1,"m":null},"after":{"n":null,"m":2},"op":"u"}`
		deletion = `{"before":{"n":1,"m":null},"after":null,"op":"d"}`
		nan      = `{"text":"NaN"}`
	)
	for _, c := range []struct{ value, line, want string }{
		{update, "MaskField ; fields=after.m", `{"before":{"m":N},"after":{"n":N}}`},
		{update, "MaskField ; fields=after.n", `{"before":{"m":N}}`},
		{update, "ReplaceField ; renames=after.n:m,after.m:n", `{"before":{"m":N},"after":{"m":N}}`},
		{update, "Unwrap || ReplaceField ; renames=n:x", `{"after":{"n":N,"x":N}}`},
		{update, "Unwrap || ReplaceField ; exclude=n ; renames=m:n", `{"before":{"m":N}}`},
		{update, "ExtractField ; field=before", `{"after":{"m":N}}`},
		{update, "Flatten ; delimiter=_", `{"before":{"m":N},"after":{"after_n":N,"before_m":N,"n":N}}`},
		{deletion, "Unwrap ; delete.tombstone.handling.mode=rewrite", `{"after":{"m":N}}`},
		{deletion, "Unwrap ; delete.tombstone.handling.mode=tombstone", `{"before":{"m":N},"after":{"n":N}}`},
	} {
		_, got := headerAfter(t, c.line, c.value, change.HeaderExact, `{"before":{"m":`+nan+`},"after":{"n":`+nan+`}}`)
		if got = strings.ReplaceAll(got, nan, "N"); got != c.want {
			t.Errorf("%s on %s: got %s, want %s", c.line, c.value, got, c.want)
		}
	}
}

// Goal: after any chain that moves fields, both headers name exactly the fields that came from the described column. Method: seeded
// chains on a row of equal values. The same chain on a row of distinct values shows where that column went.
func TestHeadersFollowRandomChains(t *testing.T) {
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 0))
		name := func() string { return []string{"a", "b", "c", "d", "x_a", "x_b"}[random.IntN(6)] }
		var steps []string
		for range 1 + random.IntN(4) {
			steps = append(steps, []string{
				fmt.Sprintf("ReplaceField ; renames=%s:%s,%s:%s", name(), name(), name(), name()),
				fmt.Sprintf("ReplaceField ; exclude=%s ; renames=%s:%s", name(), name(), name()),
				fmt.Sprintf("ReplaceField ; include=%s,%s,%s", name(), name(), name()),
				"HoistField ; field=x || Flatten ; delimiter=_",
				"HoistField ; field=x || ExtractField ; field=x",
			}[random.IntN(5)])
		}
		line := strings.Join(steps, " || ")
		const equal = `{"a":"","b":"","c":""}`
		truth, _ := headerAfter(t, line, `{"a":"a","b":"b","c":"c"}`, "other", "")
		_, types := headerAfter(t, line, equal, change.HeaderTypes, `{"b":"bytes"}`)
		_, notes := headerAfter(t, line, equal, change.HeaderExact, `{"after":{"b":{"text":"NaN"}}}`)
		var kinds map[string]string
		var exact change.Exact
		_, _ = json.Unmarshal([]byte(types), &kinds), json.Unmarshal([]byte(notes), &exact) // a header may be gone
		for _, m := range truth.Tree.(data.Object) {
			if want := m.Value == "b"; (kinds[m.Name] != "") != want || (exact.After[m.Name].Text != "") != want {
				t.Fatalf("seed %d: %s: the field %s comes from %s, and the headers are %s and %s", seed, line, m.Name, m.Value, types, notes)
			}
		}
	}
}

// Goal: MaskPattern masks bytes that plain JSON has as base64 or hex, and they stay bytes.
func TestMaskPatternOnEncodedBytes(t *testing.T) {
	const (
		header = `{"b":"bytes","h":"hex","list":"bytes"}`
		row    = `{"b":"YUBiLm9yZw==","h":"6140622e6f7267","list":["YUBiLm9yZw==",null,"/w=="],"t":"YUBiLm9yZw=="}` // a@b.org
		want   = `{"b":"WFhYQGIub3Jn","h":"58585840622e6f7267","list":["WFhYQGIub3Jn",null,"/w=="],"t":"YUBiLm9yZw=="}`
	)
	v, types := headerAfter(t, "MaskPattern ; patterns=email", row, change.HeaderTypes, header)
	if got := string(data.AppendJSON(nil, v)); got != want || types != header {
		t.Errorf("got %s with %s, want %s", got, types, want)
	}
}

// Goal: a pattern masks bytes that are text, also if it matches parts of their encoding. A mask of the whole encoding stands.
func TestMaskPatternOnEncodedText(t *testing.T) {
	const ssn = `"c3NuIDEyMzQ1Njc4OQ=="` // ssn 123456789
	for _, c := range []struct{ regex, kind, value, want, wantKind string }{
		{`\d+`, "bytes", ssn, `"c3NuIC0="`, "bytes"},
		{`.+`, "bytes", ssn, `"-"`, ""},
		{`^.+`, "bytes", `"YQpzZWNyZXQ="`, `"-"`, ""}, // two lines
		{`.+`, "hex", `"ff10ab"`, `"-"`, ""},
		{`A`, "hex", `"4A6F"`, `"4-6F"`, ""},
		{`x`, "hex", `"4A6F"`, `"4A6F"`, "hex"},
		{`.+`, "bytes", `[` + ssn + `,"/xCr",null]`, `["-","-",null]`, ""},
		{`\d+`, "bytes", `[` + ssn + `,"/w12",null]`, `["c3NuIC0=","/w12",null]`, "bytes"},
		{`\d+`, "bytes", `"bm8gZGlnaXRzIGhlcmU="`, `"bm8gZGlnaXRzIGhlcmU="`, "bytes"}, // no digits here
		{`\d+`, "bytes", `"1234"`, `"1234"`, "bytes"},
		{`[A-Za-z]+`, "bytes", `"MTI="`, `"MTI="`, "bytes"},                           // 12
		{`[A-Za-z]+`, "bytes", `"YWJj"`, `"LQ=="`, "bytes"},                           // abc
		{`^(.*).{4}$ ; replacement=$1`, "bytes", `"c3NuIDEyMw=="`, `"c3Nu"`, "bytes"}, // ssn 123
		{`.+ ; replacement=\$`, "bytes", `"/xCr"`, `"$"`, ""},
		{`M`, "bytes", `"MQ=="`, `"MQ=="`, "bytes"},
	} {
		v, types := headerAfter(t, "MaskPattern ; replacement=- ; regex="+c.regex, `{"b":`+c.value+`}`, change.HeaderTypes, `{"b":"`+c.kind+`"}`)
		if got := string(data.AppendJSON(nil, v)); got != `{"b":`+c.want+`}` || (types != "") != (c.wantKind != "") {
			t.Errorf("%s on %s: got %s with %s, want %s as %q", c.regex, c.value, got, types, c.want, c.wantKind)
		}
	}
}

// Goal: bytes that a source masks are still named as bytes.
func TestMaskPatternOnBytesOfSource(t *testing.T) {
	r := connect.Record{
		Topic: "t", Value: data.Value{Tree: data.Object{{Name: "b", Value: []byte("a@b.org")}}},
		Headers: []record.Header{{Key: change.HeaderTypes, Value: []byte(`{"b":"bytes"}`)}},
	}
	_, err := chainOf(t, "MaskPattern").Apply(&r)
	if got := string(data.AppendJSON(nil, r.Value)); err != nil || got != `{"b":"WFhYQGIub3Jn"}` || len(r.Headers) != 1 {
		t.Errorf("got %s with %v, %v", got, r.Headers, err)
	}
}

// Goal: bytes in a key are masked like those in the value.
func TestMaskPatternOnEncodedKey(t *testing.T) {
	row := data.Value{Tree: data.Object{{Name: "b", Value: "YUBiLm9yZw=="}}}
	r := connect.Record{Topic: "t", Key: row, Value: row, Headers: []record.Header{{Key: change.HeaderTypes, Value: []byte(`{"b":"bytes"}`)}}}
	_, err := chainOf(t, "MaskPattern || MaskPattern$Key").Apply(&r)
	if got := string(data.AppendJSON(data.AppendJSON(nil, r.Key), r.Value)); err != nil || got != strings.Repeat(`{"b":"WFhYQGIub3Jn"}`, 2) {
		t.Errorf("got %s, %v", got, err)
	}
}

// Goal: a sink gets no type for masked or cast bytes, nor for a column whose type differs between the rows of an envelope.
func TestSampleWithoutTypes(t *testing.T) {
	row := &data.Schema{Type: data.TypeStruct, Optional: true, Fields: []data.Field{
		{Name: "b", Schema: &data.Schema{Type: data.TypeBytes, Optional: true}},
		{Name: "s", Schema: &data.Schema{Type: data.TypeString, Optional: true}},
	}}
	envelope := data.Value{
		Schema: &data.Schema{Type: data.TypeStruct, Fields: []data.Field{
			{Name: "before", Schema: row}, {Name: "after", Schema: row}, {Name: "op", Schema: &data.Schema{Type: data.TypeString}},
		}},
		Tree: data.Object{{Name: "before"}, {Name: "after", Value: data.Object{{Name: "b"}, {Name: "s"}}}, {Name: "op", Value: "r"}},
	}
	for line, want := range map[string]string{
		"Unwrap || MaskField ; fields=b ; replacement=XXXX": "s",
		"Unwrap || Cast ; spec=b:string":                    "s",
		"Cast ; spec=after.s:int64":                         "b",
		"Unwrap || Cast ; spec=s:int64":                     "bs",
	} {
		r := connect.Record{Topic: "t", Value: envelope}
		err := chainOf(t, line).ApplyToSample(&r, true)
		var got string
		for _, f := range transform.RowSchema(r).Fields {
			got += f.Name
		}
		if err != nil || got != want {
			t.Errorf("%s: got %s, %v, want %s", line, got, err, want)
		}
	}
}
