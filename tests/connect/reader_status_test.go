//go:build integration

package connect

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

// statusReader is a connection that hides notices and keeps its prepared statements.
type statusReader struct {
	t      *testing.T
	conn   *pgx.Conn
	said   []string
	warned func()
}

func newStatusReader(p viewsPipeline) *statusReader {
	r := &statusReader{t: p.t, warned: func() {}}
	config, err := pgx.ParseConfig("postgres://test@" + p.address + "/millstream?sslmode=disable&client_min_messages=warning")
	if err == nil {
		config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
			r.said = append(r.said, n.Severity+": "+n.Message)
			r.warned()
		}
		r.conn, err = pgx.ConnectConfig(p.t.Context(), config)
	}
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { _ = r.conn.Close(context.Background()) })
	return r
}

// ask returns the warnings, the rows and the error of a statement as one text.
func (r *statusReader) ask(text string) string {
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	r.said = nil
	rows, _ := r.conn.Query(ctx, text, pgx.QueryResultFormats{pgx.TextFormatCode})
	for rows.Next() {
		r.said = append(r.said, fmt.Sprintf("%s", rows.RawValues()))
	}
	if err := rows.Err(); err != nil {
		r.said = append(r.said, err.Error())
	}
	return strings.Join(r.said, " ")
}

func (r *statusReader) gets(text, want string) {
	r.t.Helper()
	if got := r.ask(text); got != want {
		r.t.Fatalf("%s: got %q, want %q", text, got, want)
	}
}

func (r *statusReader) isTold(text string, parts ...string) {
	r.t.Helper()
	got := r.ask(text)
	for _, part := range parts {
		if !strings.Contains(got, part) {
			r.t.Fatalf("%s: %q is not in %q", text, part, got)
		}
	}
}

// Goal: each state of a connector reaches the readers downstream, and a healthy one gives no warning after FLUSH. Method: a kill, a
// pause, a dropped publication and a deletion, under a chain of two views, a push query and a sink.
func TestCapturedStatusReachesReaders(t *testing.T) {
	p := newViewsPipeline(t, postgres, "CREATE TABLE stock (id int PRIMARY KEY); INSERT INTO stock VALUES (1)", "")
	p.run("CREATE MATERIALIZED VIEW ids AS SELECT id FROM stock")
	p.run("CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM ids")
	p.create(t, p.sink.with("topics.regex=ids"))
	p.node.Kill()
	p.from.Exec(t, "INSERT INTO stock VALUES (2)")
	p.start()
	const read = "SELECT * FROM counted"
	r, source := newStatusReader(p), "/connectors/"+p.source["name"]
	r.gets("FLUSH", "")
	r.gets(read, "[2]")

	push := newStatusReader(p)
	push.gets("DECLARE c CURSOR WITH HOLD FOR SELECT * FROM ids WHERE id = 3 EMIT CHANGES", "")
	p.call("PUT", source+"/pause", nil)
	await(t, func() bool { return p.status(p.source["name"]).Connector.State == report.Paused }, "the pause")
	p.from.Exec(t, "INSERT INTO stock VALUES (3)")
	r.isTold("FLUSH", "ERROR", p.source["name"]+" is paused")
	r.isTold(read, "WARNING: materialized view counted", "table stock", "is paused", "[2]")
	r.isTold("SHOW QUERIES", "is paused")
	if p.status(p.sink["name"]).Degraded.Warnings == 0 {
		t.Error("the sink is not degraded, so `connect ls` shows nothing")
	}
	if said := fmt.Sprint(p.status(p.sink["name"]).Warnings); !strings.Contains(said, "is paused") {
		t.Errorf("the sink's warnings: %s", said)
	}
	push.warned = func() { p.call("PUT", source+"/resume", nil) }
	push.isTold("FETCH 1 FROM c", "is paused", "[3 f]")
	r.gets("FLUSH counted", "")
	r.gets(read, "[3]")

	publication := p.from.Rows(t, "SELECT quote_ident(pubname) FROM pg_publication")[0][0]
	p.from.Exec(t, "DROP PUBLICATION "+publication+"; INSERT INTO stock VALUES (4)")
	r.isTold("FLUSH", "ERROR", "has failed")
	r.isTold("SELECT count(*) FROM stock", "WARNING", "has failed")
	p.call("DELETE", source, nil)
	r.gets("SET read.on.warning = 'error'", "")
	r.isTold(read, "55000", "was deleted")
	p.run("CREATE OR REPLACE TABLE stock (id int PRIMARY KEY) WITH (KAFKA_TOPIC = '" + p.to.Name + ".public.stock', FORMAT = 'DEBEZIUM')")
	r.gets("FLUSH", "")
	r.gets(read, "[3]")
}

