//go:build node || integration

package statements_test

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
)

// Goal: the readers of a view are warned if and only if a trim has deleted records before the view read them, until RESUME. Method: one
// view is up to date at the trim, one is paused, and one is created afterwards.
func TestViewOfTrimmedTable(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		view := func(name string) { w.do(postgres + "CREATE MATERIALIZED VIEW " + name + " AS SELECT count(*) FROM t") }
		w.topic("t", 1)
		w.do("CREATE TABLE t (id int PRIMARY KEY, n int) WITH (KAFKA_TOPIC = 't', FORMAT = 'JSON')")
		view("early")
		view("paused")
		w.do("INSERT INTO t VALUES (1, 0); FLUSH; PAUSE paused; INSERT INTO t VALUES (2, 0); INSERT INTO t VALUES (3, 0); FLUSH early")
		_, err := w.m.Client().DeleteRecords(w.ctx, "t", 0, 2)
		w.ok(err)
		view("late")
		w.do("PAUSE early; RESUME early; RESUME paused; FLUSH")
		w.equal(w.rows("SELECT * FROM early", "[3]").header.Notes, "[]")
		w.has(w.rows("SELECT * FROM paused", "[2]").header.Notes, "has missed records")
		w.has(w.rows("SELECT * FROM late", "[1]").header.Notes, "has missed records")
		w.do("INSERT INTO t VALUES (1, 0); INSERT INTO t VALUES (2, 0); RESUME late; PAUSE late; RESUME late; FLUSH")
		w.equal(w.rows("SELECT * FROM late", "[3]").header.Notes, "[]")
	})
}

// Goal: a running view that a trim passes still warns after a restart right afterwards. Method: pause its application, which ends no run.
func TestTrimPassesRunningView(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.topic("t", 1)
		w.do(`CREATE TABLE t (id int PRIMARY KEY, n int) WITH (KAFKA_TOPIC = 't', FORMAT = 'JSON'); INSERT INTO t VALUES (1, 0);
			CREATE MATERIALIZED VIEW v AS SELECT count(*) FROM t; FLUSH`)
		w.ok(w.m.Client().PauseApp(w.ctx, "sql-v-1"))
		for _, id := range []string{"2", "3", "4", "5"} { // a paused task may have fetched the first ones
			<-time.After(time.Second) // the clock is fake
			w.do("INSERT INTO t VALUES (" + id + ", 0)")
		}
		_, err := w.m.Client().DeleteRecords(w.ctx, "t", 0, 4)
		w.ok(err)
		w.ok(w.m.Client().ResumeApp(w.ctx, "sql-v-1"))
		w.do("FLUSH")
		w.ok(w.start())
		w.do("FLUSH")
		got, err := w.ask("SELECT * FROM v")
		w.ok(err)
		w.has(got.header.Notes, "has missed records")
	})
}

// Goal: a view warns of a trim in a partition for which it has no offset yet, once. Method: it is paused while its table is empty.
func TestTrimBeforeFirstOffset(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.topic("t", 1)
		w.do(`CREATE TABLE t (id int PRIMARY KEY, n int) WITH (KAFKA_TOPIC = 't', FORMAT = 'JSON');
			CREATE MATERIALIZED VIEW v AS SELECT count(*) FROM t; FLUSH; PAUSE v; INSERT INTO t VALUES (1, 0)`)
		_, err := w.m.Client().DeleteRecords(w.ctx, "t", 0, 1)
		w.ok(err)
		w.do("RESUME v; FLUSH")
		w.has(w.rows("SELECT * FROM v", "[0]").header.Notes, "has missed records")
		w.do("RESUME v; PAUSE v; RESUME v")
		w.outlastDegraded()
		w.flushed("SELECT * FROM v", "[0]")
	})
}

// Goal: a query that is no view warns of a captured table that was trimmed before it began, and so do views of its result and a push
// query. Method: a count.
func TestQueryOfTrimmedCapturedTable(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.event("db.public.t", `"id":1`, `"n":1`, "")
		w.event("db.public.t", `"id":2`, `"n":1`, "")
		_, err := w.m.Client().DeleteRecords(w.ctx, "db.public.t", 0, 1)
		w.ok(err)
		w.do(listedTable("t", "n int"))
		w.do("CREATE TABLE copied AS SELECT id, n FROM t EMIT CHANGES; CREATE MATERIALIZED VIEW v AS SELECT count(*) FROM copied; FLUSH")
		w.has(w.rows("SELECT count(*) FROM copied", "[1]").header.Notes, "has missed records")
		w.has(w.rows("SELECT * FROM v", "[1]").header.Notes, "has missed records")
		const push = "SET 'auto.offset.reset' = 'earliest'; SELECT id FROM t EMIT CHANGES LIMIT 1"
		w.has(w.rows(push, "[2]").header.Notes, "has lost its oldest records")
	})
}
