//go:build node || integration

package statements_test

import (
	"errors"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

const strictly = "SET 'read.on.warning' = 'error';"

// Goal: a strict reader never gets a result that lacks a skipped record. Method: read until the record after it has arrived.
func TestStrictReadOfSkippedRecord(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do("CREATE STREAM s (n INT) WITH (PARTITIONS = 1); CREATE MATERIALIZED VIEW v AS SELECT count(n) FROM s; FLUSH")
		w.rows(strictly+"SELECT * FROM v", "[0]")
		w.topic("s", 1, "{", `{"n":1}`)
		w.gives("SELECT * FROM v", "[1]")
		_, err := w.ask(strictly + "SELECT * FROM v")
		w.hasState(err, "55000")
	})
}

// Goal: a warning fails a strict read whenever it arises. Method: a date that begins with the day, in a record, in a cast and in a
// constant, also for a push query without an end. The control does not read the date.
func TestStrictReadOfDayFirst(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do("CREATE TABLE t (k VARCHAR PRIMARY KEY, d DATE, s VARCHAR) WITH (PARTITIONS = 1)")
		w.produce(client.Record{Topic: "t", Key: []byte("a"), Value: []byte(`{"d":"02.03.2024","s":"02.03.2024"}`)})
		for _, text := range []string{
			"SELECT d FROM t", "SELECT CAST(s AS DATE) FROM t", "SELECT d FROM t WHERE d > '01.03.2024'",
			"SET 'auto.offset.reset' = 'earliest'; SELECT d FROM t EMIT CHANGES",
		} {
			_, err := w.ask(strictly + text)
			w.hasState(err, "55000")
			w.has(err, "with the day first")
		}
		w.rows(strictly+"SELECT k FROM t", `["a"]`)
	})
}

// Goal: a strict read fails if its connector does so during it, however short it is. Method: the feed notices within 100 ms, so a second
// reader renews the cache just before that.
func TestStrictReadOfFailedConnector(t *testing.T) {
	withFeed(t, "tables", func(w world, f *feed) {
		_, err := w.m.SQL().Query(w.ctx, statements.Request{Text: strictly + "SELECT * FROM v"}, slowRows(func() {
			f.fail(connect.Fatal(errors.New("the log is gone")))
			w.becomes(func() any {
				w.rows("SELECT * FROM v", "[1]")
				s, err := w.m.Connect().Status(w.ctx, w.who, "secret")
				w.ok(err)
				return s.Tasks[0].State
			}, "FAILED")
		}))
		w.has(err, "has failed")
	})
}

// Goal: a strict read fails if a snapshot begins and ends during it. Method: only the time of the last snapshot changes. The control is
// an equally slow read without one.
func TestStrictReadDuringShortSnapshot(t *testing.T) {
	withFeed(t, "tables", func(w world, f *feed) {
		read := func(snapshotMs int64) error {
			_, err := w.m.SQL().Query(w.ctx, statements.Request{Text: strictly + "SELECT * FROM v"}, slowRows(func() {
				f.snapshotMs.Store(snapshotMs)
				<-time.After(5 * time.Second) // the clock is fake
			}))
			return err
		}
		w.ok(read(0))
		w.has(read(1), "during the query")
		w.ok(read(1))
	})
}

// Goal: any read warns of a snapshot that the connector's status does not have yet. Method: its truncation is written while the status
// stands still, which then catches up. The warning about another source must not take its place.
func TestReadOfUnreportedSnapshot(t *testing.T) {
	withFeed(t, "tables", func(w world, f *feed) {
		w.do("DROP MATERIALIZED VIEW v; DROP STREAM s; CREATE TABLE t (id INT PRIMARY KEY) WITH (KAFKA_TOPIC = 'db.t', FORMAT = 'DEBEZIUM')")
		w.do("CREATE MATERIALIZED VIEW behind AS SELECT count(*) FROM other")
		commitAfter := w.hold("other", 0)
		w.do("INSERT INTO other VALUES (3)")
		f.hangs.Store(true)
		<-time.After(time.Second) // the clock is fake
		w.produce(client.Record{Topic: "db.t", Value: []byte(`{"op":"t","source":{"table":"t"}}`), Headers: []record.Header{
			origin.SnapshotHeader(7, 0), {Key: origin.Header, Value: (&origin.Stamper{Connector: "secret"}).Stamp(&connect.Position{})},
		}})
		w.has(w.allNotes("SELECT * FROM t"), "has just begun")
		w.has(w.allNotes("SELECT * FROM t, behind"), "has just begun", lacksRows)
		commitAfter(0)
		f.hangs.Store(false)
		w.do("FLUSH")
		w.equal(w.allNotes("SELECT * FROM t"), "[]")
	})
}

// Goal: a snapshot, which may have emptied a table, ends the trust in an earlier flush. Method: one that does not end.
func TestStalenessDuringSnapshot(t *testing.T) {
	withFeed(t, "tables", func(w world, f *feed) {
		const query = "SET 'read.max.staleness' = '1h'; SELECT * FROM v"
		w.rows(query, "[1]")
		f.hangs.Store(true)
		w.rows(query, "[1]") // a flush would not end
		f.loads.Store(true)
		f.hangs.Store(false)
		w.notesOfV("snapshot")
		_, err := w.ask(query)
		w.has(err, "cannot meet read.max.staleness")
		f.loads.Store(false)
		w.rows(query, "[1]")
	})
}

// Goal: the next read sees what a command has done. Method: each command, directly after a read has filled the caches.
func TestReadsSeeCommands(t *testing.T) {
	withFeed(t, "tables", func(w world, _ *feed) {
		app, connectors := w.do("SHOW QUERIES").Queries[0].App, w.m.Connect()
		after := func(err error, want string) {
			t.Helper()
			w.ok(err)
			w.has(w.rows("SELECT * FROM v", "[1]").header.Notes, want)
		}
		run := func(text string) error {
			_, err := w.try(text)
			return err
		}
		after(nil, "[]")
		after(w.m.Client().PauseApp(w.ctx, app), "query is paused")
		after(w.m.Client().ResumeApp(w.ctx, app), "[]")
		after(run("PAUSE v"), "query is paused")
		after(run("RESUME v"), "[]")
		after(connectors.Pause(w.ctx, w.who, "secret"), "secret is paused")
		after(connectors.Stop(w.ctx, w.who, "secret"), "secret is stopped")
		_, err := connectors.Delete(w.ctx, w.who, "secret", false)
		after(err, "secret was deleted")
		after(run("TERMINATE v"), "was terminated")
	})
}