// Goal: a change of a table warns its readers and no others, a renamed column stops a view with its last right row, and the remedies
// work. Method: a rename, a dropped partition and a new column with a default.
func TestCapturedStatusOfChangedTables(t *testing.T) {
	p := newViewsPipeline(t, postgres, `CREATE TABLE payments (id int PRIMARY KEY, amount int); INSERT INTO payments VALUES (1, 10), (2, 20);
		CREATE TABLE parts (id int PRIMARY KEY); INSERT INTO parts VALUES (1); CREATE TABLE log (id int PRIMARY KEY) PARTITION BY LIST (id);
		CREATE TABLE log1 PARTITION OF log FOR VALUES IN (1); CREATE TABLE log2 PARTITION OF log DEFAULT; INSERT INTO log VALUES (1), (2)`, "")
	declare := func(table string) {
		p.run(fmt.Sprintf("CREATE OR REPLACE TABLE %s WITH (KAFKA_TOPIC = '%s.public.%[1]s', FORMAT = 'DEBEZIUM')", table, p.to.Name))
	}
	r := newStatusReader(p)
	p.run("CREATE MATERIALIZED VIEW paid AS SELECT sum(amount) FROM payments")
	p.run("CREATE MATERIALIZED VIEW logged AS SELECT count(*) FROM log")
	r.gets("FLUSH", "")
	p.from.Exec(t, "DROP TABLE log1; ALTER TABLE parts ADD stock int DEFAULT 11; INSERT INTO parts VALUES (2, 22)")
	r.gets("FLUSH", "")
	declare("parts")
	r.isTold("SELECT * FROM logged", "WARNING", "public.log")
	r.isTold("SELECT sum(stock) FROM parts", "WARNING", "public.parts", "[22]")
	r.gets("SELECT * FROM paid", "[30]")

	p.from.Exec(t, "ALTER TABLE payments RENAME amount TO cents; UPDATE payments SET cents = 11 WHERE id = 1")
	r.isTold("FLUSH", "ERROR", "view paid", "amount")
	r.isTold("SELECT * FROM paid", "WARNING", "amount", "[30]")
	r.isTold("SELECT sum(amount) FROM payments", "ERROR", "amount")
	declare("payments")
	p.run("CREATE OR REPLACE MATERIALIZED VIEW paid AS SELECT sum(cents) FROM payments")
	p.snapshot(report.Snapshot{Table: "payments"})
	r.gets("FLUSH", "")
	r.gets("SELECT * FROM paid", "[31]")
}

// Goal: no reader takes a part of a snapshot for the table, and FLUSH obeys statement_timeout. Method: count while a table is read.
func TestCapturedStatusDuringSnapshot(t *testing.T) {
	r := newStatusReader(newViewsPipeline(t, postgres,
		"CREATE TABLE big (id int PRIMARY KEY); INSERT INTO big SELECT generate_series(1, 50000)", ""))
	await(t, func() bool {
		got := r.ask("SELECT count(*) FROM big")
		if got != "[50000]" && !strings.HasPrefix(got, "WARNING") {
			t.Fatal(got)
		}
		return !strings.Contains(got, "[0]")
	}, "the first rows")
	r.gets("SET create.wait = true", "")
	r.gets("CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM big", "")
	r.gets("SELECT * FROM counted", "[50000]")
	r.gets("SET statement_timeout = 1", "")
	r.isTold("FLUSH", "57014")
}

// Goal: a listed column that has gone is reported without the help of a record, since an unwrapped row may pass unchecked. Method: a
// column is dropped under two views, of which one uses it.
func TestCapturedStatusOfUnwrappedRows(t *testing.T) {
	p := newViewsPipeline(t, postgres, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 10)", "unwrap=true")
	r := newStatusReader(p)
	r.gets("FLUSH", "")
	p.run("CREATE TABLE t (id int PRIMARY KEY, n int) WITH (KAFKA_TOPIC = '" + p.to.Name + ".public.t', FORMAT = 'DEBEZIUM')")
	p.run("CREATE MATERIALIZED VIEW summed AS SELECT sum(n) FROM t")
	p.run("CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM t")
	r.gets("FLUSH", "")
	p.from.Exec(t, "ALTER TABLE t DROP n")
	r.isTold("FLUSH summed", "ERROR", "column n has gone")
	r.isTold("SELECT * FROM summed", "WARNING", "column n has gone", "[10]")
	p.run("CREATE OR REPLACE TABLE t (id int PRIMARY KEY, n int) WITH (KAFKA_TOPIC = '" + p.to.Name + ".public.t', FORMAT = 'DEBEZIUM')")
	r.gets("FLUSH counted", "")
	r.isTold("SELECT * FROM summed", "WARNING", "column n has gone")
}
