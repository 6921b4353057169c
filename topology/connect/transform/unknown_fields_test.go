package transform_test

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/origin"
	"github.com/millstream-io/millstream/topology/connect/transform"
	"github.com/millstream-io/millstream/topology/connect/transform/expression"
)

// unknownAfter returns the names in the warning of a chain that has had some values, each with the key {"id":1}.
func unknownAfter(t *testing.T, settings connect.Config, values ...string) string {
	t.Helper()
	chain, problems := transform.NewChain(settings, append(transform.BuiltIn(), expression.Expr()))
	if problems != nil {
		t.Fatal(problems)
	}
	for _, value := range values {
		if _, err := chain.Apply(&connect.Record{Topic: "t", Key: parsed(t, `{"id":1}`), Value: parsed(t, value)}); err != nil {
			t.Fatalf("%v of %s: %v", settings, value, err)
		}
	}
	_, names, _ := strings.Cut(strings.Join(chain.UnknownFields(), "\n"), "has had a field ")
	names, _, _ = strings.Cut(names, ", so the")
	return names
}

// Goal: every transform that passes over a missing field warns of a misspelled name, and not of the right one. Method: a table.
func TestMisspelledFields(t *testing.T) {
	const row = `{"id":1,"at":5}`
	for _, line := range []string{
		"MaskField ; fields=NAME", "MaskPattern ; fields=id,NAME", "Cast ; spec=NAME:string", "ReplaceField ; exclude=NAME",
		"ReplaceField ; include=NAME", "ReplaceField ; blacklist=NAME", "ReplaceField ; whitelist=NAME", "ReplaceField ; renames=NAME:time",
		"TimestampConverter ; field=NAME ; target.type=timestamp", "ExtractField ; field=NAME", "ValueToKey ; fields=NAME",
		"HeaderFrom ; fields=NAME ; headers=h ; operation=copy", "Expr ; filter=value.NAME != 1", "Expr ; set.x=[value?.NAME]",
		"Expr ; set.x=value['NAME']", "Expr ; topic=value.id==1&&value.NAME==1 ? 'a' : nil",
	} {
		for name, want := range map[string]string{"at": "", "ta": `"ta"`} {
			if got := unknownAfter(t, settingsOf(strings.ReplaceAll(line, "NAME", name)), row); got != want {
				t.Errorf("%s with %s: %s", line, name, got)
			}
		}
	}
}

// Goal: a name is unknown only while records could have had it, and none has. Method: a table of records in their order.
func TestUnknownFields(t *testing.T) {
	const (
		insertion = `{"before":null,"after":{"id":1,"em":"a"},"op":"c"}`
		deletion  = `{"before":{"id":1},"after":null,"op":"d"}`
	)
	for _, c := range []struct{ line, values, want string }{
		{"MaskField ; fields=em", ``, ""},
		{"MaskField ; fields=em", `null`, ""},
		{"MaskField ; fields=em,a.b", `{"id":1} null`, `"em" or "a.b"`},
		{"MaskField ; fields=em", `{"id":1} {"em":null} {"id":2}`, ""},
		{"MaskField ; fields=a.b", `{"a":null}`, ""},
		{"MaskField ; fields=a.b", `{"a":{"c":1}}`, `"a.b"`},
		{"MaskField ; fields=a.b", `{"a.b":1}`, ""},
		{"MaskField ; fields=a.b", `{"a":[{"b":1}]}`, `"a.b"`}, // paths do not enter arrays
		{"MaskField ; fields=before.em,after.em", insertion, ""},
		{"MaskField ; fields=before.em,after.em", deletion, ""},
		{"MaskField ; fields=before.me,after.me", insertion, `"before.me" or "after.me"`},
		{"MaskField ; fields=em ; if=TopicNameMatches ; if.pattern=other", `{"id":1}`, ""},
		{"MaskField$Key ; fields=id,em", `{"em":1}`, `"em" in its key`},
		{"Unwrap || MaskField ; fields=em", insertion, ""},
		{"Unwrap || MaskField ; fields=em", `{"after":{},"op":"r"}`, ""},
		{"Cast ; spec=string", `1`, ""},
		{"Expr ; set.x=key.di", `{"di":1}`, `"di" in its key`},
		{"Expr ; set.x=value.em ?? ''", `{"id":1}`, ""},
		{"Expr ; filter=value.em != nil", `{"id":1}`, ""},
		{"Expr ; filter='em' in value && value.em > 1", `{"id":1}`, ""},
		{`Expr ; set.x=value["it's"]`, `{"it's":1}`, ""},
		{"Expr ; filter=value.id != nil && value.me == 1", `{"id":1}`, `"me"`},
		{"Expr ; filter=nil != value.a && value.a.b == 1", `{"id":1}`, ""},
		{"Expr ; set.x='see value.em'", `{"id":1}`, ""},
		{"Expr ; set.x=map(value.list, .value.em)", `{"list":[]}`, ""},
		{"Expr ; set.x=value.value.em", `{"value":{"em":1}}`, ""},
	} {
		if got := unknownAfter(t, settingsOf(c.line), strings.Fields(c.values)...); got != c.want {
			t.Errorf("%s after %s: %s, want %s", c.line, c.values, got, c.want)
		}
	}
}

