//go:build integration

package iceberg

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

// awaitWarning waits until the sink has a warning with these words, and is degraded.
func (w *world) awaitWarning(words string) (warning string) {
	w.t.Helper()
	w.await(func() error {
		status := w.status()
		for _, task := range status.Tasks {
			status.Warnings = append(status.Warnings, task.Warnings...)
		}
		for _, warning = range status.Warnings {
			if strings.Contains(warning, words) && status.Degraded.Any() {
				return nil
			}
		}
		return fmt.Errorf("the sink has no warning with %q", words)
	})
	return warning
}

// awaitOffsets waits until the sink has committed an offset in all three partitions.
func (w *world) awaitOffsets(want int) {
	w.t.Helper()
	w.await(func() error {
		offsets := w.mustCall("GET", "/connectors/"+w.sink+"/offsets", nil)
		if strings.Count(string(offsets), fmt.Sprintf(`"kafka_offset":%d}`, want)) != 3 {
			return fmt.Errorf("the offsets are %s", offsets)
		}
		return nil
	})
}

func (w *world) whileStopped(step func()) {
	w.t.Helper()
	w.command("millstream connect stop " + w.sink)
	w.await(func() error {
		if len(w.status().Tasks) > 0 {
			return errors.New("the task has not stopped")
		}
		return nil
	})
	step()
	w.command("millstream connect resume " + w.sink)
}

func (w *world) awaitNoWarning() {
	w.t.Helper()
	w.await(func() error {
		if status := w.status(); status.Degraded.Any() || len(status.Tasks) == 0 || status.Tasks[0].State != report.Running {
			return errors.New("the sink is degraded, or does not run")
		}
		return nil
	})
}

// rebuild waits until the task has failed for a reason, and runs the commands that its error quotes. drop follows the first, if it is set.
func (w *world) rebuild(reason string, drop func()) {
	w.t.Helper()
	failed := w.awaitTask("has not failed because "+reason, func(task report.TaskState) bool {
		return task.State == report.Failed && strings.Contains(task.Trace, reason)
	})
	for i, line := range commandsIn(failed.Trace) {
		if w.command(line); i == 0 && drop != nil {
			drop()
		}
	}
}

// Goal: a table that differs from its source says so in the sink's status, until the remedy. Method: a column is added with a default,
// which the log lacks. Then an update of a key leaves out a large value that the source does not query.
func TestWarnings(t *testing.T) {
	t.Parallel()
	w := newWorld(t, inFolder, 1)
	d := w.capture(shopTables, settings{"table.poll.interval.ms": "200", "reselect.unavailable.values": "false"})
	w.putSink(settings{"topics.regex": allCaptured, "truncate.enabled": "true"})
	d.awaitTable("customers")
	w.awaitNoWarning()

	d.run("ALTER TABLE customers ADD level int DEFAULT 3")
	_, remedy, _ := strings.Cut(w.awaitWarning("public.customers"), "; run ")
	remedy, _, _ = strings.Cut(remedy, " (")
	w.command(remedy)
	d.awaitTable("customers")
	w.awaitNoWarning()

	d.run("UPDATE documents SET id = 100 WHERE id = 1")
	w.awaitWarning("TOAST")
	w.command("millstream connect snapshot capture public.documents --truncate")
	d.awaitTable("documents")
	w.awaitNoWarning()
}

// Goal: the commands in the error about a built-in table build it again, and leave the sink's other table alone. Method: one table has
// been upserted, and the mode becomes append.
func TestRebuild(t *testing.T) {
	t.Parallel()
	w := newWorld(t, inFolder, 1)
	first, other := w.feed("first", nil), w.feed("other", nil)
	topics := settings{"topics": "first,other"}
	w.putSink(topics, settings{"iceberg.table.first.id-columns": "id"})
	for _, f := range []*feed{first, other} {
		f.send(10, jsonEvent(0))
		f.await()
	}
	w.putSink(topics, settings{"mode": "append"})
	w.rebuild("it was written with mode=upsert", nil)
	for _, f := range []*feed{first, other} {
		f.send(10, jsonEvent(0))
		f.await()
	}
	w.awaitNoWarning()
}

