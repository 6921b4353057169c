package transform_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/transform"
	"github.com/millstream-io/millstream/topology/connect/transform/expression"
)

func parsed(t testing.TB, text string) data.Value {
	t.Helper()
	tree, err := data.ParseJSON([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return data.Value{Tree: tree}
}

// applied is the value that a chain makes of another, or its error.
func applied(chain *transform.Chain, v data.Value) string {
	r := connect.Record{Topic: "t", Value: v}
	if keep, err := chain.Apply(&r); !keep {
		return fmt.Sprint(err)
	}
	return string(data.AppendJSON(nil, r.Value))
}

// Goal: wrong settings are reported by their full keys, with what to try. Method: a table.
func TestProblems(t *testing.T) {
	for line, want := range map[string]string{
		"Mask":                              "transforms.t0.type: names no transform of this program, which has ByLogicalTableRouter, Cast",
		"Expr":                              "add expression.Expr()",
		"MaskField":                         "transforms.t0.fields: is needed",
		"MaskField ; fields=,":              "transforms.t0.fields: needs the name of a field",
		"Cast ; spec=a:bytes":               "transforms.t0.spec: takes FIELD:TYPE",
		"Cast ; spec=int8,a:int8":           "has a type alone",
		"Filter ; negate=true":              "transforms.t0.negate",
		"Filter ; predicate=p":              "transforms.t0.predicate",
		"Filter ; if=Nothing":               "predicates.t0.type: takes HasHeaderKey",
		"Filter ; if=HasHeaderKey":          "predicates.t0.name: is needed",
		"InsertField":                       "transforms.t0.static.field",
		"InsertField ; static.field=a":      "transforms.t0.static.value",
		"ReplaceField ; renames=a":          "OLD:NEW",
		"SetSchemaMetadata":                 "transforms.t0.schema.name",
		"MaskPattern ; patterns=phone":      "takes ip, email and card",
		"Unwrap ; drop.tombstones=never":    "transforms.t0.drop.tombstones: takes true or false",
		"io.debezium.transforms.Filter":     "transforms.t0.type: is not supported: use Expr",
		"com.example.Own":                   "Java classes are not loaded",
		"MaskPattern ; regex=(?!a)b":        "Java's look-ahead",
		"MaskPattern ; regex=(?<=a)b":       "Java's look-behind",
		`MaskPattern ; regex=(a)\1`:         "Java's back reference",
		"MaskPattern ; regex=a*+":           "Java's possessive quantifier",
		"MaskPattern ; regex=[a-z&&[^b]]":   "intersection of classes",
		"MaskPattern ; regex=(":             "is no regular expression",
		"MaskPattern ; regex=(a{999}){999}": "is no regular expression",

		"EventRouter ; table.fields.additional.placement=a":                  "takes COLUMN:PLACE",
		"EventRouter ; table.fields.additional.placement=a:key":              "takes the places",
		"EventRouter ; table.fields.additional.placement=a:envelope:payload": "two fields called",
		"EventRouter ; route.topic.regex=(.*)":                               "transforms.t0.route.topic.replacement: names a group",

		"ToLogicalTopicRouter ; topic.regex=a ; topic.replacement=b ; key.field.regex=a":       "key.field.replacement: is needed",
		"ToLogicalTopicRouter ; topic.regex=a ; topic.replacement=b ; key.field.replacement=a": "key.field.regex: is needed",

		"RegexRouter ; regex=(a) ; replacement=$2":                       "transforms.t0.replacement: names a group",
		"TimestampRouter ; timestamp.format=YYYYMM":                      "write yyyy",
		"TimestampRouter ; timestamp.format=uuuu":                        "transforms.t0.timestamp.format: is no pattern",
		"TimestampConverter ; target.type=string":                        "transforms.t0.format: is needed",
		"HeaderFrom ; fields=a,b ; headers=a ; operation=copy":           "1 names for 2 fields",
		"ExtractField ; field=a.`b ; field.syntax.version=V2":            "backtick that is not closed",
		`MaskPattern ; regex=[*+(?=]\++\Q(?!\E\\1 ; replacement=\$ ; x=`: "[]",
	} {
		chain, problems := transform.NewChain(settingsOf(line), transform.BuiltIn())
		if got := fmt.Sprint(problems); !strings.Contains(got, want) || (chain == nil) == (problems == nil) {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
	twice := connect.Config{"transforms": "a,a", "transforms.a.type": "Filter"}
	if _, problems := transform.NewChain(twice, transform.BuiltIn()); problems == nil {
		t.Error("an alias is taken twice")
	}
}

// Goal: a chain that fails names the alias and leaves the record as it came; no chain keeps all; Keys has full names. Method: by hand.
func TestChain(t *testing.T) {
	line := "RegexRouter ; regex=t ; replacement=u || Cast ; spec=a:int8 ; if=RecordIsTombstone ; negate=true"
	r := connect.Record{Topic: "t", Value: parsed(t, `{"a":"secret"}`)}
	keep, err := chainOf(t, line).Apply(&r)
	if want := `transform t1: field "a": its text is no number of the type int8`; keep || fmt.Sprint(err) != want || r.Topic != "t" {
		t.Errorf("%t, %v, %s", keep, err, r.Topic)
	}
	if keep, err := (*transform.Chain)(nil).Apply(&r); !keep || err != nil {
		t.Errorf("%t, %v", keep, err)
	}
	keys := transform.Keys(settingsOf(line), transform.BuiltIn())
	for name := range settingsOf(line) {
		if strings.Contains(name, ".") && !slices.ContainsFunc(keys, func(k connect.Key) bool { return k.Name == name }) {
			t.Errorf("%s is not among the keys", name)
		}
	}
}

const nestedSchema = `{"type":"struct","fields":[{"field":"n","type":"int64"},{"field":"a","type":"struct","optional":true,"fields":[
	{"field":"b","type":"int64"},{"field":"c","type":"string"}]}]}`

// Goal: names with dots reach into nested values, the same with and without a schema. Method: a table, each row both ways.
func TestPaths(t *testing.T) {
	const nested = `{"n":1,"a":{"b":2,"c":"1.2.3.4"}}`
	decode := enveloped(t)
	for _, c := range [][3]string{
		{"Cast ; spec=a.b:string,a.x:string,n.x:string", nested, `{"n":1,"a":{"b":"2","c":"1.2.3.4"}}`},
		{"Cast ; spec=a.b:string", `{"n":1,"a":null}`, `{"n":1,"a":null}`},
		{"MaskField ; fields=a.b,a.c", nested, `{"n":1,"a":{"b":0,"c":""}}`},
		{"MaskPattern ; fields=a.c", nested, `{"n":1,"a":{"b":2,"c":"1.2.3.XXX"}}`},
		{"ReplaceField ; exclude=a.b ; renames=a.c:d,a:e", nested, `{"n":1,"e":{"d":"1.2.3.4"}}`},
		{"ReplaceField ; include=a.b,n.x", nested, `{"a":{"b":2}}`},
		{"ReplaceField ; whitelist=a ; blacklist=a.c", nested, `{"a":{"b":2}}`},
		{"InsertField ; topic.field=a.t ; static.field=x.y ; static.value=z", nested, `{"n":1,"a":{"b":2,"c":"1.2.3.4","t":"t"},"x.y":"z"}`},
		{"InsertField ; topic.field=a.t", `{"n":1,"a":null}`, `{"n":1,"a":null}`},
		{"InsertField ; topic.field=x.y ; field.syntax.version=V2", nested, `transform t0: there is no struct or object to put "x.y" into`},
		{"HeaderFrom ; fields=a.c ; headers=h ; operation=move", nested, `{"n":1,"a":{"b":2}}`},
		{"TimestampConverter ; field=a.b ; target.type=string ; format=ss.SSS", nested, `{"n":1,"a":{"b":"00.002","c":"1.2.3.4"}}`},
		{"ExtractField ; field=a.b || HoistField ; field=x.`y.z` ; field.syntax.version=v2", nested, `{"x":{"y.z":2}}`},
		{"Flatten || MaskField ; fields=a.b || ReplaceField ; exclude=a.c", nested, `{"n":1,"a.b":0}`},
	} {
		for _, schema := range []string{"null", nestedSchema} {
			if got := applied(chainOf(t, c[0]), decode([]byte(`{"schema":`+schema+`,"payload":`+c[1]+`}`))); got != c[2] {
				t.Errorf("%s with the schema %.10s: %s, want %s", c[0], schema, got, c[2])
			}
		}
	}
	r := connect.Record{Value: decode([]byte(`{"schema":` + nestedSchema + `,"payload":{"n":1,"a":null}}`))}
	if _, err := chainOf(t, "ValueToKey ; fields=n,a.b").Apply(&r); err != nil || !fits(r.Key) {
		t.Fatalf("%+v, %v", r.Key, err)
	}
	if got := string(data.AppendJSON(nil, r.Key)); got != `{"n":1,"b":null}` {
		t.Error(got)
	}
}

// Goal: what Kafka has no answer to is right too: envelopes without a schema, Debezium's times, fractions. Method: a table.
func TestBeyondKafka(t *testing.T) {
	micros := data.Value{Schema: &data.Schema{Type: data.TypeInt64, Name: data.NameMicroTimestamp}, Tree: int64(1_000_001)}
	deletion := parsed(t, `{"op":"d","before":{"id":1},"after":null,"source":{"table":"x"}}`)
	for _, c := range []struct {
		line string
		in   data.Value
		want string
	}{
		{"Unwrap", deletion, "null"},
		{"Unwrap ; delete.tombstone.handling.mode=rewrite ; add.fields=table", deletion, `{"id":1,"__deleted":"true","__table":"x"}`},
		{"Unwrap", parsed(t, `{"op":"d"}`), `{"op":"d"}`},
		{"TimestampConverter ; target.type=unix ; unix.precision=microseconds", micros, "1000001"},
		{"TimestampConverter ; target.type=string ; format=s.SSSSSS", micros, `"1.000001"`},
		{"TimestampConverter ; target.type=unix ; format=s.SSS", data.Text("1.5"), "1500"},
		{"TimestampConverter ; target.type=unix ; format=s.SSS", data.Text("1.123456Z"), "1123"},
	} {
		if got := applied(chainOf(t, c.line), c.in); got != c.want {
			t.Errorf("%s: %s, want %s", c.line, got, c.want)
		}
	}
}

// fits reports whether the structs of a value have the fields of their schemas, null only where that is allowed.
func fits(v data.Value) bool {
	o, isObject := v.Tree.(data.Object)
	if v.Schema == nil || v.Tree == nil {
		return true
	}
	if isObject != (v.Schema.Type == data.TypeStruct) || len(o) != len(v.Schema.Fields) {
		return false
	}
	for i, f := range v.Schema.Fields {
		if o[i].Name != f.Name || v.Schema.Index(f.Name) != i || o[i].Value == nil && !f.Schema.Optional || !fits(v.Member(i)) {
			return false
		}
	}
	return true
}

// Goal: whatever the settings, a chain is rejected or runs; what it makes fits its schema, the schema is made once, and the
// record that went in stays. Method: seeded chains of three, of every kind, with settings drawn from odd words, on the records of
// TestAsKafka.
func TestAnyChain(t *testing.T) {
	if fits(data.Value{Schema: &data.Schema{Type: data.TypeStruct}, Tree: data.Object{{Name: "a"}}}) {
		t.Fatal("a member without a field fits")
	}
	words := strings.Fields("id name address address.zip address.geo.lat address.geo address.new at tags.x shop.name " +
		"`address`.`a.b` . ` a.` id:string address:int8,address.zip:string address.zip:geo " +
		"id,address.geo.by op,lsn (.*) $1 yyyy'x ip 7 false string")
	c, kinds, random, ran := newComparison(t), transform.BuiltIn(), rand.New(rand.NewPCG(1, 2)), 0
	for range 1500 {
		var links []string
		for len(links) < 3 {
			kind := kinds[random.IntN(len(kinds))]
			link := kind.Name
			for _, k := range kind.Keys {
				if from := words; k.Required || random.IntN(3) == 0 {
					if k.Choices != nil {
						from = k.Choices
					}
					link += " ; " + k.Name + "=" + from[random.IntN(len(from))]
				}
			}
			if _, problems := transform.NewChain(settingsOf(link), kinds); problems == nil {
				links = append(links, link)
			}
		}
		line := strings.Join(links, " || ")
		chain := chainOf(t, line)
		for range 20 {
			r := c.records[random.IntN(len(c.records))]
			again := r
			if keep, _ := chain.Apply(&r); !keep {
				continue
			}
			if _, err := chain.Apply(&again); err != nil || !fits(r.Key) || !fits(r.Value) || r.Value.Schema != again.Value.Schema {
				t.Fatalf("%s makes %s, and then %v", line, c.record(&r), err)
			}
			ran++
		}
	}
	for i := range c.records {
		if (describer{}).record(&c.records[i]) != c.before[i] || ran < 3000 {
			t.Fatalf("record %d was changed in place, or %d records are too few", i, ran)
		}
	}
}

// Goal: the page names every transform; the generated reference has their settings. Method: look for each.
func TestPage(t *testing.T) {
	page, err := os.ReadFile("../../../docs/connect/transforms.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range append(transform.BuiltIn(), expression.Expr()) {
		name, _, _ := strings.Cut(kind.Name, "$")
		if !strings.Contains(string(page), "`"+name+"`") {
			t.Errorf("%s is missing", name)
		}
	}
}

func BenchmarkChain(b *testing.B) {
	chain := chainOf(b, "Cast ; spec=a.b:string || MaskPattern || InsertField ; topic.field=t || Flatten")
	v := enveloped(b)([]byte(`{"schema":` + nestedSchema + `,"payload":{"n":1,"a":{"b":2,"c":"from 1.2.3.4"}}}`))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := chain.Apply(&connect.Record{Topic: "t", Value: v}); err != nil {
			b.Fatal(err)
		}
	}
}
