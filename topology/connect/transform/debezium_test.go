package transform_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/convert"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

var outboxTable = change.NewTable(change.Shape{
	Topic: "shop.outbox", Key: []int{0},
	Source: &data.Schema{Type: data.TypeStruct, Fields: []data.Field{{Name: "ts_ms", Schema: &data.Schema{Type: data.TypeInt64}}}},
	Columns: []data.Field{
		{Name: "id", Schema: &data.Schema{Type: data.TypeString}},
		{Name: "aggregatetype", Schema: &data.Schema{Type: data.TypeString, Optional: true}},
		{Name: "aggregateid", Schema: &data.Schema{Type: data.TypeString, Optional: true}},
		{Name: "payload", Schema: &data.Schema{Type: data.TypeString, Optional: true}},
		{Name: "n", Schema: &data.Schema{Type: data.TypeInt32}},
		{Name: "at", Schema: &data.Schema{Type: data.TypeInt64, Name: data.NameMicroTimestamp}},
		{Name: "nothing", Schema: &data.Schema{Type: data.TypeString, Optional: true}},
	},
})

// changed is the records that a source makes of one change of the outbox table.
func changed(op string, payload any) []connect.Record {
	e := change.Event{Op: op, Source: data.Object{{Name: "ts_ms", Value: int64(3)}}, Time: time.UnixMilli(3), Seen: time.UnixMilli(5)}
	row := data.Object{
		{Name: "id", Value: "e1"}, {Name: "aggregatetype", Value: "Order"}, {Name: "aggregateid", Value: "7"}, {Name: "payload", Value: payload},
		{Name: "n", Value: int32(2)}, {Name: "at", Value: int64(9_000_000)}, {Name: "nothing"},
	}
	if op == change.OpDelete {
		e.Before = row
	} else if op != change.OpTruncate {
		e.After = row
	}
	return outboxTable.Append(nil, e)
}

// withoutSchemas is records as they come out of a topic with plain JSON.
func withoutSchemas(t *testing.T, records []connect.Record) []connect.Record {
	records = slices.Clone(records)
	for i, r := range records {
		records[i].Key, records[i].Value = parsed(t, string(data.AppendJSON(nil, r.Key))), parsed(t, string(data.AppendJSON(nil, r.Value)))
	}
	return records
}

// results tells what a chain makes of each record: "-" where it is dropped, and its error after "!".
func results(t *testing.T, line string, records []connect.Record) string {
	chain := chainOf(t, line)
	var all []string
	for _, r := range records {
		keep, err := chain.Apply(&r)
		text := fmt.Sprintf("%s %s %s @%d", r.Topic, data.AppendJSON(nil, r.Key), data.AppendJSON(nil, r.Value), r.Time.UnixMilli())
		for _, h := range r.Headers {
			text += fmt.Sprintf(" %s=%s", h.Key, h.Value)
		}
		switch {
		case err != nil:
			text = "!" + err.Error()
		case !keep:
			text = "-"
		case !fits(r.Key) || !fits(r.Value):
			t.Errorf("%s: %s does not fit its schemas", line, text)
		case r.Pinned:
			text += fmt.Sprint(" #", r.Place.Number)
		}
		all = append(all, text)
	}
	return strings.Join(all, " | ")
}

type row struct {
	line string
	in   []connect.Record
	want string // after "!", a part of the error
}

func checkRows(t *testing.T, rows []row) {
	for _, c := range rows {
		for _, in := range [][]connect.Record{c.in, withoutSchemas(t, c.in)} {
			got := results(t, c.line, in)
			if part, fails := strings.CutPrefix(c.want, "!"); got != c.want && (!fails || got[0] != '!' || !strings.Contains(got, part)) {
				t.Errorf("%s, schema %t:\n got %s\nwant %s", c.line, in[0].Value.Schema != nil, got, c.want)
			}
		}
	}
}

