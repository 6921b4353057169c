//go:build integration

package connect

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/harness"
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
