//go:build node || integration

package statements_test

import (
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func (w world) prepare(text string) *statements.Prepared {
	w.t.Helper()
	p, err := w.m.SQL().Prepare(w.ctx, statements.Request{Who: w.who, Text: text, Dialect: syntax.Postgres})
	w.ok(err)
	return p
}

// run returns the rows of a prepared query, or its error.
func (w world) run(p *statements.Prepared, values ...row.Value) any {
	a := &answer{begun: make(chan struct{})}
	r := statements.Request{Who: w.who, Prepared: p, Parameters: values, Properties: map[string]string{"auto.offset.reset": "earliest"}}
	if _, err := w.m.SQL().Query(w.ctx, r, a); err != nil {
		return err
	}
	return a.rows
}

// Goal: a prepared statement has its types before it runs, takes new values each time, and follows the catalog. Method: an INSERT, a
// look-up and a push query; the table is dropped and created with the same columns, and then with others.
func TestPrepared(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const table = postgres + "DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY, name "
		w.do(table + "text)")
		insert, get := w.prepare("INSERT INTO t VALUES ($1, $2), ($1 + 1, $2 || NULL)"), w.prepare("SELECT name FROM t WHERE id = $1")
		w.equal([]any{insert.Parameters, insert.Query, get.Parameters, get.Columns}, "[[INT VARCHAR] false [INT] [{name VARCHAR}]]")
		results, err := w.m.SQL().Execute(w.ctx, statements.Request{Prepared: insert, Parameters: row.Row{row.FromInt(1), row.FromText("a")}})
		w.ok(err)
		w.equal(results[0].Rows, "2")
		w.equal([]any{w.run(get, row.FromInt(1)), w.run(get, row.FromInt(2)), w.run(get, row.Value{})}, `[["a"] [null] []]`)
		w.has(w.run(get), "no value for $1")
		push := w.prepare("SELECT id FROM t WHERE id > $1 EMIT CHANGES LIMIT $2")
		w.equal([]any{push.Push, push.Retracts, w.run(push, row.FromInt(1), row.FromInt(1))}, "[true true [2]]")
		w.do(table + "text)")
		w.equal(w.run(get, row.FromInt(1)), "[]")
		w.do(table + "int)")
		w.has(w.run(get, row.FromInt(1)), "must not change result type")
	})
}

// Goal: SET dialect selects PostgreSQL's meanings, declarations and errors, and ksqlDB's own properties only give a note. Method:
// statements on which the dialects differ.
func TestDialects(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(postgres + `CREATE TABLE log (n int, note text); CREATE TABLE days (d date PRIMARY KEY);
			CREATE TABLE prices (p numeric PRIMARY KEY, doc jsonb)`)
		w.rows("SELECT count(*) FROM log", "[]")
		w.rows(postgres+"SELECT count(*) FROM public.log", "[0]")
		w.do(postgres + `INSERT INTO log VALUES (1.5), ('2'); INSERT INTO days VALUES ('2024-02-29');
			INSERT INTO prices VALUES (1.0, '1'), (1.0, '[2]')`)
		w.rows("SELECT n, d, doc, 1 / (n - 2) FROM log, days, prices", `[2,"2024-02-29",[2],null 2,"2024-02-29",[2],null]`)
		_, err := w.ask(postgres + "SELECT 1 / (n - 2) FROM log")
		w.hasState(err, "22012")
		_, err = w.ask(postgres + "SELECT * FROM nothing")
		w.hasState(err, "42P01")
		w.rejects(postgres+"INSERT INTO days VALUES (NULL)", "23502")
		w.rejects(postgres+"INSERT INTO log VALUES ('x')", "22P02")
		w.rejects(postgres+"INSERT INTO log VALUES (1 / 0)", "22012")
		w.has(w.rows("SET 'ksql.query.pull.table.scan.enabled' = 'true'; SELECT 1", "[1]").header.Notes, "no effect")
		results, err := w.m.SQL().Execute(w.ctx, statements.Request{Text: "SHOW STREAMS", Properties: map[string]string{"ksql.streams.x": "1"}})
		w.ok(err)
		w.has(results[0].Notes, "ksql.streams.x")
	})
}
