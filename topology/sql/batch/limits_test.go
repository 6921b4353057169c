package batch_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// series spells out the relations of these tests. Both have the column n.
var series = strings.NewReplacer(
	"endless", "(SELECT generate_series(1, 1000000000000000) n)", "many", "(SELECT generate_series(1, 10000) n)")

// Goal: whatever holds rows stops at the memory limit, and what needs few rows stays below it. Method: large inputs and 64 KiB.
func TestMemoryLimit(t *testing.T) {
	db := database(t)
	table(t, `
		SELECT n FROM endless a ORDER BY n ⇒ no memory for ORDER BY
		SELECT DISTINCT n FROM endless a ⇒ no memory for DISTINCT
		SELECT count(*) FROM endless a GROUP BY n ⇒ no memory for GROUP BY
		SELECT count(DISTINCT n) FROM endless a ⇒ no memory for GROUP BY
		SELECT array_agg(n) FROM endless a ⇒ no memory for GROUP BY
		SELECT array_agg(n ORDER BY n) FROM endless a ⇒ no memory for GROUP BY
		SELECT max(lpad(s, 10000)) FROM t GROUP BY id ⇒ no memory for GROUP BY
		SELECT DISTINCT ON (n) n FROM endless a ⇒ no memory for ROW_NUMBER
		SELECT count(*) OVER () FROM endless a ⇒ no memory for OVER
		SELECT string_agg(lpad(s, 2000), '') OVER (ORDER BY id) FROM t ⇒ no memory for OVER
		SELECT x, x, x, x, x FROM (SELECT lpad(s, 20000) x FROM t OFFSET 0) a ⇒ no memory for SELECT
		SELECT array_agg(1 ORDER BY x, x, x, x, x) FROM (SELECT lpad(s, 20000) x FROM t OFFSET 0) a ⇒ no memory for a key
		SELECT DISTINCT * FROM (SELECT x a, x b, x c, x d, x e FROM (SELECT lpad(s, 20000) x FROM t OFFSET 0) a LIMIT 1) b ⇒ no memory for a key
		SELECT 1 FROM endless a, endless b ⇒ no memory for JOIN
		SELECT ARRAY(SELECT n FROM endless a) ⇒ no memory for a subquery
		SELECT 0 IN (SELECT n FROM endless a) ⇒ no memory for IN
		WITH RECURSIVE r (n) AS (SELECT 1 UNION SELECT n + 1 FROM r) SELECT max(n) FROM r ⇒ no memory for WITH RECURSIVE
		WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 9999) SELECT max(n) FROM r ⇒ 9999
		SELECT -n FROM many a ORDER BY n DESC LIMIT 2 OFFSET 1 ⇒ -9999; -9998
		SELECT n FROM many a ORDER BY n * 0 LIMIT 2 ⇒ 1; 2
		SELECT n FROM (SELECT n, rank() OVER (PARTITION BY n % 2 ORDER BY n DESC) r FROM many a) b WHERE r = 1 ⇒ 9999; 10000
		SELECT sum((SELECT id FROM t ORDER BY id + n LIMIT 1)) FROM many a ⇒ 10000
		SELECT count(*), count(id), count(n) FROM t FULL JOIN many a ON g = n ⇒ 10006 8 10004
		SELECT id FROM t WHERE NOT EXISTS (SELECT FROM many a WHERE g = n) ⇒ 3; 6
		SELECT count(*) FROM t WHERE g IN (SELECT n / 2 FROM many a) ⇒ 6
		SELECT sum(n) FROM e JOIN (SELECT n, to_timestamp(n) x FROM many a) b ON x BETWEEN ts AND ts + INTERVAL '1 second' ⇒ 416
	`, func(query string) string {
		return result(t, plans(t, db, syntax.Postgres, series.Replace(query))[1], batch.Env{Scanner: db, MemoryBytes: 64 << 10})
	})
}

// Goal: the expressions of a row share one budget, and the next row has a new one. Method: 5 and 9 texts of 4 MB for each row.
func TestExpressionBudget(t *testing.T) {
	query := func(texts int) string {
		return "SELECT 0" + strings.Repeat(" + (lpad(s, 4000000) = '')::int", texts) + " FROM t LIMIT 2"
	}
	check(t, database(t), syntax.Postgres, query(5)+" ⇒ 0; 0\n"+query(9)+" ⇒ error 54000")
}