// Goal: offsets that are set unchanged cause no warning, and a table that is dropped afterwards is still missed. Method: a field names
// more tables than a partition has receipts for.
func TestDroppedTableAfterOffsetsAreSet(t *testing.T) {
	t.Parallel()
	const records, tables = 60, 20
	w := newWorld(t, inFolder, 1)
	f := w.feed("routed", nil)
	toTable := func(id int) ([]byte, row) { return fmt.Appendf(nil, `{"to":"t%d"}`, id/3%tables), row{} }
	w.putSink(settings{"topics": f.topic, "iceberg.tables.route-field": "to", "iceberg.tables.dynamic-enabled": "true"})
	path := "/connectors/" + w.sink + "/offsets"
	for sent := 3; sent <= records; sent += 3 { // one table at a time, so that the first has the oldest receipts
		f.send(3, toTable)
		w.awaitOffsets(sent / 3)
	}
	w.command("millstream connect stop " + w.sink)
	w.mustCall("PATCH", path, json.RawMessage(w.mustCall("GET", path, nil)))
	w.command("millstream iceberg rm " + w.sink + ".t0 --yes")
	w.command("millstream connect resume " + w.sink)
	w.awaitWarning("cannot find 1 of the tables")
	f.send(1, toTable)
	w.awaitWarning(`.t0" was dropped and has been created again`)
	if warnings := w.task().Warnings; len(warnings) != 1 {
		t.Errorf("warnings: %q", warnings)
	}
}

// Goal: a dropped table is still missed after the offsets are set back, but not once they are at the start and it is built again.
func TestDroppedTableAfterOffsetsAreMoved(t *testing.T) {
	t.Parallel()
	w := newWorld(t, inFolder, 1)
	f := w.feed("routed", nil)
	w.putSink(settings{"topics": f.topic, "iceberg.tables.route-field": "to", "iceberg.tables.dynamic-enabled": "true"})
	path := "/connectors/" + w.sink + "/offsets"
	var offsets string
	awaitEnd := func() {
		w.await(func() error {
			if offsets = string(w.mustCall("GET", path, nil)); strings.Count(offsets, `"kafka_offset":2}`) != 3 {
				return fmt.Errorf("the offsets are %s", offsets)
			}
			return nil
		})
	}
	moveTo := func(offset, dropped string) {
		w.command("millstream connect stop " + w.sink)
		w.command("millstream iceberg rm " + w.sink + "." + dropped + " --yes")
		w.mustCall("PATCH", path, json.RawMessage(strings.ReplaceAll(offsets, `"kafka_offset":2}`, `"kafka_offset":`+offset+"}")))
		w.command("millstream connect resume " + w.sink)
	}
	f.send(6, func(id int) ([]byte, row) { return fmt.Appendf(nil, `{"to":"t%d"}`, id/3%2), row{} })
	awaitEnd()
	moveTo("1", "t0")
	w.awaitWarning("cannot find 1 of the tables")
	awaitEnd()
	moveTo("0", "t1")
	awaitEnd()
	w.awaitNoWarning()
}

// Goal: a dropped table is still missed after a Kafka tool has set the offsets, which erases their metadata, but not after a reset.
func TestDroppedTableAfterToolSetsOffsets(t *testing.T) {
	t.Parallel()
	w := newWorld(t, inFolder, 1)
	f := w.feed("routed", nil)
	w.putSink(settings{"topics": f.topic, "iceberg.tables.route-field": "to", "iceberg.tables.dynamic-enabled": "true"})
	admin, group, ends := kadm.NewClient(w.client()), "connect-"+w.sink, kadm.Offsets{}
	f.send(6, func(id int) ([]byte, row) { return fmt.Appendf(nil, `{"to":"t%d"}`, id/3%2), row{} })
	w.awaitOffsets(2)
	for p := range int32(3) {
		ends.AddOffset(f.topic, p, 2, -1)
	}
	w.whileStopped(func() {
		w.command("millstream iceberg rm " + w.sink + ".t0 --yes")
		w.await(func() error { return admin.CommitAllOffsets(t.Context(), group, ends) })
	})
	w.awaitWarning("cannot find 1 of the tables")
	w.whileStopped(func() {
		w.command("millstream iceberg rm " + w.sink + ".t1 --yes")
		w.command("millstream connect offsets " + w.sink + " --reset --yes")
	})
	w.awaitOffsets(2)
	w.awaitNoWarning()
}

