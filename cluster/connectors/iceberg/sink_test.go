package iceberg

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// change returns a captured change event. Its rows and its key are JSON.
func (w *world) change(op, key, before, after string) connect.Record {
	orNull := func(text string) string { return map[bool]string{true: "null", false: text}[text == ""] }
	r := w.record(0, key, fmt.Sprintf(`{"before":%s,"after":%s,"source":{},"op":%q}`, orNull(before), orNull(after), op))
	r.Headers = []record.Header{{Key: origin.Header, Value: fmt.Appendf(nil, "db:log@%d.0.%d", r.Place.Offset+1, 1<<origin.RecordShift)}}
	return r
}

// Goal: a topic's records become rows with their place and key, in a partition for each day, and are held until their commit.
func TestAppend(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	late := w.record(2, `7`, `{"n":2,"_row_id":"r","ms_offset":9}`)
	late.Time = late.Time.Add(-48 * time.Hour)
	must(t, a.write(w.record(0, "", `{"n":1}`), late, w.record(2, `{"id":1}`, "")))
	held, err := a.Held(t.Context())
	if must(t, err); len(held) != 2 || len(w.rows(orders, "n")) > 0 {
		t.Errorf("held %v", held)
	}
	must(t, a.commit())
	w.expect("n ms_key ms_partition ms_offset ms_row_id source_ms_offset",
		"1 null 0 0 null null", "2 7 2 0 r 9", `null {"id":1} 2 1 null null`)
	if files := a.Figures()["table_files"]; files != 2 {
		t.Errorf("%d files", files)
	}
}

// Goal: values without fields are kept as bytes, but one among objects is rejected, also as the first.
func TestValuesWithoutFields(t *testing.T) {
	w := newWorld(t)
	w.start().deliver(w.record(0, "", `"text"`), w.record(0, "", `[1]`))
	w.expect("value", "text", "[1]")
	w = newWorld(t)
	a, batch := w.start(), []connect.Record{w.record(0, "", `"text"`), w.record(0, "", `{"n":1}`)}
	expectError(t, a.write(batch...), connect.ErrUnfit, "no fields")
	expectError(t, a.write(batch[0]), connect.ErrUnfit, "no fields") // as the runner bisects

	a = newWorld(t).start()
	a.deliver(batch[0])
	a.deliver(batch[1])
	a.expectWarning("only the column value")
}

// Goal: a table that has lost commits, or is another's, stops the task with a remedy that works, whether or not the task saw it happen.
func TestUnusableTables(t *testing.T) {
	for why, event := range map[string]func(w *world, first *iceberg.Table){
		"was dropped": func(w *world, _ *iceberg.Table) { delete(w.tables, orders) },
		"rolled back": func(w *world, first *iceberg.Table) {
			m := *w.tables[orders].Metadata
			m.CurrentSnapshotID = first.CurrentSnapshotID
			w.keep(orders, &m)
			w.otherCommit(7)
		},
		"has gone back":   func(w *world, first *iceberg.Table) { w.keep(orders, first.Metadata) },
		"another cluster": func(w *world, _ *iceberg.Table) { w.cluster = "two" },
	} {
		t.Run(why, func(t *testing.T) {
			w := newWorld(t)
			a, all := w.start(), []connect.Record{w.record(0, "", `{"n":1}`), w.record(0, "", `{"n":2}`)}
			a.deliver(all[0])
			first := w.tables[orders]
			a.deliver(all[1])
			if event(w, first); why != "another cluster" && a.commit() == nil {
				t.Error("the running task goes on")
			}
			_, err := w.open("other")
			expectError(t, err, connect.ErrFatal, why)
			expectError(t, err, connect.ErrFatal, "offsets test --reset --topic orders --yes")
			delete(w.tables, orders)
			clear(w.receipts)
			w.reading = "b"
			w.start().deliver(all...)
			w.expect("n", "1", "2")
		})
	}
}

