package iceberg

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// countDescriptions makes the node describe the table only if its last description is too old for the sink, and counts how often.
func (a *attempt) countDescriptions() *int {
	var count int
	var cached *data.Schema
	var at time.Time
	a.services.CapturedRow = func(_ context.Context, _ string, after time.Time) (*data.Schema, error) {
		if !at.After(after) {
			a.w.now = a.w.now.Add(time.Millisecond)
			cached, at, count = a.w.captured, a.w.now, count+1
		}
		return cached, nil
	}
	return &count
}

func withTypes(r connect.Record, types string) connect.Record {
	r.Headers = append(r.Headers, record.Header{Key: change.HeaderTypes, Value: []byte(types)})
	return r
}

// Goal: text that looks like base64 is not decoded after its column has ceased to have bytes. Method: the task keeps running.
func TestBytesBecomeText(t *testing.T) {
	for _, settings := range [][]string{{keyMode, modeUpsert}, {keyMode, modeAppend}, {keySchema, "infer"}} {
		for _, hasOtherBytes := range []bool{false, true} {
			w := newWorld(t)
			w.captured = structOf("id", idSchema, "v", bytesSchema, "w", bytesSchema)
			a := w.start(settings...)
			a.deliver(w.capturedAs(bytesSchema, "1", `"aGk="`))
			w.captured = structOf("id", idSchema, "v", textSchema, "w", bytesSchema)
			next := w.capturedAs(nil, "2", `"abcd"`)
			if hasOtherBytes {
				next = withTypes(w.capturedAs(nil, "2", `"abcd","w":"aGk="`), `{"w":"bytes"}`)
			}
			expectError(t, a.write(next), errWait, "has the type binary, and the record needs string")
			a = a.restart(append(settings, keyTypeChange, "rename")...)
			if a.deliver(next); settings[1] != modeAppend {
				w.expect("id v_1 v", "1 hi null", "2 null abcd")
			}
			a.expectWarning("")
		}
	}
}

// Goal: bytes that no header names are still decoded, without a description for each batch, and an appended table says that it may have
// got text. Method: records as of release 0.3.0, and new ones whose column a transform has renamed.
func TestUnnamedBytes(t *testing.T) {
	for _, mode := range []string{modeUpsert, modeAppend} {
		for _, isRenamed := range []bool{false, true} {
			w := newWorld(t)
			w.captured = structOf("id", idSchema, "v", bytesSchema)
			a := w.start(keyMode, mode)
			count := a.countDescriptions()
			for range 10 {
				r := w.capturedAs(nil, "1", `"aGk="`)
				if r.Value, _ = r.Value.Field("after"); isRenamed {
					r = withTypes(r, `{"former":"bytes"}`)
				}
				must(t, a.write(r))
				w.now = w.now.Add(time.Millisecond)
			}
			must(t, a.commit())
			if rows := w.rows(orders, "v"); rows[0] != "(hi)" || *count > 2 {
				t.Errorf("rows %q after %d descriptions", rows, *count)
			}
			a.expectWarning(map[bool]string{true: "as base64"}[mode == modeAppend])
		}
	}
}

// Goal: the remedies end in PostgreSQL's bytes, whatever text the column had before. Method: a new table reads both types.
func TestTextBecomesBytes(t *testing.T) {
	for _, earlier := range []string{`"hello" "abcd"`, `"abcd" "hello" "abcd"`, `null "hello" "abcd"`} {
		w := newWorld(t)
		w.captured = structOf("id", idSchema, "v", bytesSchema)
		a := w.start(keyTypeChange, "rename", keyTruncate, "true")
		for value := range strings.FieldsSeq(earlier) {
			a.deliver(w.capturedAs(nil, "1", value))
		}
		a.deliver(w.capturedAs(bytesSchema, "2", `"aGk="`))
		if a.expectWarning("--truncate"); strings.Contains(a.Warnings()[0], rebuildWords) {
			t.Error(a.Warnings())
		}
		a.deliver(w.change("t", "", "", ""), w.capturedAs(nil, "1", "null"), w.capturedAs(bytesSchema, "2", `"aGk="`))
		w.expectTypes("id int; v binary")
		w.expect("id v", "1 null", "2 hi")
		a.expectWarning("")
	}
}

// Goal: a key's earlier text does not keep a table from reaching the truncation before its bytes.
func TestKeyBecomesBytes(t *testing.T) {
	w := newWorld(t)
	w.captured = structOf("id", bytesSchema)
	a := w.start(keyTypeChange, "rename", keyTruncate, "true")
	row := func(id string) connect.Record { return w.insert(`{"id":"`+id+`"}`, `{"id":"`+id+`"}`) }
	a.deliver(row("hello"), row("abcd"))
	w.expect("id", "hello", "abcd")
	a.deliver(w.change("t", "", "", ""), withTypes(row("aGk="), `{"id":"bytes"}`))
	w.expect("id", "hi")
	a.expectWarning("")
}

// Goal: the parts of a bisected batch share one description of the database, and later records get a newer one.
func TestBisectionDescribesOnce(t *testing.T) {
	w := newWorld(t)
	w.captured = structOf("id", idSchema)
	a := w.start()
	count := a.countDescriptions()
	a.deliver(w.insert(`{"id":0}`, `{"id":0}`))
	bad := w.insert(`{"id":1}`, `{"id":1,"":1}`)
	for range 10 {
		expectError(t, a.write(bad), connect.ErrUnfit, "empty name")
		w.now = w.now.Add(time.Millisecond)
	}
	if *count != 2 {
		t.Errorf("%d descriptions", *count)
	}
	w.captured = structOf("id", idSchema, "day", daySchema)
	a.deliver(w.insert(`{"id":2}`, `{"id":2,"day":"2026-01-01"}`))
	w.expectTypes("id int; day date")
}
