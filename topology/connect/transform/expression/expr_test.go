package expression_test

import (
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/transform"
	"github.com/millstream-io/millstream/topology/connect/transform/expression"
)

// chainOf reads KEY=VALUE ;; …
func chainOf(settings string) (*transform.Chain, []connect.Problem) {
	c := connect.Config{"transforms": "e", "transforms.e.type": "Expr"}
	for part := range strings.SplitSeq(settings, " ;; ") {
		key, value, _ := strings.Cut(part, "=")
		c["transforms.e."+key] = value
	}
	return transform.NewChain(c, []connect.Transform{expression.Expr()})
}

// outcome is the topic and the value, or what else has become of a record.
func outcome(settings string, v data.Value) string {
	chain, problems := chainOf(settings)
	if problems != nil {
		return fmt.Sprint(problems)
	}
	r := connect.Record{
		Topic: "in", Key: data.Text("k"), Value: v, Time: time.UnixMilli(1_700_000_000_000),
		Headers: []record.Header{{Key: "h", Value: []byte("1")}},
	}
	switch keep, err := chain.Apply(&r); {
	case err != nil:
		return err.Error()
	case !keep:
		return "dropped"
	}
	return r.Topic + " " + string(data.AppendJSON(nil, r.Value))
}

func parsed(t *testing.T, text string) data.Value {
	tree, err := data.ParseJSON([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return data.Value{Tree: tree}
}

// Goal: expressions filter, compute and route; faults are reported by setting and place, and without data. Method: a table.
func TestExpressions(t *testing.T) {
	const order = `{"n":3,"who":{"name":"secret"},"items":[{"p":1.5},{"p":2}]}`
	for _, c := range [][3]string{
		{"filter=value.n > 2 && key == 'k' && headers.h == '1' && offset == -1", order, "in " + order},
		{"filter=value.n in 4..9 or value.who.name matches '^x'", order, "dropped"},
		{"filter=value.gone?.deep == nil and not (topic in ['a', 'b'])", order, "in " + order},
		{"topic=value.n > 2 ? topic + '-' + timestamp.Format('2006') : nil", order, "in-2023 "},
		{"topic=value.n > 5 ? 'big' : nil", order, "in "},
		{"set.sum=sum(value.items, .p) ;; set.n=value.n * 2 ;; set.old=value.n", order,
			`{"n":6,"who":{"name":"secret"},"items":[{"p":1.5},{"p":2}],"old":3,"sum":3.5}`},
		{"set.who.name=value.who.name | upper() | replace('E', 'e') | split('C') | join('-')", order, `{"name":"Se-ReT"}`},
		{"set.a={x: map(filter(value.items, .p > 1.5), .p), y: uniq([1, 1])} ;; set.b=trim(' a ') + toJSON(fromJSON('1'))", order,
			`"a":{"x":[2],"y":[1]},"b":"a1"`},
		{"set.a=let s = sortBy(value.items, .p, 'desc'); s[0].p + reduce(1..3, #acc + #, 0) + len(splitAfter('a,b', ','))", order, `"a":10}`},
		{"set.n=value.n / 2 ;; cast.n=int32", order, `{"n":1,`},
		{"filter=value.n > 2 ;; set.a=1 ;; topic=value.t", "null", "in null"},
		{"topic='to-' + key", "null", "to-k null"},
		{"filter=key != 'k'", "null", "dropped"},
		{"filter=value.gone > 1", order, "transform e: filter meets nil at line 1, column 12"},
		{"filter=value.n", order, "neither true nor false"},
		{"set.a=int(value.who.name)", order, "set.a fails at line 1, column 1"},
		{"topic=value.n", order, "gives no text"},
		{"topic=''", order, "would be empty"},
		{"set.a=1", "[1]", "got an array"},
		{"filter=value.n >", order, "transforms.e.filter: is no expression"},
		{"filter=vaule.n > 1", order, "unknown name vaule"},
		{"filter=topic > 1", order, "mismatched types"},
		{"set.a=now()", order, "unknown name now"},
		{"set.a=$env", order, "begin with $"},
		{"filter=topic matches key", order, "not a computed one"},
		{"cast.a=int32 ;; set.b=1", order, "transforms.e.cast.a"},
		{"other=1", order, "is needed"},
		{"filter=" + strings.Repeat("(", 9000), order, "at most 8192 bytes"},
		{"filter=" + strings.Repeat("1+", 3000) + "1", order, "is no expression"},
	} {
		got := outcome(c[0], parsed(t, c[1]))
		if !strings.Contains(got, c[2]) || strings.HasPrefix(got, "transform") && strings.Contains(got, "secret") {
			t.Errorf("%.80s: %s, want %s", c[0], got, c[2])
		}
	}
}

// Goal: no expression takes time or memory without bound, and honest work on a large record is done. Method: ways to make much of
// little, on a record of a megabyte.
func TestBudget(t *testing.T) {
	integration.Slow(t)
	v := parsed(t, `{"s":"`+strings.Repeat("a", 1<<20)+`","l":[`+strings.Repeat("1,", 20_000)+`1]}`)
	for _, source := range []string{
		"reduce(1..60, #acc + #acc, 'a')", "reduce(1..60, [#acc, #acc], 1)", "reduce(1..60, concat(#acc, #acc), [1])", "1..1000000000",
		"-9000000000000000000..9000000000000000000",
		"reduce(1..60, toJSON(#acc), '\"')", "reduce(1..9000, [#acc], 1)", "replace(value.s, 'a', value.s)", "join(map(value.l, ''), value.s)",
		"all(value.l, all(value.l, all(value.l, true)))", "any(value.l, value.s contains 'b')", "map(value.l, value.s)", "uniq(1..100000)",
		"all(value.l, len(value.s) > 0)", "all(value.l, value[value.s] == nil)", "all(value.l, value.s[:1] == 'a')",
	} {
		if got := outcome("set.a="+source, v); !strings.Contains(got, "too much time or memory") {
			t.Errorf("%s: %.200s", source, got)
		}
	}
	if got := outcome("filter=sum(value.l, # * len(value.l)) == 0 || upper(value.s) contains 'b'", v); got != "dropped" {
		t.Errorf("%.200s", got)
	}
}

// Goal: a computed field gets into the schema, which is made once. Method: the same record twice, with a decimal and a date.
func TestSchemas(t *testing.T) {
	v := data.Value{
		Schema: &data.Schema{Type: data.TypeStruct, Fields: []data.Field{
			{Name: "price", Schema: data.DecimalSchema(2, true)}, {Name: "day", Schema: &data.Schema{Type: data.TypeInt32, Name: data.NameDays}},
		}},
		Tree: data.Object{{Name: "price", Value: data.Decimal{Unscaled: big.NewInt(250), Scale: 2}}, {Name: "day", Value: int32(1)}},
	}
	const settings = "set.double=value.price * 2 ;; set.next=value.day + duration('24h') ;; set.none=nil ;; cast.none=int8 ;; set.price=nil"
	const want = `in {"price":null,"day":"1970-01-02","double":5.0,"next":"1970-01-03T00:00:00Z","none":null}`
	if got := outcome(settings, v); got != want {
		t.Errorf("%s, want %s", got, want)
	}
	chain, _ := chainOf(settings)
	var records [2]connect.Record
	for i := range records {
		records[i].Value = v
		if _, err := chain.Apply(&records[i]); err != nil {
			t.Fatal(err)
		}
	}
	if s := records[0].Value.Schema; s != records[1].Value.Schema || s.Fields[4].Schema.Type != data.TypeInt8 || len(v.Schema.Fields) != 2 {
		t.Errorf("schemas %+v and %+v", s, records[1].Value.Schema)
	}
	if got := outcome("set.a=[1]", v); !strings.Contains(got, "set cast.a, or use toJSON") {
		t.Error(got)
	}
}

// Goal: ms-types names the field into which an expression has copied bytes, and not one with equal text or a computed value.
func TestCopiedBytesKeepTheirType(t *testing.T) {
	for settings, want := range map[string]string{
		"set.pic=value.b":       `{"b":"bytes","pic":"bytes"}`,
		"set.pic=value.t":       `{"b":"bytes"}`,
		"set.b=upper(value.b)":  "",
		"set.t=value.b + 'end'": `{"b":"bytes"}`,
	} {
		chain, _ := chainOf(settings)
		headers := []record.Header{{Key: "ms-types", Value: []byte(`{"b":"bytes"}`)}}
		r := connect.Record{Topic: "in", Value: parsed(t, `{"b":"aP8Q","t":"aP8Q"}`), Headers: headers}
		_, err := chain.Apply(&r)
		var got string
		for _, h := range r.Headers {
			got += string(h.Value)
		}
		if err != nil || got != want {
			t.Errorf("%s: got %s, %v, want %s", settings, got, err, want)
		}
	}
}

// Goal: a plain copy of a field is described like the field, also if its value is empty or null.
func TestCopiedFieldsAreDescribed(t *testing.T) {
	chain, _ := chainOf("set.pic=value.b ;; set.x=value.n ;; set.n=value.t")
	r := connect.Record{Topic: "in", Value: parsed(t, `{"b":"","t":"","n":null}`), Headers: []record.Header{
		{Key: "ms-types", Value: []byte(`{"b":"bytes"}`)}, {Key: "ms-exact", Value: []byte(`{"after":{"n":{"text":"NaN"}}}`)},
	}}
	_, err := chain.Apply(&r)
	const want = `{"b":"bytes","pic":"bytes"}{"after":{"x":{"text":"NaN"}}}`
	if got := string(r.Headers[0].Value) + string(r.Headers[1].Value); err != nil || got != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}

// Goal: bytes that are no text are not changed in silence, and the remedy works.
func TestBytesThatAreNoText(t *testing.T) {
	v := data.Value{Tree: data.Object{{Name: "b", Value: []byte{0xff, 0x10}}}}
	for settings, want := range map[string]string{
		"set.c=value.b":           "is not UTF-8",
		"set.c=[value]":           "is not UTF-8",
		"set.c=toBase64(value.b)": `"c":"/xA="`,
	} {
		if got := outcome(settings, v); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", settings, got, want)
		}
	}
}

// Goal: in a sample, a field that an expression sets does not keep its former type, and the other fields keep theirs.
func TestTypesOfSample(t *testing.T) {
	for _, c := range []struct {
		settings string
		inSink   bool
		want     string
	}{
		{"set.b=value.s", false, "s:string "},
		{"set.b=value.s", true, "b:string s:string "},
		{"set.c=value.b ;; set.k=1", false, "b:bytes s:string "},
		{"set.c=value.b", true, "b:bytes s:string c:bytes "},
		{"set.b=upper(value.s)", true, "s:string "},
		{"set.c=value.s ?? 0", true, "b:bytes s:string "},
		{"set.k=1", false, "b:bytes s:string k:int64 "},
		{"filter=value.s != nil", false, "b:bytes s:string "},
	} {
		row := &data.Schema{Type: data.TypeStruct, Fields: []data.Field{
			{Name: "b", Schema: &data.Schema{Type: data.TypeBytes, Optional: true}},
			{Name: "s", Schema: &data.Schema{Type: data.TypeString, Optional: true}},
		}}
		chain, _ := chainOf(c.settings)
		r := connect.Record{Topic: "in", Value: data.Value{Schema: row, Tree: data.Object{{Name: "b"}, {Name: "s"}}}}
		err := chain.ApplyToSample(&r, c.inSink)
		var got string
		for _, f := range transform.RowSchema(r).Fields {
			got += fmt.Sprintf("%s:%s ", f.Name, f.Schema.Type)
		}
		if err != nil || got != c.want {
			t.Errorf("%s, in a sink %t: got %q, %v, want %q", c.settings, c.inSink, got, err, c.want)
		}
	}
}

// Goal: a copy of a number in plain JSON has all its digits.
func TestCopyIsExact(t *testing.T) {
	const n = "123456789012345678.91"
	got := outcome("set.a=value.n ;; set.b=value.list", parsed(t, `{"n":`+n+`,"list":[`+n+`]}`))
	if strings.Count(got, n) != 4 {
		t.Errorf("got %s", got)
	}
}
