package batch_test

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/batch/batchtest"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/rewrite"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// rowsOfT fills the table t.
const rowsOfT = "SELECT n AS id, nullif(n % 3, 0) AS g, (n / 4)::text AS s, to_timestamp(n * n) AS ts FROM generate_series(1, 8) n"

func TestMain(m *testing.M) {
	defer servers.StopAll()
	m.Run()
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// database has the table t, the stream e with the same rows, and the empty tables pairs and rates.
func database(t testing.TB) *batchtest.Database {
	statements, err := syntax.Parse(`
		CREATE TABLE t (id INT PRIMARY KEY, g INT, s VARCHAR, ts TIMESTAMP);
		CREATE STREAM e (id INT, g INT, s VARCHAR, ts TIMESTAMP) WITH (TIMESTAMP = 'ts');
		CREATE TABLE pairs (a BIGINT PRIMARY KEY, b VARCHAR PRIMARY KEY, c INT);
		CREATE TABLE rates (g INT PRIMARY KEY, rate INT)`)
	must(t, err)
	var sources []source.Source
	for _, st := range statements {
		s, err := source.Declare(st.(*syntax.Create), source.Env{Formats: format.BuiltIn()})
		must(t, err)
		sources = append(sources, s)
	}
	db := batchtest.New(sources...)
	rows, err := db.Query(rowsOfT, syntax.Postgres)
	must(t, err)
	db.Insert("t", rows...)
	db.Insert("e", rows...)
	return db
}

// plans returns a query as it is bound, and as it is rewritten.
func plans(t testing.TB, db *batchtest.Database, dialect syntax.Dialect, text string) [2]*rel.Plan {
	t.Helper()
	bound, err := db.Bind(text, dialect)
	if err != nil {
		t.Fatal(syntax.Marked(text, err))
	}
	rewritten, err := rewrite.ForBatch(bound, expr.Scope{})
	must(t, err)
	return [2]*rel.Plan{bound, rewritten}
}

// result formats the rows of a plan as "a b; c d", or its error.
func result(t testing.TB, plan *rel.Plan, env batch.Env) string {
	var rows []string
	err := batch.Run(t.Context(), plan, env, func(r row.Row) error {
		values := slices.Repeat([]string{"NULL"}, len(r))
		for i, v := range r {
			if v.Set {
				values[i] = string(pgtext.Append(nil, plan.Root.Columns[i].Type, v, nil))
			}
		}
		rows = append(rows, strings.Join(values, " "))
		return nil
	})
	if full, ok := errors.AsType[*batch.MemoryError](err); ok {
		return "no memory for " + full.Operator
	}
	if failed, ok := errors.AsType[*syntax.Error](err); ok && failed.Pos.Line > 0 {
		return "error " + failed.Code
	}
	must(t, err)
	return strings.Join(rows, "; ")
}

// table has a case in each line: a query, " ⇒ ", and the wanted result.
func table(t *testing.T, cases string, run func(query string) string) {
	t.Helper()
	for line := range strings.Lines(strings.TrimSpace(cases)) {
		query, want, _ := strings.Cut(strings.TrimSpace(line), " ⇒ ")
		if got := run(query); got != want {
			t.Errorf("%s\n got %.300s\nwant %s", query, got, want)
		}
	}
}

func check(t *testing.T, db *batchtest.Database, dialect syntax.Dialect, cases string) {
	t.Helper()
	for form := range 2 {
		table(t, cases, func(query string) string {
			return result(t, plans(t, db, dialect, query)[form], batch.Env{Scanner: db})
		})
	}
}

//go:embed testdata/postgres.txt
var recorded string

// Goal: edge cases have PostgreSQL's rows, order and error codes. Method: its recorded results. tests/sql/random covers the rest.
func TestRecorded(t *testing.T) { check(t, database(t), syntax.Postgres, recorded) }

// Goal: the recorded results are PostgreSQL's. Method: a real server.
func TestRecordedWithPostgres(t *testing.T) {
	postgres := servers.Postgres(t).Session(t)
	postgres.Rows(t, "SET TIME ZONE 'UTC'; CREATE TABLE t AS "+rowsOfT)
	table(t, recorded, func(query string) string {
		rows, err := postgres.Try(query)
		if failed, ok := errors.AsType[*pgconn.PgError](err); ok {
			return "error " + failed.Code
		}
		must(t, err)
		var lines []string
		for _, r := range rows {
			lines = append(lines, strings.Join(r, " "))
		}
		return strings.Join(lines, "; ")
	})
}

// Goal: windows have the right bounds. Method: rows at 1, 4, 9, … 64 seconds; and the definition of a window, for small numbers.
func TestWindows(t *testing.T) {
	check(t, database(t), syntax.KSQL, `
		SELECT g, WINDOWSTART, count(*) FROM e WINDOW TUMBLING (SIZE 25 SECONDS) GROUP BY g ⇒ 1 0 2; 1 25000 1; 2 0 1; 2 25000 1; 2 50000 1
		SELECT WINDOWSTART FROM e WINDOW HOPPING (SIZE 20 SECONDS, ADVANCE BY 10 SECONDS) WHERE g = 1 GROUP BY g ⇒ 0; 10000; 30000; 40000
		SELECT WINDOWSTART, WINDOWEND, count(*) FROM e WINDOW SESSION (15 SECONDS) WHERE g = 1 GROUP BY g ⇒ 1000 16000 2; 49000 49000 1
		SELECT DISTINCT window_end - window_start FROM TABLE(SESSION(TABLE e, DESCRIPTOR(ts), INTERVAL '5' SECOND)) ⇒ 13000; 5000`)
	r := rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		w, ms := &rel.Window{SizeMs: 1 + r.Int64N(9), AdvanceMs: 1 + r.Int64N(9), OffsetMs: r.Int64N(21) - 10}, r.Int64N(41)-20
		var want []int64
		for start := ms - w.SizeMs + 1; start <= ms; start++ {
			if (start-w.OffsetMs)%w.AdvanceMs == 0 {
				want = append(want, start)
			}
		}
		if got := slices.Collect(batch.WindowStarts(w, ms)); !slices.Equal(got, want) {
			t.Fatalf("%+v at %d: got %v, want %v", w, ms, got, want)
		}
	}
}

