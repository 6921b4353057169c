//go:build node || integration

package statements_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Goal: each clause of pasted DDL is enforced, or its CREATE says that it is not. Method: a row that PostgreSQL would refuse.
func TestClausesAreEnforcedOrNoticed(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		for _, c := range []struct{ column, value, note string }{
			{"varchar(3)", "'abcdef'", "length is not enforced for c"},
			{"character varying(3)[]", "'{abcdef}'", "length is not enforced for c"},
			{"char(3)", "'abcdef'", "length is not enforced for c"},
			{"char", "'abcdef'", "length is not enforced for c"},
			{"int PRIMARY KEY DEFERRABLE", "1), (1", "DEFERRABLE has no effect"},
			{"int, PRIMARY KEY (c) INITIALLY DEFERRED", "1), (1", "DEFERRABLE has no effect"},
			{"smallint", "40000", ""},
			{"real", "1e60", ""},
			{"numeric(3, 1)", "100", ""},
			{"uuid", "'x'", ""},
			{"inet", "'x'", ""},
			{"jsonb", "'{'", ""},
		} {
			notes := w.do(inPostgres + "DROP TABLE IF EXISTS t; CREATE TABLE t (c " + c.column + ")").Notes
			if _, err := w.try(inPostgres + "INSERT INTO t VALUES (" + c.value + ")"); (err == nil) != (c.note != "") {
				t.Errorf("%s: %v", c.column, err)
			}
			w.has(notes, c.note)
		}
		w.has(w.do(inPostgres+"CREATE STREAM s (k int KEY NOT NULL, n int)").Notes, "NOT NULL of column k is not enforced")
		w.equal(w.do(inPostgres+"CREATE TABLE quiet (k text PRIMARY KEY NOT NULL, c varchar DEFAULT 'a'::varchar(3))").Notes, "[]")
	})
}

// Goal: the times in DEFAULT and CHECK are those of CREATE. Method: create in one zone, add the key and write in another.
func TestConstraintsKeepTheirZone(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.in(pgcatalog.Session{Zone: time.FixedZone("", 5*3600)}, `CREATE TABLE t (id int, d date DEFAULT '2024-01-01',
			at timestamptz DEFAULT '2024-01-01' CHECK (at BETWEEN '2024-01-01' AND timestamptz '2024-01-02'))`)
		w.do(inPostgres + "ALTER TABLE t ADD PRIMARY KEY (id); INSERT INTO t (id) VALUES (1)")
		w.rows(inPostgres+"SELECT at::text, d::text FROM t", `["2023-12-31 19:00:00+00","2024-01-01"]`)
		w.rejects(inPostgres+"INSERT INTO t (id, at) VALUES (2, '2024-01-01 20:00')", "23514", "'2024-01-02 00:00:00+05'")
	})
}

// Goal: a date that PostgreSQL reads with the month first keeps its meaning, with a warning. Method: each place of a constant, a value
// of a column, and a prepared query; the controls are a text and a clear date.
func TestDayFirstIsWarnedOf(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		for _, text := range []string{
			"CREATE TABLE t (id int PRIMARY KEY, d date DEFAULT '01.03.2024', s text)", "INSERT INTO t VALUES (1, '01.03.2024', '02.03.2024')",
			"UPDATE t SET d = '01.03.2024'", "DELETE FROM t WHERE d < '01.03.2024'", "CREATE VIEW v AS SELECT date '01.03.2024'",
			"CREATE MATERIALIZED VIEW m AS SELECT id FROM t WHERE d > '01.03.2024'",
			"UPDATE t SET d = s::date", "DELETE FROM t WHERE s::date < d", "INSERT INTO t SELECT 1, s::date FROM t ON CONFLICT DO NOTHING",
			"INSERT INTO t (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET d = t.s::date",
			"CREATE TABLE u (id int PRIMARY KEY, d date DEFAULT '01.03.2024', s text CHECK (s::date > '2024-01-01'))",
			"INSERT INTO u VALUES (1, ('01.03.' || '2024')::date)", "INSERT INTO u VALUES (1, NULL, '01.03.2024')",
			"UPDATE u SET d = NULL",
		} {
			w.has(append(w.do(inPostgres+text).Notes, text), pgtext.DayFirstWarning)
		}
		w.equal(w.do(inPostgres+"UPDATE t SET d = replace(s, '02.', '03.')::date").Notes, "[]")
		ask := func(r statements.Request, want string) []string {
			a := &answer{begun: make(chan struct{})}
			ending, err := w.m.SQL().Query(w.ctx, r, a)
			w.ok(err)
			w.equal(a.rows, want)
			return append(a.header.Notes, ending.Notes...)
		}
		p, err := w.m.SQL().Prepare(w.ctx, statements.Request{Text: "SELECT '01.03.2024'::date", Dialect: syntax.Postgres})
		w.ok(err)
		for range 2 {
			w.has(ask(statements.Request{Prepared: p}, `["2024-03-01"]`), pgtext.DayFirstWarning)
		}
		w.has(ask(statements.Request{Text: inPostgres + "SELECT s::date FROM t"}, `["2024-03-02"]`), pgtext.DayFirstWarning)
		w.equal(ask(statements.Request{Text: inPostgres + "SELECT '03/13/2024'::date FROM t WHERE s = '02.03.2024'"}, `["2024-03-13"]`), "[]")
	})
}

