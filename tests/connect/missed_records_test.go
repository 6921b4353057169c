//go:build integration

package connect

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/servers/mongoserver"
)

const missedRecords = "before the sink read them"

// trim deletes all records that a topic has.
func (w *world) trim(topic string) {
	w.t.Helper()
	ends, err := w.admin.ListEndOffsets(w.t.Context(), topic)
	succeed(w.t, err)
	deleted, err := w.admin.DeleteRecords(w.t.Context(), ends.Offsets())
	succeed(w.t, err)
	succeed(w.t, deleted.Error())
}

func (w *world) stopConnector(name string) {
	w.t.Helper()
	w.connect("stop", name)
	await(w.t, func() bool { return w.status(name).Connector.State == report.Stopped }, "the stop of %s", name)
}

// setOffsetsUnchanged stops a connector for that, and resumes it.
func (w *world) setOffsetsUnchanged(name string) {
	w.t.Helper()
	w.stopConnector(name)
	file := filepath.Join(w.t.TempDir(), "offsets.json")
	succeed(w.t, os.WriteFile(file, w.connect("offsets", name, "--output", "json"), 0o600))
	w.connect("offsets", name, "--set", file)
	w.connect("resume", name)
}

// typeRemedy runs the first commands in backquotes of a warning.
func (w *world) typeRemedy(warning string) {
	w.t.Helper()
	match := regexp.MustCompile("`(millstream [^`]+)`").FindStringSubmatch(warning)
	if match == nil {
		w.t.Fatalf("no command: %s", warning)
	}
	for command := range strings.SplitSeq(match[1], " && ") {
		if words := strings.Fields(command)[1:]; words[0] == "connect" {
			w.connect(words[1:]...)
		} else {
			w.command(append(words, "--addr", w.node.GRPC())...)
		}
	}
}

// awaitQuietSink waits until each task of a sink has caught up, and has no warning.
func (w *world) awaitQuietSink(name string) {
	w.t.Helper()
	await(w.t, func() bool {
		tasks := w.status(name).Tasks
		return len(tasks) > 0 && !slices.ContainsFunc(tasks, func(task report.TaskState) bool {
			return task.State != report.Running || task.LagRecords == nil || *task.LagRecords > 0 || len(task.Warnings) > 0
		})
	}, "a quiet status of %s", name)
}

// Goal: a sink that has missed records of a captured table warns until its copy is right or accepted. Method: trim before a new sink,
// kill the node, type the remedy, reset the sink after it, and trim past the stopped sink.
func TestCapturedSinkMissesRecords(t *testing.T) {
	p := newViewsPipeline(t, postgres, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 30)", "")
	topic, name := p.source["topic.prefix"]+".public.t", p.sink["name"]
	p.run("FLUSH")
	p.trim(topic)
	p.create(t, p.sink.with(truncates))
	p.awaitSaying(name, missedRecords)
	if p.status(name).Degraded.Warnings == 0 {
		t.Error("health does not count the warning")
	}
	p.node.Kill()
	p.start()
	p.typeRemedy(p.awaitSaying(name, "--truncate"))
	p.pipeline.awaitEqual("t")
	p.awaitQuietSink(name)

	p.stopConnector(name)
	p.to.Exec(t, "DELETE FROM t")
	p.connect("offsets", name, "--reset", "--yes")
	p.connect("resume", name)
	p.pipeline.awaitEqual("t")
	if said := p.trouble(p.sink); len(said) > 0 {
		t.Errorf("a truncation covers the trim: %s", said)
	}

	p.stopConnector(name)
	p.from.Exec(t, "DELETE FROM t WHERE id < 20")
	p.run("FLUSH")
	p.trim(topic)
	p.connect("resume", name)
	p.awaitSaying(name, missedRecords)
	p.setOffsetsUnchanged(name)
	p.awaitQuietSink(name)
}

// Goal: the same for a collection, also where another task delivers the truncation; for an external Debezium; and not for events. Method:
// a sink with three tasks over three trimmed topics.
func TestCapturedSinkMissesDocuments(t *testing.T) {
	db, w := mongoserver.New(t), newWorld(t)
	_, err := db.Collection("c").InsertMany(t.Context(), make([]struct{ N int }, 30))
	succeed(t, err)
	w.create(t, settings{"name": "in", "connector.class": "mongodb-source", "connection.uri": db.URI, "database": db.Name()})
	topic := db.Name() + ".c"
	await(t, func() bool { return w.count(topic) == 30 }, "the copy")
	w.trim(topic)
	for name, value := range map[string]string{"events": `{"n":1}`, "external": `{"op":"c","after":{"n":1}}`} {
		send, flush := w.feed(t, name)
		for round := range 2 {
			for key := range 30 {
				send([]byte{'a' + byte(key)}, []byte(value))
			}
			if flush(); round == 0 {
				w.trim(name)
			}
		}
	}
	w.create(t, settings{"name": "out", "connector.class": "file-sink", "topics": "events,external," + topic}.with(
		"tasks.max=3 file=${topic}-${partition}.jsonl"))
	w.awaitSaying("out", "records of topic external")
	said := w.awaitSaying("out", "--truncate")
	if strings.Contains(said, "topic events") {
		t.Error(said)
	}
	w.typeRemedy(said)
	await(t, func() bool {
		said := w.trouble(settings{"name": "out"})
		return len(said) == 3 && strings.Count(strings.Join(said, " "), "topic external") == 3
	}, "only the warnings about the external topic")
}

