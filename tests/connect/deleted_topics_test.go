//go:build integration

package connect

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers/mongoserver"
)

const threeRows = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2), (3)"

func (p viewsPipeline) deleteTopic(topic string) {
	p.t.Helper()
	_, err := p.admin.DeleteTopic(p.t.Context(), topic)
	succeed(p.t, err)
}

// Goal: a table whose topic is deleted is whole again after FLUSH, and no reader gets a part of it without a warning. Method: the topic is
// created again by a change, by nobody, by hand, and while the connector is stopped.
func TestCapturedTopicIsDeleted(t *testing.T) {
	for name, more := range map[string]string{
		"plain":     "",
		"unwrapped": "unwrap=true",
		"routed":    "transforms=r transforms.r.type=RegexRouter transforms.r.regex=.* transforms.r.replacement=routed",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newViewsPipeline(t, postgres, threeRows, more)
			r, topic, connector := newStatusReader(p), p.source["topic.prefix"]+".public.t", p.source["name"]
			if name == "routed" {
				topic = name
			}
			const read, view = "SELECT count(*) FROM t", "CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT count(*) FROM t"
			p.run(view) // which declares the table
			p.run("DROP MATERIALIZED VIEW v")
			r.getsFlushed(read, "[3]")
			for _, then := range []func(){
				func() { p.from.Exec(t, "UPDATE t SET id = id WHERE id = 1") },
				func() {},
				func() { p.topic(t, topic) },
			} {
				p.deleteTopic(topic)
				then()
				if got := r.ask(read); got != "[3]" && !strings.Contains(got, "WARNING") && !strings.Contains(got, "ERROR") {
					t.Fatal(got)
				}
				r.getsFlushed(read, "[3]")
			}
			p.run(view)
			p.run("FLUSH")
			p.connect("stop", connector)
			await(t, func() bool { return p.status(connector).Connector.State == report.Stopped }, "the stop")
			p.deleteTopic(topic)
			p.topic(t, topic)
			p.node.Kill()
			p.start()
			r = newStatusReader(p)
			r.isTold(read, "WARNING", "was deleted")
			p.connect("resume", connector)
			p.run(view)
			r.getsFlushed("SELECT * FROM v", "[3]")
			r.gets(read, "[3]")
		})
	}
}

// Goal: without snapshots, a deleted topic is a lasting warning, whose command repairs the table. Method: snapshot.mode=never.
func TestCapturedTopicIsDeletedWithoutSnapshots(t *testing.T) {
	p := newViewsPipeline(t, postgres, threeRows, "snapshot.mode=never")
	r := newStatusReader(p)
	const read = "SELECT count(*) FROM t"
	p.run("FLUSH")
	p.snapshot(report.Snapshot{Table: "t"})
	r.getsFlushed(read, "[3]")
	p.deleteTopic(p.source["topic.prefix"] + ".public.t")
	p.from.Exec(t, "INSERT INTO t VALUES (4)")
	p.run("FLUSH")
	r.isTold(read, "WARNING", "was deleted", "millstream connect snapshot", "[1]")
	p.snapshot(report.Snapshot{Table: "t"})
	r.getsFlushed(read, "[4]")
}

// Goal: a restored topic gets neither a snapshot nor a warning. Method: restore it with all its records, and count those.
func TestCapturedTopicIsRestored(t *testing.T) {
	address := harness.FreeAddress(t)
	w := newWorld(t, "--postgres-listen", address, "--backup-url", "file://"+t.TempDir(), "--link-listen", harness.FreeAddress(t))
	p := viewsPipeline{w.newPipeline(t, postgres, postgres.database(t)), address}
	p.from.Exec(t, threeRows)
	p.create(t, p.source)
	p.run("FLUSH")
	topic := p.source["topic.prefix"] + ".public.t"
	restoreTopic.save(w, topic)()
	newStatusReader(p).getsFlushed("SELECT count(*) FROM t", "[3]")
	if n := p.count(topic); n != 3 {
		t.Errorf("%d records", n)
	}
}