// Goal: a canceled query stops at once, and each kind of loop can be paced. Method: a function in each loop cancels at its 100th call,
// and counts further calls.
func TestCancel(t *testing.T) {
	for _, text := range []string{
		"SELECT 1 FROM endless a WHERE tick(n) < 0",
		"SELECT 1 FROM many a, many b WHERE tick(a.n + b.n) < 0",
		"SELECT (SELECT sum(tick(a.n + b.n)) FROM many b) FROM many a",
		"SELECT lag(tick(n)) OVER () FROM many a",
		"SELECT sum(tick(n)) OVER () FROM many a",
		"WITH RECURSIVE r (n) AS (SELECT 1::bigint UNION ALL SELECT tick(n) FROM r) SELECT count(*) FROM r",
	} {
		ctx, cancel := context.WithCancel(t.Context())
		calls := 0
		scope := expr.Scope{Dialect: syntax.Postgres, Functions: []expr.Function{expr.Func("tick", func(n int64) int64 {
			if calls++; calls == 100 {
				cancel()
			}
			return n
		})}}
		statements, err := syntax.ParseDialect(series.Replace(text), syntax.Postgres)
		must(t, err)
		plan, err := bind.Query(statements[0].(*syntax.Query), bind.Env{Scope: scope})
		must(t, err)
		paces := 0
		env := batch.Env{Scope: scope, Pace: func() { paces++ }}
		err = batch.Run(ctx, plan, env, func(row.Row) error { return errors.New("a row was returned") })
		if cancel(); !errors.Is(err, context.Canceled) || calls != 100 || paces < calls {
			t.Errorf("%s: %v after %d calls, paced %d times", text, err, calls, paces)
		}
	}
}

const groupBy = "SELECT s, count(*), sum(id::bigint), max(ts) FROM e WHERE g > 0 GROUP BY s"

func discard(row.Row) error { return nil }

// repeating is a Scanner that returns one row many times.
func repeating(count int) batch.Env {
	return batch.Env{Scanner: scanFunc(func(r batch.Request, emit func(row.Row) error) (err error) {
		in := source.Pick(row.Row{row.FromInt(5), row.FromInt(1), row.FromText("text"), row.FromInt(9)}, r.Fields)
		for i := 0; i < count && err == nil; i++ {
			err = emit(in)
		}
		return err
	})}
}

// Goal: an aggregate allocates nothing for a row of a known group. Method: allocations are counted for 10,000 rows.
func TestAllocations(t *testing.T) {
	plan := plans(t, database(t), syntax.Postgres, groupBy)[1]
	if n := testing.AllocsPerRun(3, func() { must(t, batch.Run(t.Context(), plan, repeating(10_000), discard)) }); n > 1000 {
		t.Errorf("%v allocations", n)
	}
}

// BenchmarkGroupBy decodes and aggregates JSON records in 1,000 groups.
func BenchmarkGroupBy(b *testing.B) {
	plan, values := plans(b, database(b), syntax.Postgres, groupBy)[1], make([][]byte, 1000)
	for i := range values {
		values[i] = fmt.Appendf(nil, `{"id":%d,"g":1,"s":"customer-%[1]d","ts":1700000000000,"note":"a field that is not read"}`, i)
	}
	b.ReportAllocs()
	must(b, batch.Run(b.Context(), plan, batch.Env{Scanner: scanFunc(func(r batch.Request, emit func(row.Row) error) error {
		decoder, err := source.NewDecoder(r.Source, format.BuiltIn(), r.Source.Slots(r.Fields), len(r.Fields))
		must(b, err)
		for i, in := 0, make(row.Row, decoder.Width); err == nil && b.Loop(); i++ {
			clear(in)
			if _, err = decoder.Decode(nil, values[i%len(values)], source.Position{}, in); err == nil {
				err = emit(in)
			}
		}
		return err
	})}, discard))
}

// BenchmarkKeyLookup measures the evaluator's share of a prepared look-up.
func BenchmarkKeyLookup(b *testing.B) {
	plan, env := plans(b, database(b), syntax.Postgres, "SELECT s, g FROM t WHERE id = $1")[1], repeating(1)
	env.Parameters = row.Row{row.FromInt(5)}
	b.ReportAllocs()
	for b.Loop() {
		must(b, batch.Run(b.Context(), plan, env, discard))
	}
}