// Goal: a truncation does not end the warning of a sink that ignores it, and that warning's remedy works. Method: trim deletes past it.
func TestCapturedSinkIgnoresTruncation(t *testing.T) {
	p := newViewsPipeline(t, postgres, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 30)", "")
	topic, name := p.source["topic.prefix"]+".public.t", p.sink["name"]
	p.create(t, p.sink.with("truncate.enabled=false"))
	p.pipeline.awaitEqual("t")
	p.stopConnector(name)
	p.from.Exec(t, "DELETE FROM t WHERE id < 20")
	p.run("FLUSH")
	p.trim(topic)
	p.from.Exec(t, "INSERT INTO t VALUES (31)")
	p.connect("snapshot", p.source["name"], "public.t", "--truncate")
	p.run("FLUSH")
	p.connect("resume", name)
	await(t, func() bool { return len(p.to.Rows(t, "SELECT id FROM t")) == 31 }, "the snapshot in the target")
	warning := p.awaitSaying(name, "empty the target, and run")
	p.to.Exec(t, "DELETE FROM t")
	p.typeRemedy(warning)
	p.pipeline.awaitEqual("t")
	p.awaitSaying(name, missedRecords)
	p.setOffsetsUnchanged(name)
	p.awaitQuietSink(name)
}

// Goal: the events of an outbox may expire before a new sink. Method: a captured table beside it, whose warning shows that the sink has
// checked both.
func TestCapturedSinkMissesOutboxEvents(t *testing.T) {
	p := newViewsPipeline(t, postgres, `CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1);
		CREATE TABLE outbox (id serial PRIMARY KEY, aggregatetype text, aggregateid text, payload text)`,
		"transforms=o transforms.o.type=EventRouter transforms.o.predicate=p predicates=p predicates.p.type=TopicNameMatches "+
			"predicates.p.pattern=.*outbox")
	const events, insert = "outbox.event.order", "INSERT INTO outbox VALUES (DEFAULT, 'order', '1', 'paid')"
	topic := p.source["topic.prefix"] + ".public.t"
	p.run("FLUSH")
	p.from.Exec(t, insert)
	await(t, func() bool { return p.count(events) == 1 }, "the event")
	p.trim(events)
	p.trim(topic)
	p.from.Exec(t, insert)
	p.run("FLUSH")
	p.create(t, settings{"name": "out", "connector.class": "file-sink", "topics": events + "," + topic}.with("file=${topic}.jsonl"))
	p.awaitSaying("out", "records of topic "+topic)
	if said := strings.Join(p.trouble(settings{"name": "out"}), " "); strings.Contains(said, events) {
		t.Error(said)
	}
}

// Goal: a new sink of a polled table's trimmed topic warns. Method: follow the remedy.
func TestCapturedSinkMissesPolledRows(t *testing.T) {
	p, _ := newMirrorReader(t)
	p.from.Exec(t, threeRows)
	p.create(t, settings{"name": "mirror", "connector.class": "sql-source", "connection.url": p.from.URL()}.with(
		"topic.prefix=db. table.whitelist=t mode=incrementing"))
	await(t, func() bool { return p.count("db.t") == 3 }, "the rows")
	p.trim("db.t")
	p.create(t, settings{"name": "out", "connector.class": "file-sink", "topics": "db.t", "file": "t.jsonl"})
	p.awaitSaying("out", "reset the offsets of the topic's source")
	p.stopConnector("mirror")
	p.connect("offsets", "mirror", "--reset", "--yes")
	p.connect("resume", "mirror")
	await(t, func() bool { return p.count("db.t") == 6 }, "the rows")
	p.setOffsetsUnchanged("out")
	p.awaitQuietSink("out")
}

// Goal: the truncation of a collection has an order among partitions, so its readers get no warning. Method: a table and a view, with a
// snapshot that covers a trim.
func TestCapturedCollectionIsTruncated(t *testing.T) {
	db := mongoserver.New(t)
	p, r := newMirrorReader(t)
	_, err := db.Collection("t").InsertMany(t.Context(), make([]struct{ N int }, 30))
	succeed(t, err)
	topic := db.Name() + ".t"
	p.create(t, settings{"name": "mirror", "connector.class": "mongodb-source", "connection.uri": db.URI, "database": db.Name()}.with(
		"topic.creation.default.partitions=3"))
	await(t, func() bool { return p.count(topic) == 30 }, "the copy")
	p.run("CREATE TABLE t WITH (FORMAT = 'DEBEZIUM', KAFKA_TOPIC = '" + topic + "')")
	p.run("CREATE MATERIALIZED VIEW v AS SELECT count(*) FROM t")
	r.getsFlushed("SELECT * FROM v", "[30]")
	p.trim(topic)
	p.connect("snapshot", "mirror", topic, "--truncate")
	await(t, func() bool { return p.count(topic) >= 61 }, "the snapshot")
	r.getsFlushed("SELECT * FROM v", "[30]")
	r.gets("SELECT count(*) FROM t", "[30]")
}