// checkMirroredDeletion deletes the topic of the table t, which the connector "mirror" reads along with u. Both have three rows at
// first, and add adds one to t.
func checkMirroredDeletion(p viewsPipeline, source settings, prefix string, add func()) {
	const read, deleted = "SELECT count(*) FROM t", "was deleted or restored"
	for _, table := range []string{"t", "u"} {
		p.run("CREATE STREAM " + table + " (id int) WITH (KAFKA_TOPIC = '" + prefix + table + "', PARTITIONS = 3)")
	}
	p.create(p.t, source)
	r := newStatusReader(p)
	r.getsFlushed(read, "[3]")
	p.deleteTopic(prefix + "t")
	add()
	await(p.t, func() bool { return p.count(prefix+"t") == 1 }, "the new topic")
	r.isTold(read, "WARNING", deleted, "[1]")
	r.gets("SELECT count(*) FROM u", "[3]")
	p.node.Kill()
	p.start()
	r = newStatusReader(p)
	p.run("FLUSH")
	r.isTold(read, "WARNING", deleted)
	p.typeRemedy(p.awaitSaying("mirror", deleted))
	p.run("FLUSH")
	if got := r.ask(read); strings.Contains(got, "WARNING") || p.count(prefix+"t") < 4 {
		p.t.Fatalf("after the remedy: %s", got)
	}

	p.stopConnector("mirror")
	p.deleteTopic(prefix + "t")
	p.topic(p.t, prefix+"t")
	r.isTold(read, "WARNING", "is stopped")
	p.connect("resume", "mirror")
	p.run("FLUSH")
	r.isTold(read, "WARNING", deleted)
	p.setOffsetsUnchanged("mirror")
	r.getsFlushed(read, "[0]")
}

// Goal: the readers of a polled table whose topic was deleted are warned until the remedy or an acceptance, and other readers are not.
// Method: delete the topic of a running source and kill the node; then delete that of a stopped one.
func TestCapturedTopicOfPollingIsDeleted(t *testing.T) {
	p, _ := newMirrorReader(t)
	p.from.Exec(t, "CREATE TABLE t (id serial PRIMARY KEY); INSERT INTO t SELECT generate_series(-3, -1);"+
		"CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO u TABLE t")
	source := settings{"name": "mirror", "connector.class": "sql-source", "connection.url": p.from.URL()}
	checkMirroredDeletion(p, source.with("topic.prefix=db. table.whitelist=t,u mode=incrementing"), "db.", func() {
		p.from.Exec(t, "INSERT INTO t DEFAULT VALUES")
	})
}

// Goal and method: the same for a collection.
func TestCapturedTopicOfCollectionIsDeleted(t *testing.T) {
	db := mongoserver.New(t)
	p, _ := newMirrorReader(t)
	insert := func(collection string, n int) {
		_, err := db.Collection(collection).InsertMany(t.Context(), make([]struct{ N int }, n))
		succeed(t, err)
	}
	insert("t", 3)
	insert("u", 3)
	source := settings{"name": "mirror", "connector.class": "mongodb-source", "connection.uri": db.URI, "database": db.Name()}
	checkMirroredDeletion(p, source, db.Name()+".", func() { insert("t", 1) })
}

// Goal: the restored topic of a polled table gets no lasting warning. Method: restore it with all its records.
func TestCapturedTopicOfPollingIsRestored(t *testing.T) {
	address := harness.FreeAddress(t)
	w := newWorld(t, "--postgres-listen", address, "--backup-url", "file://"+t.TempDir(), "--link-listen", harness.FreeAddress(t))
	p := viewsPipeline{w.newPipeline(t, postgres, postgres.database(t)), address}
	p.from.Exec(t, threeRows)
	p.run("CREATE STREAM t (id int) WITH (KAFKA_TOPIC = 'db.t', PARTITIONS = 3)")
	p.create(t, settings{"name": "mirror", "connector.class": "sql-source", "connection.url": p.from.URL()}.with(
		"topic.prefix=db. table.whitelist=t mode=incrementing"))
	p.run("FLUSH")
	restoreTopic.save(w, "db.t")()
	r := newStatusReader(p)
	await(t, func() bool { return r.ask("SELECT count(*) FROM t") == "[3]" }, "all rows without a warning")
}