// Goal: records that are deleted before the sink reads them are a warning until the user accepts it, also if their topic is created
// again. Those before its start are none.
func TestTrimPassesSink(t *testing.T) {
	t.Parallel()
	const words = "before the sink read them"
	w := newWorld(t, inFolder, 1)
	f, path := w.feed("trimmed", nil), "/connectors/"+w.sink+"/offsets"
	plain := func(id int) ([]byte, row) { return fmt.Appendf(nil, `{"id":%d}`, id), row{} }
	sendAndTrim := func() {
		f.send(3, plain)
		ends := kadm.Offsets{}
		for p := range int32(3) {
			ends.AddOffset(f.topic, p, int64(len(f.want)/3), -1)
		}
		if deleted, err := kadm.NewClient(f.client).DeleteRecords(t.Context(), ends); err != nil || deleted.Error() != nil {
			t.Fatal(err, deleted.Error())
		}
	}
	sendAndTrim()
	w.putSink(settings{"topics": f.topic})
	f.send(3, plain)
	w.awaitOffsets(2)
	w.awaitNoWarning()

	w.whileStopped(sendAndTrim)
	w.awaitWarning(words)
	w.whileStopped(func() { f.send(3, plain) })
	w.awaitOffsets(4)
	w.awaitWarning(words)

	w.whileStopped(func() { w.mustCall("PATCH", path, json.RawMessage(w.mustCall("GET", path, nil))) })
	f.send(3, plain)
	w.awaitOffsets(5)
	if warnings := w.task().Warnings; len(warnings) > 0 {
		t.Errorf("warnings: %q", warnings)
	}

	w.whileStopped(sendAndTrim)
	w.awaitWarning(words)
	admin := kadm.NewClient(f.client)
	if _, err := admin.DeleteTopic(t.Context(), f.topic); err != nil {
		t.Fatal(err)
	}
	if _, err := admin.CreateTopic(t.Context(), 3, -1, nil, f.topic); err != nil {
		t.Fatal(err)
	}
	w.awaitWarning("may lack rows or keep stale ones: retention or a trim")
}

// Goal: with default settings, the printed steps repair a captured table whose changes were trimmed, and leave no warning.
func TestTrimOfCapturedTable(t *testing.T) {
	t.Parallel()
	const topic = "shop.public.items"
	w := newWorld(t, inFolder, 1)
	d := w.capture("CREATE TABLE items (id int PRIMARY KEY); INSERT INTO items VALUES (1), (2)", nil)
	w.putSink(settings{"topics": topic})
	d.awaitTable("items")
	admin := kadm.NewClient(w.client())
	w.whileStopped(func() {
		before, err := admin.ListEndOffsets(t.Context(), topic)
		d.run("DELETE FROM items WHERE id = 1")
		w.await(func() error {
			ends, failure := admin.ListEndOffsets(t.Context(), topic)
			if reflect.DeepEqual(ends.Offsets(), before.Offsets()) || err != nil || failure != nil {
				return fmt.Errorf("no deletion: %v, %v", err, failure)
			}
			deleted, failure := admin.DeleteRecords(t.Context(), ends.Offsets())
			return cmp.Or(failure, deleted.Error())
		})
	})
	for _, line := range commandsIn(w.awaitWarning("set retention.ms=-1 there")) {
		if line == "millstream iceberg rm" {
			line += " " + w.sink + ".shop_public_items --yes"
		}
		w.command(line)
	}
	d.awaitTable("items")
	path := "/connectors/" + w.sink + "/offsets"
	w.whileStopped(func() { w.mustCall("PATCH", path, json.RawMessage(w.mustCall("GET", path, nil))) })
	d.run("INSERT INTO items VALUES (3)")
	d.awaitTable("items")
	w.awaitNoWarning()
}

// Goal: a filter of plain records is a warning for an upserted table, and none for an appended one.
func TestFilterOfPlainRecords(t *testing.T) {
	t.Parallel()
	w := newWorld(t, inFolder, 1)
	appended, upserted := w.feed("appended", nil), w.feed("upserted", nil)
	for _, f := range []*feed{appended, upserted} {
		f.send(6, func(id int) ([]byte, row) { return fmt.Appendf(nil, `{"id":%d,"n":%d}`, id%3, id), row{} })
	}
	w.putSink(settings{
		"topics": "appended,upserted", "iceberg.table.upserted.id-columns": "id",
		"transforms": "f", "transforms.f.type": "Expr", "transforms.f.filter": "value.n < 3",
	})
	w.awaitWarning("a transform has dropped updates or deletions of topic upserted")
	if warnings := w.task().Warnings; len(warnings) != 1 {
		t.Errorf("warnings: %q", warnings)
	}
}