// Goal: the readers of a persistent query are warned of a doubtful time in its rows, until RESUME. Method: views and a derived stream get
// a clear text, and then a doubtful one, which is repaired.
func TestPersistentQueriesWarnOfMisreadTimes(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		for i, c := range []struct{ doubtful, read, warning string }{
			{"01.03.2024", "2024-03-01 00:00:00+00", "with the day first"},
			{"2024-07-01 10:00 GMT+0200", "2024-07-01 12:00:00+00", "wrong side of Greenwich"},
		} {
			numbered := strings.NewReplacer("#", fmt.Sprint(i)).Replace
			const clear, want = "'2024-07-01 10:00+02'", `["2024-07-01 08:00:00+00"]`
			w.do(inPostgres + numbered(`CREATE TABLE t# (id int PRIMARY KEY, s text); INSERT INTO t# VALUES (1, `+clear+`);
				CREATE MATERIALIZED VIEW m# AS SELECT id, s::timestamptz AS at FROM t#;
				CREATE STREAM s# (s text); CREATE STREAM d# AS SELECT s::timestamptz AS at FROM s#`))
			read := inPostgres + numbered("SELECT at::text FROM m#")
			w.flushed(read, want)
			w.do(inPostgres + numbered("UPDATE t# SET s = '"+c.doubtful+"'; INSERT INTO s# VALUES ('"+c.doubtful+"'); FLUSH"))
			for _, query := range []string{read, inPostgres + numbered("SELECT at::text FROM d#")} {
				w.has(append(w.rows(query, `["`+c.read+`"]`).header.Notes, query), "warning: ", c.warning, "RESUME")
			}
			w.do(inPostgres + numbered("UPDATE t# SET s = "+clear+"; FLUSH; RESUME m#"))
			w.flushed(read, want)
		}
	})
}

// Goal: the warning of a doubtful date hides no other. Method: a query reads one, and then a text that is no date, the keys of a custom
// partitioner, or after accepting those, a key in two partitions. An invalid text that only looks doubtful is a failure.
func TestDoubtfulDateHidesNoFailure(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(inPostgres + `CREATE TABLE t (k text PRIMARY KEY, s text) WITH (PARTITIONS = 3);
			CREATE TABLE m AS SELECT k, s::date AS d FROM t EMIT CHANGES`)
		warns := func(warning string) {
			t.Helper()
			w.do("FLUSH")
			a, err := w.ask("SELECT * FROM m")
			w.ok(err)
			w.has(a.header.Notes, warning)
		}
		write := func(text string) { w.do("INSERT INTO t VALUES ('z', '" + text + "')") }
		doubt := func() {
			write("2024-03-01")
			w.do("FLUSH; RESUME m")
			write("02.03.2024")
			warns("with the day first")
		}
		write("01.03.2024 and more")
		warns("has failed and given NULL")
		doubt()
		write("never")
		warns("has failed and given NULL")

		produce := func(key []byte, p record.Partition) {
			w.produce(client.Record{Topic: "t", Key: key, Value: []byte("{}")}.At(p))
		}
		doubt()
		for _, letter := range []byte(tableKeys) {
			produce([]byte{letter}, partitioners["custom"]([]byte{letter}, 3))
		}
		warns(source.PartitionerWarning("t"))
		doubt()
		for p := range record.Partition(3) {
			produce([]byte("a"), p)
		}
		warns(source.ArrivalWarning("t"))
	})
}

// Goal: a table in a view is not taken for the target of a write. Method: a user who may only write names it at the same position.
func TestTargetIsNotToldByItsPosition(t *testing.T) {
	withMaker(t, func(w, _ world) {
		w.do(inPostgres + "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (7)")
		w.do(inPostgres + "CREATE VIEW v AS SELECT * FROM t")
		writer := w.as("writer")
		writer.allow("t", access.Write)
		writer.allow("v", access.Describe)
		r := statements.Request{Who: writer.who, Dialect: syntax.Postgres}
		r.Text = "INSERT INTO                    t VALUES (0) RETURNING (SELECT max(id) FROM v)"
		_, err := w.m.SQL().Prepare(w.ctx, r)
		w.equal(fault.CodeOf(err) == fault.TopicDenied, "true")
	})
}