// Goal: records that a user has sent again are written again, and the status says so until that is accepted.
func TestResetOffsets(t *testing.T) {
	w := newWorld(t)
	r := w.record(0, "", `{"n":1}`)
	w.start().deliver(r)
	w.reading = "b"
	w.start().deliver(r)
	w.expect("n", "1", "1")
	a := w.start()
	a.expectWarning("has records twice")
	_, id, _ := strings.Cut(a.Warnings()[0], "add ")
	w.start(keyDismissed, id[:8]).expectWarning("")
	w.reading = "c"
	a = w.start(keyDismissed, id[:8])
	a.deliver(r)
	a.expectWarning("offsets test --reset --topic orders")
}

// Goal: a table with a key says that a reset has not emptied it, until a new truncation does. Method: the reset repeats a truncation in
// one partition, after a restart, and not the later row of another.
func TestResetOfAnUpsertedTable(t *testing.T) {
	w := newWorld(t)
	log := []connect.Record{w.change("c", `{"id":1}`, "", `{"id":1}`), w.change("t", "", "", ""), w.change("c", `{"id":2}`, "", `{"id":2}`)}
	log[2].Place.Number = 1
	restart := func(a *attempt) *attempt {
		must(t, a.Close())
		return w.start(keyTruncate, "true")
	}
	a := w.start(keyTruncate, "true")
	a.deliver(log...)
	w.reading = "b"
	a = restart(a)
	a.expectWarning("") // the offsets may be unchanged
	a.deliver(log[0])
	a.expectWarning("was not emptied")
	a = restart(a)
	a.deliver(log[1])
	a.expectWarning("was not emptied")
	a.deliver(w.change("t", "", "", ""))
	restart(a).expectWarning("")
}

// Goal: a table says that it has the rows of a deleted topic, before any record of the new one, and until it is truncated.
func TestRecreatedTopic(t *testing.T) {
	w := newWorld(t)
	a, row := w.start(), w.change("c", `{"id":1}`, "", `{"id":1}`)
	row.Place.Number = 2
	a.deliver(row)
	must(t, a.Close())
	w.info.ID, w.reading = "new", "b"
	a = w.start(keyTruncate, "true")
	a.expectWarning("rows of a former topic orders")
	a.deliver(w.change("t", "", "", ""))
	w.start().expectWarning("")
}

// Goal: an appended table, also an idle one, warns once of a recreated topic, whether or not its first records are gone.
func TestAppendedTableOfRecreatedTopic(t *testing.T) {
	for _, start := range []record.Offset{0, 40} {
		for _, settings := range [][]string{nil, exprRouter("value.to")} {
			w := newWorld(t)
			a := w.start(settings...)
			a.deliver(w.routedRow(0, 1, "orders"))
			clear(w.receipts)
			w.info.ID, w.reading, w.offsets[0] = "new", "b", start
			w.starts[connect.Partition{Topic: "orders"}] = history.Start{Offset: start}
			a = a.restart(settings...)
			if a.expectWarning(recreatedWords); strings.Contains(fmt.Sprint(a.Warnings()), "To build it again") {
				t.Error("the advice would lose the former topic's rows, and bring back none")
			}
			a.deliver(w.routedRow(0, 2, "orders"))
			a.restart(settings...).expectWarning(recreatedWords)
		}
	}
}

// Goal: truncations follow sql-sink, and one for a new key needs no setting.
func TestTruncations(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	a.deliver(w.change("c", `{"id":1}`, "", `{"id":1,"n":1}`))
	truncation := w.change("t", "", "", "")
	expectError(t, a.write(truncation), connect.ErrUnfit, "truncate.enabled")
	must(t, a.Close())
	a = w.start(keyTruncate, "false")
	a.deliver(truncation)
	w.expect("id", "1")
	must(t, a.Close())

	a = w.start()
	a.deliver(w.change("u", `{"code":"x"}`, "", `{"id":1,"n":2,"code":"x"}`))
	a.expectWarning("without a value for its present key")
	truncation = w.change("t", "", "", "")
	truncation.Headers = append(truncation.Headers, record.Header{Key: origin.HeaderNewKey})
	a.deliver(truncation, w.change("r", `{"code":"x"}`, "", `{"id":1,"n":2,"code":"x"}`))
	a.deliver(w.change("u", `{"code":"x"}`, "", `{"id":5,"n":3,"code":"x"}`))
	w.expect("id n code", "5 3 x")
	a.expectWarning("")
}