// Goal: the outbox router makes events of inserts, drops the cleaning up, and drops no update unless asked. Method: a table of settings
// on the records of package change, each with and without schemas.
func TestEventRouter(t *testing.T) {
	const placed, expand = "EventRouter ; table.fields.additional.placement=", "EventRouter ; table.expand.json.payload=true"
	const event, sparse = `outbox.event.Order "7" `, `{"a":1,"b":null,"c":[]}`
	insert := changed("c", "p")
	heartbeat := []connect.Record{{Topic: "beat", Value: parsed(t, `{"ts_ms":1}`), Time: time.UnixMilli(1)}}
	checkRows(t, []row{
		{"io.debezium.transforms.outbox.EventRouter", insert, event + `"p" @5 id=e1`},
		{"EventRouter", changed("r", "p"), event + `"p" @5 id=e1`},
		{"EventRouter", changed("d", "p"), "- | -"},
		{"EventRouter", changed("t", nil), "-"},
		{"EventRouter", heartbeat, `beat null {"ts_ms":1} @1`},
		{"EventRouter", changed("u", "p"), "!set table.op.invalid.behavior=warn"},
		{"EventRouter ; table.op.invalid.behavior=warn", changed("u", "p"), "-"},
		{"EventRouter ; debezium.op.invalid.behavior=error", changed("u", "p"), "-"},
		{"EventRouter ; route.topic.replacement=${routedByValue}.events", insert, `Order.events "7" "p" @5 id=e1`},
		{"EventRouter ; route.topic.regex=x(.*) ; route.topic.replacement=$1", insert, `Order "7" "p" @5 id=e1`},
		{"EventRouter ; route.by.field=nothing", insert, "!no value in the column"},
		{"EventRouter ; table.field.event.id=n ; table.field.event.key=id", insert, `outbox.event.Order "e1" "p" @5 id=2`},
		{"EventRouter ; table.field.event.key=nothing", insert, `outbox.event.Order null "p" @5 id=e1`},
		{"EventRouter ; table.field.event.key=nothing ; table.field.event.payload.id=n", insert, `outbox.event.Order 2 "p" @5 id=e1`},
		{"EventRouter ; table.field.event.payload.id=n", insert, `outbox.event.Order 2 "p" @5 id=e1`},
		{"EventRouter ; table.field.event.key=k", insert, `!no column "k": check table.field.event.key`},
		{"EventRouter ; table.field.event.timestamp=at", insert, event + `"p" @9000 id=e1`},
		{"EventRouter ; table.field.event.timestamp=nothing", insert, event + `"p" @5 id=e1`},
		{"EventRouter ; table.field.event.timestamp=n", insert, "!is no timestamp"},
		{"TimestampConverter ; field=after.at ; target.type=unix ; format=yyyy-MM-dd'T'HH:mm:ss || " +
			"EventRouter ; table.field.event.timestamp=at", insert, "!is no timestamp"},
		{placed + "n:envelope:m,id:envelope,n:header,n:partition", insert, event + `{"payload":"p","m":2,"id":"e1"} @5 id=e1 n=2 #2`},
		{placed + "nothing:partition", insert, event + `"p" @5 id=e1`},
		{placed + "id:partition", insert, "!no number of a partition"},
		{placed + "x:header", insert, `!no column "x"`},
		{placed + "x:envelope,n:envelope ; table.fields.additional.error.on.missing=false", insert, event + `{"payload":"p","n":2} @5 id=e1`},
		{placed + "n:envelope", changed("c", nil), event + `{"payload":null,"n":2} @5 id=e1`},
		{placed + "n:envelope ; route.tombstone.on.empty.payload=true", changed("c", " "), event + `null @5 id=e1`},
		{expand, changed("c", sparse), event + `{"a":1} @5 id=e1`},
		{expand + " ; table.json.payload.null.behavior=optional_bytes", changed("c", sparse), event + `{"a":1,"b":null} @5 id=e1`},
		{expand + " ; table.json.payload.empty.array.behavior=optional_string", changed("c", sparse), event + `{"a":1,"c":[]} @5 id=e1`},
		{expand, changed("c", `[1,"a"]`), event + `[1,"a"] @5 id=e1`},
		{expand, changed("c", `[9007199254740993,0.5]`), event + `[9007199254740993,0.5] @5 id=e1`},
		{expand, changed("c", `{x`), event + `"{x" @5 id=e1`},
		{expand + " ; table.fields.additional.placement=n:envelope", changed("c", sparse), event + `{"payload":{"a":1},"n":2} @5 id=e1`},
	})
}

// Goal: only the setting fatal stops a task that tolerates errors; a sink's place stays; a column gives the version. Method: by hand.
func TestEventRouterAndTask(t *testing.T) {
	for line, stops := range map[string]bool{"EventRouter": false, "EventRouter ; table.op.invalid.behavior=fatal": true} {
		if _, err := chainOf(t, line).Apply(&changed("u", "p")[0]); err == nil || errors.Is(err, serde.ErrUnusable) != stops {
			t.Errorf("%s: %v", line, err)
		}
	}
	r := changed("c", "p")[0]
	r.Place.Topic = r.Topic
	chain := chainOf(t, "EventRouter ; table.fields.additional.placement=n:partition,n:envelope ; table.field.event.schema.version=n")
	_, err := chain.Apply(&r)
	if s := r.Value.Schema; err != nil || r.Pinned || r.Place.Number != 0 || s.Version != 2 || s.Name != "shop.outbox.Order.Value" {
		t.Errorf("%v, %+v, %+v", err, r.Place, s)
	}
}

