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

// Goal: old values that fit the new type only in part cost two renamed columns, however often they take turns, also after a restart.
func TestTypesTakeTurns(t *testing.T) {
	for hint, value := range map[*data.Schema]string{daySchema: `"1970-01-02"`, idSchema: "1"} {
		for _, mode := range []string{modeUpsert, modeAppend} {
			w := newWorld(t)
			w.captured = structOf("id", idSchema, "v", textSchema)
			a := w.start(keyMode, mode)
			a.deliver(w.capturedAs(nil, "0", `"first"`))
			w.captured = structOf("id", idSchema, "v", hint)
			for _, id := range []string{"1", "2", "3"} {
				a = a.restart(keyMode, mode, keyTypeChange, "rename")
				a.deliver(w.capturedAs(nil, id, value), w.capturedAs(nil, id+"0", `"n/a"`))
			}
			if text := strings.Trim(value, `"`); mode == modeUpsert {
				w.expect("id v_1 v_2 v", "0 first null null", "1 null 1 null", "10 null null n/a", "2 null null "+text, "20 null null n/a",
					"3 null null "+text, "30 null null n/a")
			} else if rows := w.rows(orders, "after"); a.targets[orders].hasColumn("after_3") || rows[3] != `({"id":2,"v":`+value+`})` {
				t.Errorf("after has %q", rows)
			}
		}
	}
}

// Goal: appended change events keep their struct over type changes that do not undo each other.
func TestSuccessiveTypeChanges(t *testing.T) {
	w := newWorld(t)
	for i, s := range []*data.Schema{textSchema, daySchema, idSchema} {
		w.captured = structOf("id", idSchema, "v", s)
		a := w.start(keyMode, modeAppend, keyTypeChange, "rename")
		a.deliver(w.capturedAs(nil, "1", []string{`"a"`, `"1970-01-02"`, "7"}[i]))
		must(t, a.Close())
	}
	w.expect("after_1 after_2 after", "(1 a) null null", "null (1 1) null", "null null (1 7)")
}

// Goal: an update without a key ends if its two rows need different types. Method: an empty table replaces the column for each.
func TestRowsOfUpdateDisagree(t *testing.T) {
	for _, isEmpty := range []bool{false, true} {
		w, settings := newWorld(t), []string{keyTypeChange, "rename", keyTruncate, "true"}
		w.captured = structOf("id", idSchema, "v", textSchema)
		a := w.start(settings...)
		if a.deliver(w.change("c", "", "", `{"id":1,"v":"n/a"}`)); isEmpty {
			a.deliver(w.change("t", "", "", ""))
		}
		w.captured = structOf("id", idSchema, "v", daySchema)
		a = a.restart(settings...)
		update := w.change("u", "", `{"id":1,"v":"n/a"}`, `{"id":1,"v":"2026-01-01"}`)
		if isEmpty {
			expectError(t, a.write(update), connect.ErrUnfit, "keep needing different types")
			a = a.restart(append(settings, keyIDColumns, "id")...)
		}
		if a.deliver(update); isEmpty {
			w.expect("id v", "1 20454")
		} else {
			w.expect("v_1 v", "n/a null", "null 2026-01-01")
			a.expectWarning("lacked a row")
		}
	}
}