// Goal: rows keep their identity when the key gains a column, when a table without a key gains or loses one, and by id-columns.
func TestKeys(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	must(t, a.write(w.change("c", `{"id":1}`, "", `{"id":1,"n":1,"v":"a"}`)))
	a.deliver(w.change("c", `{"id":1,"n":2}`, "", `{"id":1,"n":2,"v":"b"}`), w.change("u", `{"id":1,"n":1}`, "", `{"id":1,"n":1,"v":"c"}`))
	w.expect("id n v", "1 1 c", "1 2 b")
	a.expectWarning("")
	expectError(t, a.write(w.change("u", `{"id":1,"n":1}`, "", `{"id":2,"n":1}`)), connect.ErrUnfit, "differs from the row")

	w = newWorld(t)
	a = w.start()
	a.deliver(w.change("c", "", "", `{"a":1,"b":1}`), w.change("c", "", "", `{"a":2,"b":2}`))
	a.deliver(w.change("u", "", `{"a":1,"b":1,"c":null}`, `{"a":1,"b":1,"c":3}`))
	a.deliver(w.change("d", "", `{"a":2,"c":null}`, ""))
	w.expect("a b c", "1 1 3")
	a.expectWarning("")
	a.deliver(w.change("d", "", `{"a":9,"c":null}`, ""))
	a.expectWarning("lacked a row")

	w = newWorld(t)
	a = w.start(keyIDColumns, "id")
	a.deliver(w.record(0, "", `{"id":1,"n":1}`), w.record(0, "", `{"id":2,"n":1}`))
	a.deliver(w.record(0, "", `{"id":1,"n":2}`), w.record(0, "2", ""))
	w.expect("id n", "1 2")
	expectError(t, a.write(w.record(0, "", `{"n":3}`)), connect.ErrUnfit, "no value for a column")
}

// Goal: an appended table waits when its topic becomes compacted, until the user says what it should do.
func TestModeIsKept(t *testing.T) {
	w := newWorld(t)
	w.start().deliver(w.record(0, "1", `{"n":1}`))
	w.info.Compacted = true
	r := w.record(0, "1", `{"n":2}`)
	expectError(t, w.start().write(r), errWait, "mode=append")
	_, err := w.open("node", keyMode, modeUpsert)
	expectError(t, err, connect.ErrFatal, "written with mode=append")
	w.start(keyMode, modeAppend).deliver(r)
	w.expect("n", "1", "2")
}

// Goal: a field chooses tables as in Apache's sink, and a dropped one is noticed when a record needs it.
func TestRouteField(t *testing.T) {
	w := newWorld(t)
	routes := []string{
		keyTables, "low,all", keyRouteField, "in.n", "iceberg.table.low.route-regex", "[0-4]", "iceberg.table.all.route-regex", `\d`,
	}
	a := w.start(routes...)
	a.deliver(w.record(0, "", `{"in":{"n":1}}`), w.record(0, "", `{"in":{"n":7}}`))
	low := iceberg.Name{Namespace: "test", Table: "low"}
	if len(w.rows(low, "in")) != 1 || len(w.rows(iceberg.Name{Namespace: "test", Table: "all"}, "in")) != 2 {
		t.Errorf("tables %v", slices.Collect(maps.Keys(w.tables)))
	}
	expectError(t, a.write(w.record(0, "", `{"in":{"n":10}}`)), connect.ErrUnfit, "leads to no table")

	delete(w.tables, low)
	w.start(routes...).expectWarning("was dropped")
	a = w.start(keyDynamic, "true", keyRouteField, "to")
	if all := a.Warnings(); len(all) != 2 || !strings.Contains(all[0], "may no longer be") || !strings.Contains(all[1], "was dropped") {
		t.Errorf("warnings %q", all)
	}
	a.deliver(w.record(0, "", `{"to":"Orders"}`))
	w.expect("to", "Orders")
	expectError(t, a.write(w.record(0, "", `{"to":"a/b"}`)), connect.ErrUnfit, "without a slash")
	expectError(t, a.write(w.record(0, "", `{"to":"other.orders"}`)), connect.ErrUnfit, "namespace")
	expectError(t, a.write(w.record(0, "", `{"to":"low"}`)), connect.ErrFatal, "was dropped")
}

