package iceberg

import (
	"fmt"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// Goal: the task learns that a topic's table upserts, whatever the settings and the topic are by now, and also if the table is idle.
func TestUpsertsFollowsTables(t *testing.T) {
	for _, mode := range []string{modeAppend, modeUpsert} {
		w, settings := newWorld(t), exprRouter("value.to")
		a := w.start(append(settings, keyMode, mode)...)
		a.deliver(w.record(0, "1", `{"n":1}`))
		isKnown := []bool{a.Upserts("orders")}
		a = a.restart(settings...)
		isKnown = append(isKnown, a.Upserts("orders"))
		clear(w.receipts)
		if isKnown = append(isKnown, a.restart(settings...).Upserts("orders")); slices.Contains(isKnown, mode != modeUpsert) {
			t.Errorf("%s: %v", mode, isKnown)
		}
	}
}

// Goal: a running sink notices that an appended table's topic has become compacted, as a new one does.
func TestTopicBecomesCompacted(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	a.deliver(w.record(0, "1", `{"n":1}`))
	w.info.Compacted = true
	if a.settle(); !a.Upserts("orders") {
		t.Error("a filter of its records would cause no warning")
	}
	expectError(t, a.write(w.record(0, "1", `{"n":2}`)), errWait, "set mode=upsert")
}

// Goal: records without a key from before a topic was compacted are not taken for versions of one row.
func TestKeylessRecordsOfCompactedTopic(t *testing.T) {
	w := newWorld(t)
	w.info.Compacted = true
	a := w.start()
	expectError(t, a.write(w.record(0, "", `{"id":0}`)), connect.ErrUnfit, "has no key")
	a.deliver(w.insert("", `{"id":1}`), w.insert("", `{"id":2}`))
	w.expect("id", "1", "2")
}

// Goal: the keys of a compacted topic stay apart if a declaration or a transform makes them null.
func TestKeysThatAreReadAsNull(t *testing.T) {
	w := newWorld(t)
	w.info.Compacted = true
	a := w.start("transforms", "any")
	send := func(key, value string) {
		r := w.record(0, key, value)
		r.Key.Tree = nil
		a.deliver(r)
	}
	for n, key := range []string{"1", "2", "1"} {
		send(key, fmt.Sprintf(`{"n":%d}`, n))
	}
	w.expect("n", "1", "2")
	send("1", "")
	w.expect("n", "1")
}

// Goal: a table warns if its rows' id-columns differ from their keys' fields, by which tombstones name them. Text for a number is no
// difference.
func TestIDColumnsDifferFromKey(t *testing.T) {
	w := newWorld(t)
	a := w.start(keyIDColumns, "id")
	a.deliver(w.record(0, `{"id":"1"}`, `{"id":1}`), w.record(0, `{"other":1}`, `{"id":2}`))
	a.expectWarning("")
	a.deliver(w.record(0, `{"id":3}`, `{"id":0}`))
	a.expectWarning("differ from those in their records' keys")
}

// Goal: a table warns if its id-columns are only a part of the keys that identify its topic's rows.
func TestIDColumnsArePartOfKey(t *testing.T) {
	for isCompacted, want := range map[bool]string{false: "", true: "only some fields of its records' keys"} {
		w := newWorld(t)
		w.info.Compacted = isCompacted
		a := w.start(keyIDColumns, "id")
		a.deliver(w.record(0, `{"id":1,"day":2}`, `{"id":1,"day":2}`))
		a.expectWarning(want)
	}
}

// Goal: unwrapped rows whose key has lost its fields are not appended in silence, unlike an outbox's events. The remedy upserts them.
func TestCapturedRowsWithSimpleKeys(t *testing.T) {
	for _, c := range []struct {
		mode, source, warning string
		rows                  []string
		isReadAsNull          bool
	}{
		{modeAuto, "shop", "an update adds a row", []string{"1", "2"}, false},
		{modeAuto, "outbox", "", []string{"1", "2"}, false},
		{modeAppend, "shop", "", []string{"1", "2"}, false},
		{modeUpsert, "shop", "", []string{"2"}, false},
		{modeUpsert, "shop", "", []string{"2"}, true},
	} {
		w := newWorld(t)
		a := w.start(keyMode, c.mode)
		for n := 1; n <= 2; n++ {
			r := w.record(0, "7", fmt.Sprintf(`{"id":7,"n":%d}`, n))
			r.Headers = []record.Header{
				{Key: origin.Header, Value: fmt.Appendf(nil, "%s:%s@%d.1.1", c.source, origin.WhereLog, n)}, {Key: "id", Value: []byte("7")},
			}
			if c.isReadAsNull {
				r.Key.Tree = nil
			}
			a.deliver(r)
		}
		w.expect("n", c.rows...)
		a.expectWarning(c.warning)
	}
}