// Goal: a temporal join sees the version at each row's time. Method: versions out of order, two at one time, and a deletion.
func TestAsOf(t *testing.T) {
	db := database(t)
	version := func(g, rate, seconds int64) row.Row {
		return row.Row{row.FromInt(g), row.FromInt(rate), row.FromInt(seconds * 1000)}
	}
	db.Insert("rates", version(1, 12, 17), version(1, 10, 16), version(1, 11, 16), version(2, 20, 0), version(2, 21, 60))
	db.Delete("rates", version(2, 0, 25))
	check(t, db, syntax.Postgres, `
		SELECT rate FROM e LEFT JOIN rates FOR SYSTEM_TIME AS OF e.ts r ON e.g = r.g ⇒ NULL; 20; NULL; 11; NULL; NULL; 12; 21
		SELECT sum(rate) FROM e JOIN rates FOR SYSTEM_TIME AS OF e.ts r ON rate <> 12 GROUP BY id ORDER BY id ⇒ 20; 20; 20; 31; 21`)
}

// Goal: the dialect ksql goes on after a failure, and reports it and each skipped row. Method: the hooks are counted.
func TestKSQLFailures(t *testing.T) {
	db, failures, skipped := database(t), 0, 0
	env := batch.Env{Scanner: db, Skipped: func() { skipped++ }}
	env.Scope.Failed = func(syntax.Pos, string) { failures++ }
	table(t, `
		SELECT 6 / (id - 2) FROM t WHERE id < 4 ⇒ [-6; NULL; 6] 1 0
		SELECT id FROM t WHERE 6 / (id - 2) = 6 ⇒ [3] 1 0
		SELECT g, latest_by_offset(id) FROM e GROUP BY g ⇒ [1 7; 2 8] 0 2
		SELECT count(*) FROM e JOIN t ON e.g = t.id ⇒ [6] 0 2
		SELECT count(*) FROM e WHERE id < 0 ⇒ [] 0 0
		SELECT reduce(ARRAY[1, id], 0, (n, x) => n + x + (SELECT max(g) FROM t)) FROM t WHERE id = 5 ⇒ [10] 0 0
	`, func(query string) string {
		failures, skipped = 0, 0
		rows := result(t, plans(t, db, syntax.KSQL, query)[1], env)
		return fmt.Sprintf("[%s] %d %d", rows, failures, skipped)
	})
}

type scanFunc func(batch.Request, func(row.Row) error) error

func (f scanFunc) Scan(_ context.Context, r batch.Request, emit func(row.Row) error) error {
	return f(r, emit)
}

// Goal: a query reads no more than it needs. Method: a Scanner notes each request's keys and ranges, and how many rows it has passed on.
func TestReads(t *testing.T) {
	db := database(t)
	var scans []string
	env := batch.Env{Parameters: row.Row{row.FromInt(5)}, Scope: expr.Scope{Now: func() int64 { return 60_000 }}}
	env.Scanner = scanFunc(func(r batch.Request, emit func(row.Row) error) error {
		rows := 0
		err := db.Scan(t.Context(), r, func(in row.Row) error { rows++; return emit(in) })
		scans = append(scans, fmt.Sprintf("%d keys %v %d rows", len(r.Keys), r.Ranges, rows))
		return err
	})
	table(t, `
		SELECT s FROM t WHERE $1 = id ⇒ [1 keys [] 1 rows]
		SELECT s FROM t WHERE id = '5' OR id = ANY ('{1,5,NULL}') ⇒ [2 keys [] 2 rows]
		SELECT s FROM t WHERE id = NULL ⇒ []
		SELECT s FROM t WHERE id = 1 OR g = 2 ⇒ [0 keys [] 8 rows]
		SELECT s FROM t WHERE id = (random() * 0)::int ⇒ [0 keys [] 8 rows]
		SELECT c FROM pairs WHERE b IN ('x', 'y') AND c > 0 AND a IN (1, 2, 3) ⇒ [6 keys [] 0 rows]
		SELECT c FROM pairs WHERE b = 'x' ⇒ [0 keys [] 0 rows]
		SELECT s FROM e WHERE ts > now() - INTERVAL '35 seconds' AND ts <= '1970-01-01 00:00:49Z' ⇒ [0 keys [{3 25001 49000}] 2 rows]
		SELECT s FROM e WHERE ROWTIME BETWEEN 0 AND 9000 AND 9000 > ROWTIME ⇒ [0 keys [{4 0 8999}] 2 rows]
		SELECT DISTINCT s FROM e LIMIT 2 ⇒ [0 keys [] 4 rows]
		SELECT s FROM e LIMIT 0 ⇒ []
		SELECT EXISTS (SELECT FROM e) FROM generate_series(1, 5) ⇒ [0 keys [] 1 rows]
		SELECT ARRAY(SELECT s FROM e WHERE id < n LIMIT n) FROM generate_series(1, 5) n ⇒ [0 keys [] 8 rows]
	`, func(query string) string {
		scans = nil
		result(t, plans(t, db, syntax.Postgres, query)[1], env)
		return fmt.Sprint(scans)
	})
}