// Goal: maintenance deletes nothing without proof, keeps what is tagged, and says when it cannot work.
func TestCleanupNeedsProof(t *testing.T) {
	w := newWorld(t)
	a := w.start(keyRetention, "1000")
	a.deliver(w.record(0, "", `{"n":0}`))
	m := *w.tables[orders].Metadata
	tagged, _ := m.Snapshot(m.CurrentSnapshotID)
	m.Refs = map[string]iceberg.Ref{"kept": {SnapshotID: tagged.ID, Type: "tag"}}
	w.keep(orders, &m)
	for range 12 {
		a.deliver(w.record(0, "", `{"n":1}`))
	}
	if _, kept := w.tables[orders].Snapshot(tagged.ID); !kept || len(w.tables[orders].Snapshots) > 4 || len(w.strays()) > 0 {
		t.Errorf("tag kept: %t; %d snapshots; strays %v", kept, len(w.tables[orders].Snapshots), w.strays())
	}
	must(t, w.store.Delete(t.Context(), strings.TrimPrefix(tagged.ManifestList, root)))
	before := w.store.Keys()
	a.deliver(w.record(0, "", `{"n":1}`))
	a.expectWarning("maintenance fails")
	if after := w.store.Keys(); slices.ContainsFunc(before, func(key string) bool {
		return !slices.Contains(after, key) && !strings.HasSuffix(key, ".json")
	}) {
		t.Error("a file is deleted, although a snapshot cannot be read")
	}
}

func TestInvalidSettings(t *testing.T) {
	for key, c := range map[string]connect.Config{
		keyTables:                      {keyTables: "${table}"},
		keyRouteField:                  {keyRouteField: "to", keyDynamic: "true", keyMode: modeUpsert},
		keyPartitionBy:                 {keyPartitionBy: "bucket(id)"},
		keyIDColumns:                   {keyIDColumns: "id", keyMode: modeAppend},
		"iceberg.table.a.route-regex":  {keyTables: "a", keyRouteField: "to"},
		"iceberg.table.a.branch":       {"iceberg.table.a.branch": "x"},
		keyProperties + "millstream.x": {keyProperties + "millstream.x": "1"},
	} {
		settled, _ := connect.Settle(Sink().Keys, c)
		if problems := validate(settled); len(problems) != 1 || problems[0].Key != key {
			t.Errorf("%v: %v", c, problems)
		}
	}
}

// Goal: what parsePartitions accepts, it accepts again as it has understood it.
func FuzzPartitions(f *testing.F) {
	for _, seed := range []string{"none", "days(at), bucket(id, 16),a.b", "truncate(name,3),", "bucket(,1)"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		terms, err := parsePartitions(text)
		var items []string
		for _, term := range terms {
			function, width, _ := strings.Cut(strings.TrimSuffix(term.transform, "]"), "[")
			items = append(items, function+"("+strings.TrimSuffix(term.column+","+width, ",")+")")
		}
		if again, _ := parsePartitions(strings.Join(items, ",")); err == nil && !slices.Equal(again, terms) {
			t.Errorf("%q is %v, and then %v", text, terms, again)
		}
	})
}

// Goal: the change events of MongoDB and of an external Debezium have no header, and their tombstones no schema.
func TestEventsOfOtherSources(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	for _, key := range []string{`{"_id":{"$oid":"a"}}`, `{"_id":{"$oid":"b"}}`} {
		a.deliver(w.record(0, key, `{"before":null,"after":`+key+`,"source":{},"op":"c"}`))
	}
	a.deliver(w.record(0, `{"_id":{"$oid":"a"}}`, ""))
	w.expect("_id", "(b)")

	w = newWorld(t)
	a = w.start()
	a.deliver(w.record(0, "1", `{"n":1}`), w.record(0, "1", ""))
	a.expectWarning("tombstones delete no rows")
}

