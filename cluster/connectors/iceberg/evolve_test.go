package iceberg

import (
	"context"
	"math"
	"math/big"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

func schemaOf(t data.Type, name string) *data.Schema {
	return &data.Schema{Type: t, Name: name, Optional: true}
}

func decimalSchema(precision, scale int) *data.Schema {
	s := data.DecimalSchema(scale, true)
	s.Parameters[data.ParameterPrecision] = strconv.Itoa(precision)
	return s
}

// structOf takes names and schemas in turn.
func structOf(fields ...any) *data.Schema {
	s := &data.Schema{Type: data.TypeStruct}
	for i := 0; i < len(fields); i += 2 {
		s.Fields = append(s.Fields, data.Field{Name: fields[i].(string), Schema: fields[i+1].(*data.Schema)})
	}
	return s
}

func (w *world) typed(s *data.Schema, trees ...any) connect.Record {
	r, members := w.record(0, "", ""), data.Object{}
	for i, tree := range trees {
		members = append(members, data.Member{Name: s.Fields[i].Name, Value: tree})
	}
	r.Value = data.Value{Schema: s, Tree: members}
	return r
}

// Goal: columns follow schemas, also within one commit, and a type that cannot be widened waits for a remedy that works.
func TestSchemasEvolve(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	first := structOf("n", schemaOf(data.TypeInt32, ""), "f", schemaOf(data.TypeFloat32, ""), "d", decimalSchema(5, 2))
	wider := structOf("d", decimalSchema(30, 2), "n", schemaOf(data.TypeInt64, ""), "f", schemaOf(data.TypeFloat64, ""),
		"at", schemaOf(data.TypeInt64, data.NameMicroTime))
	decimal := func(text string) data.Decimal { d, _ := data.ParseDecimal(text); return d }
	a.deliver(w.typed(first, int32(1), float32(0.5), decimal("-1.25")))
	a.deliver(w.typed(first, int32(2), nil, nil), w.typed(wider, decimal("-123456789012345678901.50"), int64(math.MaxInt64), 0.1, int64(1)))
	w.expectTypes("n long; f double; d decimal(30, 2); at string")
	w.expect("n f d at", "1 0.5 -1.25 null", "2 null null null", "9223372036854775807 0.1 -123456789012345678901.50 00:00:00.000001")

	rest := []connect.Record{w.typed(first, int32(3), nil, nil), w.typed(structOf("n", schemaOf(data.TypeString, "")), "four")}
	expectError(t, a.write(rest...), errWait, `the column "n" has the type long, and the record needs string`)
	if len(w.rows(orders, "n")) != 4 {
		t.Error("the record before it is not committed")
	}
	a = w.start(keyTypeChange, "rename")
	a.deliver(rest...)
	a.deliver(w.typed(wider, nil, int64(5), nil, nil)) // from a producer that is not upgraded yet
	w.expect("n n_1", "null 1", "null 2", "null 3", "null 9223372036854775807", "four null", "5 null")
}

// Goal: plain JSON gives columns as they reveal their types, a fraction after integers loses nothing, and other conflicts cost one record.
func TestPlainJSON(t *testing.T) {
	w := newWorld(t)
	w.info.Compacted = true
	a := w.start()
	a.deliver(w.record(0, "1", `{"price":9,"none":null,"tags":[],"mixed":[1,"a"]}`), w.record(0, "2", `{"price":1}`))
	a.deliver(w.record(0, "2", `{"price":8,"items":[{"n":1},{"n":2,"name":"b"}],"mixed":"text"}`))
	a.deliver(w.record(0, "3", `{"price":7}`), w.record(0, "4", `{"price":9.5,"items":[{"n":0.5}]}`))
	a.deliver(w.record(0, "3", ""))
	w.expectTypes("price double; mixed string; items list<struct>")
	w.expect("price mixed items", `9 [1,"a"] null`, `8 "text" ((1 null) (2 b))`, "9.5 null ((0.5 null))")
	for value, why := range map[string]string{
		`{"price":"free"}`: "does not fit", `{"items":1}`: "unlike an earlier record", `{"PRICE":1}`: "cannot tell", `{"":1}`: "empty name",
		`{"price":9007199254740993}`: "does not fit",
	} {
		expectError(t, a.write(w.record(0, "5", value)), connect.ErrUnfit, why)
	}
	a.deliver(w.record(0, "6", `{"id":9007199254740993}`))
	expectError(t, a.write(w.record(0, "7", `{"id":0.5}`)), connect.ErrUnfit, "too large for a double")
	a.deliver(w.record(0, "1", ""))
	w.expect("ms_key id", "2 null", "4 null", "6 9007199254740993")
}

// Goal: a captured table in plain JSON gets its database's types, follows their changes, and warns of each value that they cannot hold.
func TestCapturedTypes(t *testing.T) {
	w := newWorld(t)
	columns := []any{
		"id", schemaOf(data.TypeInt32, ""), "real", schemaOf(data.TypeFloat32, ""), "n", schemaOf(data.TypeString, change.NameNumericText),
		"day", schemaOf(data.TypeInt32, data.NameDays), "at", schemaOf(data.TypeString, data.NameZonedTimestamp),
		"doc", schemaOf(data.TypeString, data.NameJSON), "raw", schemaOf(data.TypeBytes, ""),
	}
	w.captured = structOf(columns...)
	a := w.start()
	a.deliver(w.change("c", `{"id":1}`, "",
		`{"id":1,"real":0.1,"n":"1.5","day":"-0043-03-15","at":"10000-01-01T00:00:00.5Z","doc":"a","raw":"aGk="}`))
	w.expectTypes("id int; real float; n decimal(38, 18); day date; at timestamptz; doc string; raw binary")
	w.expect("real n day at doc raw", `0.10000000149011612 1.500000000000000000 -735160 253402300800500000 "a" hi`)
	a.expectWarning("")

	columns[1], columns[3] = schemaOf(data.TypeInt64, ""), schemaOf(data.TypeFloat64, "")
	w.captured = structOf(append(columns, "price", decimalSchema(6, 2))...)
	a.deliver(w.change("c", `{"id":3000000000}`, "", `{"id":3000000000,"real":0.123456789012,"price":null}`),
		w.change("d", `{"id":1}`, "", ""))
	w.expectTypes("id long; real double; n decimal(38, 18); day date; at timestamptz; doc string; raw binary; price decimal(6, 2)")
	w.expect("id real", "3000000000 0.123456789012")

	for value, warning := range map[string]string{
		`"n":"-0.0000000000000000005"`: "rounded", `"day":"infinity"`: "null", `"price":"NaN"`: "null",
	} {
		a.deliver(w.change("c", `{"id":2}`, "", `{"id":2,`+value+`}`))
		a.expectWarning(warning)
		clear(a.targets[orders].Ledger.Warnings)
	}
	expectError(t, a.write(w.change("c", `{"id":2}`, "", `{"id":2,"day":"2026-01-01T10:00:00"}`)), errWait, `"day"`)
	expectError(t, a.write(w.change("c", `{"id":2}`, "", `{"id":2,"n":"XXXX1111"}`)), errWait, "set numeric.unbounded=string instead")
	huge := new(big.Int).Lsh(big.NewInt(1), 100).String()
	expectError(t, a.write(w.change("c", `{"id":2}`, "", `{"id":2,"n":"`+huge+`"}`)), errWait, "type.change=rename")
}

// Goal: a numeric column that a transform masks from its first value on is text.
func TestMaskedNumericColumn(t *testing.T) {
	w := newWorld(t)
	w.captured = structOf("id", schemaOf(data.TypeInt32, ""), "n", schemaOf(data.TypeString, change.NameNumericText))
	a := w.start()
	a.deliver(w.change("c", `{"id":1}`, "", `{"id":1,"n":"hidden"}`), w.change("c", `{"id":2}`, "", `{"id":2,"n":null}`),
		w.change("c", `{"id":3}`, "", `{"id":3,"n":"1.50"}`), w.change("d", `{"id":2}`, "", ""))
	w.expectTypes("id int; n string")
	w.expect("id n", "1 hidden", "3 1.50")

	w = newWorld(t)
	w.captured = structOf("id", schemaOf(data.TypeString, change.NameNumericText))
	a = w.start()
	a.deliver(w.change("c", `{"id":"7"}`, "", `{"id":"7"}`))
	expectError(t, a.write(w.change("c", `{"id":"hidden"}`, "", `{"id":"hidden"}`)), errWait, "is part of the key")
}

// Goal: new transforms, which may give a row another key, are a warning until the table is emptied, whatever identifies its rows.
func TestChangedTransformsWarn(t *testing.T) {
	for _, settings := range [][]string{nil, {keyIDColumns, "id"}} {
		w := newWorld(t)
		a := w.start(append(settings, keyTruncate, "true")...)
		configure := func(key, value string) {
			a.task.Config[key] = value
			a.keyReading = keyReading(a.task.Config)
		}
		a.deliver(w.change("c", `{"id":"a"}`, "", `{"id":"a"}`))
		for _, key := range []string{"transforms", "transforms.m.hash.key", "predicates.p.pattern"} {
			a.expectWarning("")
			configure(key, "m")
			a.deliver(w.change("d", `{"id":"b"}`, `{"id":"b"}`, ""))
			a.expectWarning("other transforms")
			configure(key, "n")
			a.deliver(w.change("t", "", "", ""), w.change("c", `{"id":"c"}`, "", `{"id":"c"}`))
		}
	}
}

// Goal: plain JSON gives a captured table the same extreme values as a schema does: a decimal that is too wide for Iceberg keeps its
// scale, and a time that is too late is null with a warning, and does not stop the table.
func TestCapturedExtremes(t *testing.T) {
	w := newWorld(t)
	w.captured = structOf("id", schemaOf(data.TypeInt32, ""), "wide", decimalSchema(50, 3),
		"at", schemaOf(data.TypeInt64, data.NameMicroTimestamp))
	a := w.start()
	a.deliver(w.change("c", `{"id":1}`, "", `{"id":1,"wide":1.500,"at":"1970-01-01T00:00:01"}`))
	a.expectWarning("")
	a.deliver(w.change("c", `{"id":2}`, "", `{"id":2,"wide":0.000,"at":"294276-01-01T00:00:00"}`))
	w.expect("wide at", "1.500 1000000", "0.000 null")
	a.expectWarning("after the year 290000")
}

// Goal: a record that would cost far more than its size, or make the table unreadable, costs only itself.
func TestCostlyRecords(t *testing.T) {
	w, wide := newWorld(t), ""
	for i := range 1900 {
		wide += `"f` + strconv.Itoa(i) + `":1,`
	}
	a := w.start()
	must(t, a.write(w.record(0, "", `{"n":1,"s":{"b":1},"a":[{"x":1}`+strings.Repeat(",null", 100_000)+`]}`)))
	must(t, a.write(w.record(0, "", `{"n":2,"a":[{`+wide+`"x":1}]}`)))
	for value, why := range map[string]string{
		`{"a":[{}` + strings.Repeat(",{}", 300_000) + `]}`:   "more than 1048576 values",
		`{"a":[{}` + strings.Repeat(",null", 300_000) + `]}`: "more than 1048576 values",
		`{"` + strings.Repeat("n", 1000) + `":1}`:            "more than 512 bytes",
		`{"s.b":1}`:              "cannot tell",
		`{"ms_timestamp_day":1}`: "partition field",
	} {
		expectError(t, a.write(w.record(0, "", value)), connect.ErrUnfit, why)
	}
	must(t, a.commit())
	w.expect("n", "1", "2")
}

// cacheDescription makes the node keep the present description for as long as the sink accepts it.
func (a *attempt) cacheDescription() {
	cached, at := a.w.captured, a.w.now
	a.services.CapturedRow = func(_ context.Context, _ string, after time.Time) (*data.Schema, error) {
		if !at.After(after) {
			cached, at = a.w.captured, a.w.now
		}
		return cached, nil
	}
}

// Goal: a snapshot shows another kind of timestamp also if the node has described the table a moment before.
func TestSnapshotAfterDescription(t *testing.T) {
	w := newWorld(t)
	w.captured = structOf("id", idSchema, "v", schemaOf(data.TypeInt64, data.NameMicroTimestamp))
	a := w.start()
	a.cacheDescription()
	must(t, a.write(w.capturedAs(nil, "1", `"2026-01-01T10:00:00"`)))
	w.captured, w.now = structOf("id", idSchema, "v", schemaOf(data.TypeString, data.NameZonedTimestamp)), w.now.Add(time.Millisecond)
	r := w.change("r", `{"id":1}`, "", `{"id":1,"v":"2026-01-01T09:00:00Z"}`)
	r.Headers = []record.Header{{Key: origin.Header, Value: []byte("db")}, origin.SnapshotHeader(9, 1)}
	expectError(t, a.write(r), errWait, "the record needs timestamptz")
}

// Goal: a column that is newer than the node's description of its table still gets its type.
func TestOutdatedDescription(t *testing.T) {
	for mode, column := range map[string]string{modeUpsert: "day", modeAppend: "after.day"} {
		w := newWorld(t)
		w.captured = structOf("id", idSchema)
		a := w.start(keyMode, mode)
		a.cacheDescription()
		w.captured = structOf("id", idSchema, "day", daySchema)
		a.deliver(w.change("c", `{"id":1}`, "", `{"id":1,"day":"2026-01-01"}`))
		if f, _ := fieldNamed(w.tables[orders].Schema().Fields, column); f.Type.String() != "date" {
			t.Errorf("%s is a %s", column, f.Type)
		}
	}
}

// Goal: after real has become double precision, the source's snapshot widens the column, also if its values would fit, and if no change
// has come since the first snapshot.
func TestSnapshotWidens(t *testing.T) {
	for _, firstIsSnapshot := range []bool{false, true} {
		w, id := newWorld(t), schemaOf(data.TypeInt32, "")
		read := func(at uint64, row string) connect.Record {
			r := w.change("r", `{"id":1}`, "", row)
			r.Headers = []record.Header{{Key: origin.Header, Value: []byte("db")}, origin.SnapshotHeader(at, 1)}
			return r
		}
		w.captured = structOf("id", id, "f", schemaOf(data.TypeFloat32, ""))
		a := w.start()
		if a.deliver(read(5, `{"id":1,"f":0.5}`)); !firstIsSnapshot {
			a.deliver(w.change("u", `{"id":1}`, "", `{"id":1,"f":0.25}`))
		}
		w.captured = structOf("id", id, "f", schemaOf(data.TypeFloat64, ""))
		a.deliver(read(9, `{"id":1,"f":0.1}`))
		w.expectTypes("id int; f double")
		w.expect("f", "0.1")
	}
}

// Goal: a table warns of the partitions that DuckDB 1.5 misreads, and of no others. tests/iceberg shows which those are.
func TestTimesBefore1970(t *testing.T) {
	schema := structOf("at", schemaOf(data.TypeInt64, data.NameMicroTimestamp), "on", schemaOf(data.TypeInt32, data.NameDays))
	for term, warning := range map[string]string{"day(at)": "day(at)", "year(on),month(at)": "month(at)", "hour(at),day(on)": ""} {
		w := newWorld(t)
		a := w.start(keyPartitionBy, term)
		a.deliver(w.typed(schema, int64(0), int32(0)), w.typed(schema, nil, nil))
		a.expectWarning("")
		a.deliver(w.typed(schema, int64(-1), int32(-1)))
		a.expectWarning(warning)
	}
}

// Goal: an empty array or object keeps its value if a record of its batch reveals its type, and otherwise the table warns.
func TestEmptyValues(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	a.deliver(w.record(0, "", `{"n":1,"tags":[],"in":{"list":[]},"box":{},"none":null}`), w.record(0, "", `{"n":2,"tags":[]}`),
		w.record(0, "", `{"n":3,"tags":[7],"in":{"list":["a"]},"box":{"x":1}}`))
	w.expect("n tags in box", "1 () (()) (null)", "2 () null null", "3 (7) ((a)) (1)")
	a.expectWarning("")

	for value, column := range map[string]string{`{"a":[]}`: "a", `{"a":{"b":null}}`: "a", `{"in":[{"n":1,"a":{}}]}`: "in"} {
		w = newWorld(t)
		a = w.start()
		a.deliver(w.record(0, "", value), w.record(0, "", `{"a":"of another type"}`))
		a.expectWarning(`empty arrays or objects, such as in the column "` + column + `"`)
	}
	w = newWorld(t)
	const key = `{"id":{"n":1,"a":[]}}`
	expectError(t, w.start().write(w.change("c", key, "", key)), connect.ErrUnfit, "might replace each other")
}