const expandAll = "EventRouter ; table.expand.json.payload=true ; table.json.payload.null.behavior=optional_bytes ; " +
	"table.json.payload.empty.array.behavior=optional_string"

func expanded(t testing.TB, chain *transform.Chain, payload string) data.Value {
	r := changed("c", payload)[0]
	if keep, err := chain.Apply(&r); !keep {
		t.Fatalf("%s: %v", payload, err)
	}
	return r.Value
}

// Goal: an expanded payload has the types and names that Debezium gives it. Method: one payload with each type, beside the description.
func TestExpandedSchema(t *testing.T) {
	v := expanded(t, chainOf(t, expandAll), `{"a":1,"b":5000000000,"c":1.5,"n":null,"e":[],"o":{"x":true},"l":[{"p":1},{"q":"s","p":0.5}]}`)
	want := "<struct true payload a:<int32 true  >b:<int64 true  >c:<float64 true  >n:<bytes true  >e:<array true  <string true  >>" +
		"o:<struct true payload.o x:<boolean true  >>l:<array true  <struct true payload.l p:<float64 true  >q:<string true  >>>>"
	if got := strings.ReplaceAll(describer{}.schema(v.Schema), " 0  {} null", ""); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// Goal: a payload whose schema or padding would be far larger than itself stays JSON text. Method: one of each kind.
func TestExpansionIsBounded(t *testing.T) {
	var sparse, named []string
	for i := range 2000 {
		sparse, named = append(sparse, fmt.Sprintf(`{"k%d":1}`, i)), append(named, fmt.Sprintf(`"k%d":{}`, i))
	}
	for _, payload := range []string{
		"[" + strings.Join(sparse, ",") + "]", `{"` + strings.Repeat("n", 10_000) + `":{` + strings.Join(named, ",") + "}}",
	} {
		if v := expanded(t, chainOf(t, expandAll), payload); v.Schema.Name != data.NameJSON || v.Tree != payload {
			t.Errorf("%.30s has become a %s", payload, v.Schema.Type)
		}
	}
}

// meaning is a tree as Go's values, without null members, and with every integer that a float64 holds as one.
func meaning(tree any) any {
	switch tree := tree.(type) {
	case data.Object:
		members := map[string]any{}
		for _, m := range tree {
			if m.Value != nil {
				members[m.Name] = meaning(m.Value)
			}
		}
		return members
	case []any:
		all := []any{}
		for _, element := range tree {
			all = append(all, meaning(element))
		}
		return all
	case int32:
		return float64(tree)
	case int64:
		if tree <= 1<<53 && tree >= -1<<53 {
			return float64(tree)
		}
	case data.Decimal:
		return "decimal " + tree.String()
	}
	return tree
}

// expansionChecker checks that a payload keeps its meaning, that a converter takes it with its schema, and that the schema is made once.
func expansionChecker(t testing.TB) func(t testing.TB, payload string) (isText bool) {
	formats := convert.BuiltIn()
	format := formats[slices.IndexFunc(formats, func(f connect.Format) bool { return f.Name == "json" })]
	settings, _ := connect.Settle(format.Keys, connect.Config{"schemas.enable": "true"})
	converter, _ := format.New(settings, false)
	chain := chainOf(t, expandAll)
	return func(t testing.TB, payload string) bool {
		v := expanded(t, chain, payload)
		if _, err := converter.Append(nil, "t", v); err != nil || !fits(v) || expanded(t, chain, payload).Schema != v.Schema {
			t.Fatalf("%s gives %s: %v", payload, describer{}.side(v), err)
		}
		if v.Tree == payload {
			return true
		}
		if !reflect.DeepEqual(meaning(v.Tree), meaning(parsed(t, payload).Tree)) {
			t.Fatalf("%s has become %s", payload, data.AppendJSON(nil, v))
		}
		return false
	}
}

func randomJSON(random *rand.Rand, depth int, container bool) string {
	scalars := strings.Fields(`null null 1 -2 5000000000 9007199254740993 0.5 0.12345678901234567890123 1e30 true "s"`)
	if !container && (depth == 0 || random.IntN(2) == 0) {
		return scalars[random.IntN(len(scalars))]
	}
	parts, isArray := make([]string, random.IntN(4)), random.IntN(3) == 0
	for i := range parts {
		if parts[i] = randomJSON(random, depth-1, false); !isArray {
			parts[i] = fmt.Sprintf(`"%c":%s`, 'a'+random.IntN(4), parts[i])
		}
	}
	if isArray {
		return "[" + strings.Join(parts, ",") + "]"
	}
	return "{" + strings.Join(parts, ",") + "}"
}

// Goal: expanding changes no value. Method: seeded JSON, with arrays of mixed types among it, through one chain.
func TestAnyPayload(t *testing.T) {
	check, random, texts := expansionChecker(t), rand.New(rand.NewPCG(3, 4)), 0
	for range 5000 {
		if check(t, randomJSON(random, 3, true)) {
			texts++
		}
	}
	if texts < 100 || texts > 2500 {
		t.Errorf("%d of 5000 stayed text", texts)
	}
}

// Goal: no payload or document makes a transform panic or change a value. Method: fuzzing, with the check of TestAnyPayload.
func FuzzPayload(f *testing.F) {
	f.Add(`{"a":[{"b":1},{"c":[null,2.5]}],"d":{"$date":{"$numberLong":"1"}}}`)
	check, documents := expansionChecker(f), chainOf(f, "ExtractNewDocumentState ; flatten.struct=true")
	f.Fuzz(func(t *testing.T, payload string) {
		check(t, payload)
		r := mongoChange("c", payload, "1")[0]
		if keep, err := documents.Apply(&r); keep == (err != nil) {
			t.Fatalf("%s: %t, %v", payload, keep, err)
		}
	})
}

// Goal: a deletion and its tombstone get the same key in the common topic; other topics stay. Method: a table, with and without schemas.
func TestLogicalRouter(t *testing.T) {
	const route, short = ` ; topic.regex=(.*)\.outbox ; topic.replacement=all`, " || Unwrap"
	both := func(text string) string { return text + " null @3 | " + text + " null @3" }
	deletion := changed("d", "p")
	checkRows(t, []row{
		{"ByLogicalTableRouter" + route + short, deletion, both(`all {"id":"e1","__dbz__physicalTableIdentifier":"shop.outbox"}`)},
		{"ToLogicalTopicRouter" + route + short, deletion, both(`all {"id":"e1","__dbz__sourceIdentifier":"shop.outbox"}`)},
		{"ToLogicalTopicRouter" + route + " ; key.enforce.uniqueness=false" + short, deletion, both(`all {"id":"e1"}`)},
		{
			"ToLogicalTopicRouter" + route + ` ; key.field.name=s ; key.field.regex=(.*)\..* ; key.field.replacement=$1` + short,
			deletion, both(`all {"id":"e1","s":"shop"}`),
		},
		{"ToLogicalTopicRouter ; topic.regex=shop ; topic.replacement=all" + short, deletion, both(`shop.outbox {"id":"e1"}`)},
		{"ToLogicalTopicRouter" + route + " ; key.field.name=id", deletion, "!set another key.field.name"},
		{"ExtractField$Key ; field=id || ToLogicalTopicRouter" + route, deletion, "!takes no field"},
	})
}

// Goal: Unwrap takes the settings of older versions, and drops a truncation only when asked. Method: a table, with and without schemas.
func TestUnwrapOlderSettings(t *testing.T) {
	const few, key = " || ReplaceField ; include=id,__deleted,__ts_ms", `shop.outbox {"id":"e1"} `
	const null, rewritten = key + "null @3", key + `{"id":"e1","__deleted":"true"} @3`
	deletion := changed("d", "p")
	checkRows(t, []row{
		{"io.debezium.transforms.UnwrapFromEnvelope", deletion, null + " | " + null},
		{"Unwrap ; drop.tombstones=false", deletion, null + " | " + null},
		{"Unwrap ; drop.tombstones=true", deletion, "- | -"},
		{"Unwrap ; delete.handling.mode=drop", deletion, "- | -"},
		{"Unwrap ; delete.handling.mode=drop ; drop.tombstones=false", deletion, "- | " + null},
		{"Unwrap ; delete.handling.mode=none", deletion, null + " | -"},
		{"Unwrap ; delete.handling.mode=none ; drop.tombstones=false", deletion, null + " | " + null},
		{"Unwrap ; delete.handling.mode=rewrite" + few, deletion, rewritten + " | -"},
		{"Unwrap ; delete.handling.mode=rewrite ; drop.tombstones=false" + few, deletion, rewritten + " | " + null},
		{"Unwrap ; delete.handling.mode=drop ; delete.tombstone.handling.mode=tombstone", deletion, null + " | " + null},
		{"Unwrap ; operation.header=true", deletion, null + " __debezium-operation=d | " + null + " __debezium-operation=d"},
		{
			"Unwrap ; operation.header=true ; add.source.fields=ts_ms" + few, changed("u", "p"),
			key + `{"id":"e1","__ts_ms":3} @3 __debezium-operation=u`,
		},
		{"Unwrap", changed("t", nil), "!set skipped.operations=t at the source, or drop.truncations=true"},
		{"Unwrap ; drop.truncations=true", changed("t", nil), "-"},
	})
}

// mongoChange is a change as Debezium writes it, with the document and the id as text.
func mongoChange(op string, document any, id string) []connect.Record {
	source := data.Object{{Name: "collection", Value: "c"}}
	return []connect.Record{{
		Topic: "t", Time: time.UnixMilli(1), Key: data.Value{Tree: data.Object{{Name: "id", Value: id}}},
		Value: data.Value{Tree: data.Object{{Name: "after", Value: document}, {Name: "source", Value: source}, {Name: "op", Value: op}}},
	}}
}

// Goal: documents of Debezium and of mongodb-source become the same plain rows. Method: a table.
func TestUnwrapDocument(t *testing.T) {
	const kind, oid = "io.debezium.connector.mongodb.transforms.ExtractNewDocumentState", `{"$oid":"ab"}`
	const document = `{"_id":` + oid + `,"n":{"$numberLong":"5"},"at":{"$date":{"$numberLong":"1500"}},"b":{"$binary":"AQ==","$type":"00"},` +
		`"f":[{"$numberDouble":"0.5"},{"$numberDouble":"NaN"},{"$numberDecimal":"1.10"},{"$binary":{"base64":"Ag==","subType":"00"}}]}`
	const plain = `t {"id":"ab"} {"_id":"ab","n":5,"at":"1970-01-01T00:00:01.5Z","b":"AQ==","f":[0.5,"NaN","1.10","Ag=="]} @1`
	ours := mongoChange("c", parsed(t, document).Tree, "")
	ours[0].Key = parsed(t, `{"_id":`+oid+`}`)
	tombstone, heartbeat := mongoChange("d", nil, "7"), mongoChange("d", nil, "7")
	tombstone[0].Value, heartbeat[0].Value = data.Value{}, parsed(t, `{"ts_ms":1}`)
	checkRows(t, []row{
		{kind, mongoChange("c", document, oid), plain},
		{kind, ours, plain},
		{kind + " ; drop.tombstones=false", append(mongoChange("d", nil, "7"), tombstone...), `t {"id":7} null @1 | t {"id":7} null @1`},
		{kind, heartbeat, `t {"id":"7"} {"ts_ms":1} @1`},
		{
			kind + " ; flatten.struct=true ; array.encoding=document ; add.fields=collection", mongoChange("u", `{"a":{"b":[1,"x"]}}`, `"k"`),
			`t {"id":"k"} {"a_b__0":1,"a_b__1":"x","__collection":"c"} @1`,
		},
		{kind + " ; flatten.struct=true", mongoChange("c", `{"a":{"b":1},"a_b":2}`, "1"), "!set another flatten.struct.delimiter"},
		{kind, mongoChange("u", nil, "1"), "!the change has no document"},
		{kind, mongoChange("c", "[]", "1"), "!no object"},
		{kind, mongoChange("c", "{}", "k"), "!the id in the key"},
	})
}

// Goal: what is accepted and does less than in Debezium is reported. Method: one chain with each such setting, and one with none.
func TestNotes(t *testing.T) {
	line := "io.debezium.transforms.openlineage.OpenLineage || EventRouter ; tracing.operation.name=x || UnwrapFromEnvelope"
	var keys []string
	for _, note := range transform.Notes(settingsOf(line)) {
		keys = append(keys, note.Key)
	}
	if want := []string{"transforms.t0.type", "transforms.t1.tracing.operation.name", "transforms.t2.type"}; !slices.Equal(keys, want) {
		t.Errorf("%q, want %q", keys, want)
	}
	if got, want := results(t, line, changed("c", "p")), results(t, "EventRouter", changed("c", "p")); got != want {
		t.Errorf("%s, want %s", got, want)
	}
	if notes := transform.Notes(settingsOf("Unwrap || EventRouter || UnwrapFromEnvelope ; drop.tombstones=false || Cast")); notes != nil {
		t.Error(notes)
	}
}
