package iceberg

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

var (
	idSchema    = schemaOf(data.TypeInt32, "")
	textSchema  = schemaOf(data.TypeString, "")
	bytesSchema = schemaOf(data.TypeBytes, "")
	daySchema   = schemaOf(data.TypeInt32, data.NameDays)
)

// insert returns a change event whose source is not empty.
func (w *world) insert(key, row string) connect.Record {
	r := w.change("c", key, "", row)
	r.Value.Tree.(data.Object)[2].Value = data.Object{{Name: "db", Value: "shop"}}
	return r
}

// restart closes the attempt, and starts another.
func (a *attempt) restart(settings ...string) *attempt {
	must(a.w.t, a.Close())
	return a.w.start(settings...)
}

// capturedAs returns an insert in plain JSON, whose column v has a type.
func (w *world) capturedAs(s *data.Schema, id, value string) connect.Record {
	r := w.insert(`{"id":`+id+`}`, `{"id":`+id+`,"v":`+value+`}`)
	if s == bytesSchema {
		r.Headers = append(r.Headers, record.Header{Key: change.HeaderTypes, Value: []byte(`{"v":"bytes"}`)})
	}
	return r
}

// Goal: a captured column whose types both are strings in plain JSON does not keep its former type, and records from before the change
// still fit. Method: each pair in both modes, and then the remedy.
func TestCapturedTypeChanges(t *testing.T) {
	type column struct {
		schema      *data.Schema
		value, kind string
	}
	text, raw := column{textSchema, `"hello"`, "string"}, column{bytesSchema, `"aGk="`, "binary"}
	day := column{daySchema, `"2026-01-01"`, "date"}
	local := column{schemaOf(data.TypeInt64, data.NameMicroTimestamp), `"2026-01-01T10:00:00"`, "timestamp"}
	zoned := column{schemaOf(data.TypeString, data.NameZonedTimestamp), `"2026-01-01T10:00:00Z"`, "timestamptz"}
	for _, pair := range [][2]column{{text, raw}, {raw, text}, {local, zoned}, {zoned, local}, {local, day}, {text, day}} {
		for mode, name := range map[string]string{modeUpsert: "v", modeAppend: "after.v"} {
			t.Run(mode+" "+pair[0].kind+" "+pair[1].kind, func(t *testing.T) {
				w, was, is := newWorld(t), pair[0], pair[1]
				w.captured = structOf("id", idSchema, "v", was.schema)
				a := w.start(keyMode, mode)
				a.deliver(w.capturedAs(was.schema, "1", was.value))
				w.captured = structOf("id", idSchema, "v", is.schema)
				a = a.restart(keyMode, mode)
				a.deliver(w.capturedAs(was.schema, "2", was.value))
				next := w.capturedAs(is.schema, "3", is.value)
				expectError(t, a.write(next), errWait, "has the type "+was.kind+", and the record needs "+is.kind)
				a = a.restart(keyMode, mode, keyTypeChange, "rename")
				a.deliver(next)
				if f, _ := fieldNamed(w.tables[orders].Schema().Fields, name); f.Type.String() != is.kind {
					t.Errorf("%s is a %s", name, f.Type)
				}
				a.expectWarning("")
			})
		}
	}
}

// Goal: text that may be base64 leaves a warning if no header says what it is, as after a transform.
func TestBytesWithoutHeader(t *testing.T) {
	w := newWorld(t)
	w.captured = structOf("id", idSchema, "v", textSchema)
	a := w.start()
	a.deliver(w.capturedAs(textSchema, "1", `"hello"`))
	w.captured = structOf("id", idSchema, "v", bytesSchema)
	a = a.restart()
	a.deliver(w.capturedAs(nil, "1", `"aGk="`))
	a.expectWarning("may be base64")
}

// Goal: after a truncation, a task that waits says that the table is empty, and the remedy leaves no column without values.
func TestTypeChangeAfterTruncation(t *testing.T) {
	w := newWorld(t)
	w.captured = structOf("id", idSchema, "v", textSchema)
	a := w.start(keyTruncate, "true")
	a.deliver(w.capturedAs(textSchema, "1", `"hello"`))
	w.captured = structOf("id", idSchema, "v", bytesSchema)
	rest := []connect.Record{w.change("t", "", "", ""), w.capturedAs(bytesSchema, "1", `"aGk="`)}
	expectError(t, a.write(rest...), errWait, "Until then the table is empty")
	a = a.restart(keyTruncate, "true", keyTypeChange, "rename")
	a.deliver(rest...)
	w.expectTypes("id int; v binary")
	w.expect("id v", "1 hi")

	w.captured = structOf("id", idSchema, "v", idSchema) // in the commit of the truncation
	a.deliver(w.change("t", "", "", ""), w.capturedAs(idSchema, "2", "7"), w.capturedAs(idSchema, "2", "8"))
	w.expectTypes("id int; v int")
	w.expect("id v", "2 8")
}

// Goal: appended change events get the database's types also for a new column that is empty, and beside a dropped column.
func TestHintsInEnvelopes(t *testing.T) {
	w := newWorld(t)
	w.captured = structOf("id", idSchema, "day", daySchema)
	a := w.start(keyMode, modeAppend)
	a.deliver(w.insert(`{"id":1}`, `{"id":1,"day":"1970-01-02"}`))
	w.captured = structOf("id", idSchema, "day", daySchema, "tags", &data.Schema{Type: data.TypeArray, Element: textSchema})
	a.deliver(w.insert(`{"id":2}`, `{"id":2,"day":null,"tags":[]}`))
	w.expect("after", "(1 1 null)", "(2 null ())")
	a.expectWarning("")

	w = newWorld(t)
	w.captured = structOf("id", idSchema, "day", daySchema)
	w.start(keyMode, modeAppend).deliver(w.change("c", `{"id":1}`, "", `{"id":1,"day":"1970-01-02","dropped":"x"}`))
	w.expect("after", "(1 1 x)")
}

// Goal: records without fields, as in a union of events, can be told apart, and may gain fields.
func TestEmptyRecords(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	first := structOf("k", structOf("Started", structOf(), "Stopped", structOf()))
	branch := func(started, stopped any) data.Object {
		return data.Object{{Name: "Started", Value: started}, {Name: "Stopped", Value: stopped}}
	}
	a.deliver(w.typed(first, branch(data.Object{}, nil)), w.typed(first, branch(nil, data.Object{})), w.typed(first, nil))
	later := structOf("k", structOf("Started", structOf(), "Stopped", structOf("why", textSchema)))
	a.deliver(w.typed(later, branch(nil, data.Object{{Name: "why", Value: "x"}})))
	w.expect("k", "((1) null)", "(null (1 null))", "null", "(null (null x))")
	a.expectWarning("")
}

// Goal: the warning of an appended table promises no truncation, and says what schema=sql demands.
func TestWarningOfAppendedTable(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	a.deliver(w.record(0, "", `{"n":1,"a":[]}`))
	if a.expectWarning("every topic of the sink"); strings.Contains(a.Warnings()[0], "truncated") {
		t.Error(a.Warnings())
	}
}
