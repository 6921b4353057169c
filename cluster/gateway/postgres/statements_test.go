//go:build node || integration

package postgres_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster/gateway/postgres"
	"github.com/millstream-io/millstream/cluster/statements"
)

// withStock returns a client without notices that has created the table stock.
func (g *gateway) withStock() *client {
	c := g.connect()
	c.ask("CREATE TABLE stock (item text PRIMARY KEY, n int) WITH (PARTITIONS = 1); SET client_min_messages = warning",
		"NOTICE | CREATE TABLE | SET | I")
	return c
}

// collect returns the rows of a query as text, or its error.
func collect(t *testing.T, conn *pgx.Conn, text string, args ...any) string {
	rows, _ := conn.Query(t.Context(), text, args...)
	values, err := pgx.CollectRows(rows, pgx.CollectableRow.Values)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(values)
}

// Goal: pgx connects, lists, describes, writes and queries. Method: a row with many types goes in and comes back, in each of
// its modes.
func TestPgx(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		conn, err := pgx.ConnectConfig(t.Context(), serve(t, engine, postgres.Options{}).config())
		ok(t, err)
		ok(t, conn.Ping(t.Context()))
		equal(t, collect(t, conn, `CREATE TABLE things (id int8 PRIMARY KEY, price DECIMAL(6, 2), at timestamptz, raw bytea, tags text[],
			place STRUCT<x INT>) WITH (PARTITIONS = 1)`), "[]")
		equal(t, collect(t, conn, "SELECT tablename FROM pg_tables WHERE schemaname = $1", "public"), "[[things]]")
		equal(t, collect(t, conn, "SELECT udt_name FROM information_schema.columns WHERE table_name = 'things' ORDER BY ordinal_position"),
			"[[int8] [numeric] [timestamptz] [bytea] [_text] [jsonb]]")
		at := time.Date(1999, 1, 2, 3, 4, 5, 6e6, time.UTC)
		for id, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol} {
			tag, err := conn.Exec(t.Context(), "INSERT INTO things VALUES ($1, $2, $3, $4, $5, $6)",
				mode, id, 12.5, at, []byte{0, 255}, []string{"a,b", "'"}, `{"x": 1}`)
			ok(t, err)
			equal(t, tag, "INSERT 0 1")
			equal(t, collect(t, conn, "SELECT price::text, at = $2, raw, tags, place FROM things WHERE id = $1", mode, id, at),
				"[[12.50 true [0 255] [a,b '] map[x:1]]]")
		}
		equal(t, collect(t, conn, "SELECT ROW(1, 'a')"), "[[[1 a]]]")
	})
}

// Goal: Millstream's own statements return rows, also when prepared. Method: look for a known part in each result.
func TestReports(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		g := serve(t, engine, postgres.Options{})
		g.withStock().ask("CREATE MATERIALIZED VIEW sizes AS SELECT n, count(*) FROM stock GROUP BY n", "CREATE MATERIALIZED VIEW | I")
		config := g.config()
		config.RuntimeParams["options"] = `-c auto.offset.reset=earliest --application-name=a\ b`
		conn, err := pgx.ConnectConfig(t.Context(), config)
		ok(t, err)
		for text, part := range map[string]string{
			"SHOW STREAMS": "[]", "SHOW TABLES EXTENDED": "0 CREATE TABLE stock", "SHOW MATERIALIZED VIEWS": "[sizes MATERIALIZED VIEW",
			"SHOW TOPICS": "[stock 1 1]", "SHOW QUERIES": "PERSISTENT RUNNING", "SHOW FUNCTIONS": "[COUNT AGGREGATE",
			"SHOW PROPERTIES": "[auto.offset.reset earliest]", "SHOW ALL": "[application_name a b ", "SHOW dialect": "[[postgres]]",
			"DESCRIBE stock": "[[item VARCHAR PRIMARY KEY] [n INT ]]", "DESCRIBE sizes EXTENDED": "0 of lag", "DESCRIBE FUNCTION abs": "ABS(",
			"EXPLAIN sizes": "Aggregate", "EXPLAIN SELECT * FROM stock ORDER BY n": "Sort", "DESCRIBE nothing": "SQLSTATE 42P01",
		} {
			if got := collect(t, conn, text); !strings.Contains(got, part) {
				t.Errorf("%s: %q is not in %.500s", text, part, got)
			}
		}
		equal(t, strings.Contains(collect(t, conn, "EXPLAIN SELECT * FROM stock WHERE n = $1", 1), "Scan stock"), "true")
	})
}