// Goal: a truncation before the table exists is not applied when it comes again after later rows of another partition.
func TestRepeatedTruncation(t *testing.T) {
	w := newWorld(t)
	truncation, row := w.change("t", "", "", ""), w.change("c", `{"id":1}`, "", `{"id":1}`)
	row.Place.Number = 1
	a := w.start(keyTruncate, "true")
	must(t, a.write(truncation, row))
	a.deliver(truncation, row)
	must(t, a.Close())
	w.start(keyTruncate, "true").deliver(truncation, row)
	w.expect("id", "1")
}

// Goal: a merge that lands while its response is lost, and whose table then cannot be read, costs no row.
func TestFailedReload(t *testing.T) {
	w := newWorld(t)
	a, want := w.start(), []string{"10"}
	for n := range 10 {
		if want = append(want, fmt.Sprint(n)); n == 9 {
			commits := 0
			w.onCommit = func(apply func() error) error {
				if commits++; commits == 1 {
					return apply()
				}
				must(t, apply())
				w.otherCommit(7)
				w.store.SetDown(true)
				return errors.New("the response is lost")
			}
		}
		a.deliver(w.record(0, "", fmt.Sprintf(`{"n":%d}`, n)))
	}
	w.store.SetDown(false)
	w.onCommit = nil
	last := w.record(0, "", `{"n":10}`)
	if must(t, a.write(last)); a.commit() != nil {
		w.start().deliver(last)
	}
	w.expect("n", want...)
}

// Goal: rows whose unsent values are larger than the buffer are completed.
func TestManyLargeUnsentValues(t *testing.T) {
	w, large := newWorld(t), strings.Repeat("x", 1<<20)
	a := w.start()
	for n, text := range []string{large, change.Unavailable, change.Unavailable} {
		for id := range 10 {
			must(t, a.write(w.change("u", fmt.Sprintf(`{"id":%d}`, id), "", fmt.Sprintf(`{"id":%d,"n":%d,"text":%q}`, id, n, text))))
		}
		must(t, a.commit())
	}
	if rows := w.rows(orders, "n", "text"); len(rows) != 10 || len(slices.Compact(rows)) != 1 || rows[0] != "(2 "+large+")" {
		t.Errorf("%d rows: %.20q", len(rows), rows)
	}
}

// Goal: keys that differ in the topic name different rows, and a key that cannot find its row is not passed over in silence.
func TestTextKeys(t *testing.T) {
	w := newWorld(t)
	w.info.Compacted = true
	a := w.start()
	quoted := func(value string) connect.Record {
		r := w.record(0, `"1"`, value)
		r.StoredKey = []byte(`"1"`)
		return r
	}
	a.deliver(w.record(0, `1`, `{"n":1}`), quoted(`{"n":2}`), w.record(0, `[1, 2]`, `{"n":3}`), w.record(0, `[1,2]`, `{"n":4}`))
	a.deliver(quoted(""), w.record(0, `5`, `{"op":"u","after":{"n":0},"n":5}`)) // without a source, that is no change event
	w.expect("n", "1", "3", "4", "5")
	a.expectWarning("")

	a.task.Config["transforms"] = "toKey"
	a.keyReading = keyReading(a.task.Config)
	a.deliver(w.record(0, `{"id":1}`, `{"n":6}`))
	a.expectWarning("other transforms")
	expectError(t, a.write(w.record(0, `1`, "")), connect.ErrUnfit, "names no row")

	w = newWorld(t)
	a = w.start(keyIDColumns, "id")
	a.deliver(w.record(0, `"user-2"`, `{"id":"2"}`))
	expectError(t, a.write(w.record(0, `"user-2"`, "")), connect.ErrUnfit, "the tombstone names no row")
}