// Goal: a masked column that is renamed is a warning. Method: a row with the column, and then another record. The controls are rows of
// another table, JSON columns, documents, deletions, and records that are not captured.
func TestRenamedColumn(t *testing.T) {
	const first, renamed = `{"after":{"doc":{"em":"a"},"em":"a"},"op":"c"}`, `{"after":{"doc":{},"mail":"b"},"op":"c"}`
	for _, c := range []struct {
		line, topic, next string
		warns             bool
	}{
		{"MaskField ; fields=before.em,after.em", "t", renamed, true},
		{"Unwrap || MaskField ; fields=em", "t", renamed, true},
		{"Flatten || MaskField ; fields=after.em", "t", renamed, true},
		{"Unwrap || ExtractField ; field=doc || MaskField ; fields=em", "t", `{"after":{"doc":{},"em":"b"},"op":"c"}`, false},
		{"Unwrap || MaskField ; fields=em", "t", `{"after":{},"op":"c","source":{"connector":"mongodb"}}`, false},
		{"Unwrap || MaskField ; fields=em", "t", `{"after":{},"op":"r"}`, false},
		{"Unwrap || MaskField ; fields=em", "other", renamed, false},
		{"Unwrap || MaskField ; fields=em", "t", `{"id":2}`, false},
		{"Unwrap ; delete.tombstone.handling.mode=rewrite || MaskField ; fields=em", "t", `{"before":{"id":1},"op":"d"}`, false},
	} {
		chain := chainOf(t, c.line)
		applied(chain, parsed(t, first))
		_, err := chain.Apply(&connect.Record{Topic: c.topic, Value: parsed(t, c.next)})
		if got := strings.Join(chain.TakeWarnings(), "\n"); strings.Contains(got, "have lost a column") != c.warns || err != nil {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
}

// Goal: a rename is a warning also in a source that unwraps, whose rows have no stamp yet, and for an optional field. The control is a
// file with the log's name.
func TestRenamedColumnOfUnwrappedRow(t *testing.T) {
	for at, warns := range map[connect.Mark]bool{{1, 1, 1}: true, {1, 1}: false} {
		settings := settingsOf("MaskField ; fields=em")
		settings[transform.OptionalKey] = "em"
		chain, _ := transform.NewChain(settings, transform.BuiltIn())
		_, _ = chain.Apply(&connect.Record{Value: parsed(t, `{"em":"a"}`), Headers: []record.Header{origin.SnapshotHeader(1, 0)}})
		_, err := chain.Apply(&connect.Record{Value: parsed(t, `{"mail":"b"}`), Position: connect.Position{Where: origin.WhereLog, At: at}})
		if got := chain.TakeWarnings(); len(got) > 0 != warns || err != nil {
			t.Errorf("%v: %q, %v", at, got, err)
		}
	}
}

// Goal: in a sink, optional.fields accepts a captured topic with several kinds of rows.
func TestOptionalFieldOfMixedTopic(t *testing.T) {
	stamp := []record.Header{{Key: origin.Header, Value: []byte("shop:" + origin.WhereLog + "@1.1.1")}}
	for optional, warns := range map[string]bool{"em": false, "": true} {
		settings := settingsOf("MaskField ; fields=em")
		settings[transform.OptionalKey] = optional
		chain, _ := transform.NewChain(settings, transform.BuiltIn())
		for _, row := range []string{`{"em":"a"}`, `{"total":3}`} {
			_, _ = chain.Apply(&connect.Record{Value: parsed(t, row), Headers: stamp})
		}
		if got := chain.TakeWarnings(); len(got) > 0 != warns {
			t.Errorf("optional.fields=%s: %q", optional, got)
		}
	}
}

// Goal: optional.fields accepts only the names that it lists.
func TestOptionalFields(t *testing.T) {
	settings := settingsOf("MaskField ; fields=a.b,c,d")
	settings["optional.fields"] = "a.b, d"
	if got := unknownAfter(t, settings, `{}`); got != `"c"` {
		t.Error(got)
	}
}

// Goal: a method of a field is no field, and neither is the key of a map. Method: a record with a schema.
func TestUnknownFieldsOfSchema(t *testing.T) {
	value := enveloped(t)([]byte(`{"schema":{"type":"struct","fields":[
		{"field":"at","type":"int64","name":"` + data.NameTimestamp + `"},
		{"field":"tags","type":"map","keys":{"type":"string"},"values":{"type":"string"}}]},"payload":{"at":0,"tags":{}}}`))
	settings := settingsOf("Expr ; filter=value.at.Year() > 0 && value.tags.colour != 'red'")
	chain, _ := transform.NewChain(settings, []connect.Transform{expression.Expr()})
	if keep, err := chain.Apply(&connect.Record{Value: value}); !keep || chain.UnknownFields() != nil {
		t.Errorf("%q, %v", chain.UnknownFields(), err)
	}
}