// Goal: a transform that merges rows is a warning for an upserted table, which keeps it after the transform is gone and the offsets are
// reset. An appended table has none.
func TestTransformMergesKeys(t *testing.T) {
	t.Parallel()
	const cause = "a transform has changed the key, the identifying fields or the topic of records of topic upserted"
	w := newWorld(t, inFolder, 1)
	for _, f := range []*feed{w.feed("appended", nil), w.feed("upserted", map[string]*string{"cleanup.policy": new("compact")})} {
		for id := range 3 {
			r := &kgo.Record{Topic: f.topic, Partition: int32(id), Key: fmt.Appendf(nil, `{"id":%d}`, id), Value: []byte(`{"n":1}`)}
			if err := f.client.ProduceSync(t.Context(), r).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	w.putSink(settings{"topics": "appended,upserted", "transforms": "m", "transforms.m.type": "MaskField$Key", "transforms.m.fields": "id"})
	w.awaitWarning(cause)
	w.await(func() error {
		if offsets := w.mustCall("GET", "/connectors/"+w.sink+"/offsets", nil); strings.Count(string(offsets), `"kafka_offset":1}`) != 6 {
			return fmt.Errorf("the offsets are %s", offsets)
		}
		return nil
	})
	if warnings := w.task().Warnings; len(warnings) != 1 {
		t.Errorf("warnings: %q", warnings)
	}
	w.putSink(settings{"topics": "appended,upserted"})
	w.whileStopped(func() { w.mustCall("DELETE", "/connectors/"+w.sink+"/offsets", nil) })
	w.awaitWarning("may lack rows or keep stale ones: " + cause)
}

// Goal: an outbox's events are appended without a warning, also after its rows are deleted. A dropped update is the control.
func TestOutboxIsCleanedUp(t *testing.T) {
	t.Parallel()
	const insert = `INSERT INTO outbox VALUES (DEFAULT, 'order', '1', '{"paid":true}');`
	w := newWorld(t, inFolder, 1)
	d := w.capture("CREATE TABLE outbox (id serial PRIMARY KEY, aggregatetype text, aggregateid text, payload text);"+insert, settings{
		"transforms": "o", "transforms.o.type": "EventRouter", "transforms.o.route.topic.replacement": "events",
		"transforms.o.table.expand.json.payload": "true", "transforms.o.table.op.invalid.behavior": "warn",
	})
	w.putSink(settings{"topics": "events"})
	events := []row{{"paid": true}}
	w.awaitRows("events", events, ownColumns...)
	for _, cleanup := range []string{"DELETE FROM outbox", "TRUNCATE outbox", "DELETE FROM outbox"} {
		d.run(cleanup + ";" + insert)
		events = append(events, events[0])
		w.awaitRows("events", events, ownColumns...)
	}
	if status := w.status(); status.Degraded.Any() || len(w.task().Warnings) > 0 {
		t.Errorf("%+v", status)
	}
	d.run("UPDATE outbox SET payload = '{}'")
	w.awaitWarning("a transform has dropped some of its changes")
}

// Goal: the records that wait for their commit outlast their topic. Method: no commit would be due before the test's deadline.
func TestTopicIsDeletedBeforeCommit(t *testing.T) {
	t.Parallel()
	w := newWorld(t, inFolder, 1)
	f := w.feed("fleeting", nil)
	plain := func(id int) ([]byte, row) { return fmt.Appendf(nil, `{"id":%d}`, id), row{"id": fmt.Sprint(id)} }
	f.send(3, plain)
	w.putSink(settings{"topics": f.topic, "iceberg.control.commit.interval-ms": "3600000"})
	w.awaitOffsets(1)
	f.send(3, plain)
	w.awaitTask("has read them", func(task report.TaskState) bool { return task.Records == 6 })
	if _, err := kadm.NewClient(f.client).DeleteTopic(t.Context(), f.topic); err != nil {
		t.Fatal(err)
	}
	f.await()
}

// Goal: a column that changes between bytes and text that looks like base64 ends with PostgreSQL's values, and without a second column.
// Method: the sink waits at the first text, and gets the remedies. The column then changes back, and the table is built again.
func TestBytesAndText(t *testing.T) {
	t.Parallel()
	w := newWorld(t, inFolder, 1)
	d := w.capture("CREATE TABLE files (id int PRIMARY KEY, v bytea); INSERT INTO files VALUES (1, NULL), (2, 'hi')",
		settings{"table.poll.interval.ms": "200"})
	all := settings{"topics.regex": allCaptured, "truncate.enabled": "true"}
	w.putSink(all)
	d.awaitTable("files")
	d.run("ALTER TABLE files ALTER v TYPE text USING encode(v, 'escape'); INSERT INTO files VALUES (3, 'abcd')")
	w.awaitTask("takes text for bytes", func(task report.TaskState) bool { return strings.Contains(task.LastError, "type.change=rename") })
	w.putSink(all, settings{"type.change": "rename"})
	for _, statement := range []string{"SELECT 1", "ALTER TABLE files ALTER v TYPE bytea USING v::bytea; INSERT INTO files VALUES (4, 'x')"} {
		d.run(statement)
		w.awaitWarning("public.files")
		w.command("millstream connect snapshot capture public.files --truncate")
		d.awaitTable("files")
		w.awaitNoWarning()
	}
	w.command("millstream connect stop " + w.sink)
	w.command("millstream iceberg rm " + w.sink + ".shop_public_files --yes")
	w.command("millstream connect offsets " + w.sink + " --reset --yes")
	w.command("millstream connect resume " + w.sink)
	d.awaitTable("files")
	w.awaitNoWarning()
}