// Goal: no response suggests that a write was undone. Method: each way to roll one back, and then count the rows.
func TestWritesAreNotRolledBack(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		c := serve(t, engine, postgres.Options{}).withStock()
		c.ask("BEGIN; INSERT INTO stock VALUES ('a', 1); ROLLBACK", "BEGIN | INSERT 0 1 | ERROR 0A000 | I")
		c.ask("BEGIN; SAVEPOINT a; INSERT INTO stock VALUES ('b', 1); SAVEPOINT b; ROLLBACK TO b; ROLLBACK TO a",
			"BEGIN | SAVEPOINT | INSERT 0 1 | SAVEPOINT | ROLLBACK | ERROR 0A000 | E")
		c.ask("COMMIT", "ERROR 0A000 | I")
		c.ask("BEGIN ISOLATION LEVEL SERIALIZABLE", "ERROR 22023 | I")
		c.ask("INSERT INTO stock VALUES ('c', 1); SELECT nothing", "INSERT 0 1")
		response, err := c.Frontend.Receive()
		ok(t, err)
		equal(t, strings.HasSuffix(response.(*pgproto3.ErrorResponse).Detail, "are not undone."), "true")
		c.expect("I")
		c.ask("SELECT count(*) FROM stock", "(count:20) | [3] | SELECT 1 | I")
	})
}

// Goal: rows never differ from their description, and a result is never cut short without an error. Method: redefine the view of
// a prepared statement, and terminate the query of a cursor.
func TestChangesUnderAQuery(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		c := serve(t, engine, postgres.Options{}).withStock()
		c.ask("CREATE VIEW v AS SELECT n FROM stock", "CREATE VIEW | I")
		c.send(synced(parse("s", "SELECT * FROM v")))
		c.expect("Parse | I")
		c.ask("DROP VIEW v; CREATE VIEW v AS SELECT item FROM stock", "DROP VIEW | CREATE VIEW | I")
		c.send(synced(bind("", "s", 0), execute("", 0)))
		c.expect("Bind")
		response, err := c.Frontend.Receive()
		ok(t, err)
		equal(t, response.(*pgproto3.ErrorResponse).Routine, "RevalidateCachedQuery")
		c.expect("I")

		c.ask("DECLARE c CURSOR WITH HOLD FOR "+threeRows, "DECLARE CURSOR | I")
		results, err := engine.Execute(t.Context(), statements.Request{Text: "SHOW QUERIES"})
		ok(t, err)
		c.ask("TERMINATE "+results[0].Queries[0].ID+"; MOVE ALL c", "TERMINATE | ERROR 57014 | I")
	})
}

const (
	pushQuery   = "SELECT item FROM stock WHERE n > 0 EMIT CHANGES"
	pushColumns = "(item:25 _deleted:16)"
)

// Goal: a push query delivers each change at once, and marks a row that is gone. Method: follow one table with a plain query, with
// COPY and with a cursor.
func TestPushQueries(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		g := serve(t, engine, postgres.Options{})
		c, plain, copying := g.withStock(), g.connect(), g.connect()
		plain.ask(pushQuery, pushColumns)
		copying.ask("COPY ("+pushQuery+") TO STDOUT CSV", "CopyOutResponse")
		c.ask("DECLARE c CURSOR WITH HOLD FOR "+pushQuery, "DECLARE CURSOR | I")
		for i, deleted := range []string{"f", "t"} {
			c.ask(fmt.Sprintf("INSERT INTO stock VALUES ('a', %d)", 1-i), "INSERT 0 1 | I")
			plain.expect("[a " + deleted + "]")
			copying.expect("a," + deleted)
			c.ask("FETCH c", pushColumns+" | [a "+deleted+"] | FETCH 1 | I")
		}
	})
}

// Goal: a push query ends on a cancel request with the right key, on statement_timeout, on CLOSE and on a disconnect. Method: do
// each, and count the engine's queries.
func TestPushQueriesEnd(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		g := serve(t, engine, postgres.Options{})
		c := g.withStock()
		running := func() int {
			<-time.After(5 * time.Second)
			results, err := engine.Execute(t.Context(), statements.Request{Text: "SHOW QUERIES"})
			ok(t, err)
			return len(results[0].Queries)
		}
		cancel := func(key []byte) {
			_, err := g.dial().Write(encode(&pgproto3.CancelRequest{ProcessID: c.PID, SecretKey: key}))
			ok(t, err)
		}
		c.ask(pushQuery, pushColumns)
		cancel(append([]byte{^c.SecretKey[0]}, c.SecretKey[1:]...))
		equal(t, running(), "1")
		cancel(c.SecretKey)
		c.expect("ERROR 57014 | I")
		c.ask("SET statement_timeout = 2000; "+pushQuery, "SET | "+pushColumns+" | ERROR 57014 | I")
		c.ask("DECLARE c CURSOR WITH HOLD FOR "+pushQuery, "DECLARE CURSOR | I")
		cancel(c.SecretKey) // between statements
		equal(t, running(), "1")
		c.ask("CLOSE c; DECLARE c CURSOR WITH HOLD FOR "+pushQuery+"; "+pushQuery, "CLOSE CURSOR | DECLARE CURSOR | "+pushColumns)
		equal(t, running(), "2")
		ok(t, c.Conn.Close())
		equal(t, running(), "0")
	})
}
