package batch_test

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/rewrite"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// peakHeap returns the most that a garbage collection has found alive during work.
func peakHeap(work func()) (bytes uint64) {
	defer debug.SetGCPercent(debug.SetGCPercent(50))
	runtime.GC()
	ctx, stop := context.WithCancel(context.Background())
	var sampler sync.WaitGroup
	sampler.Go(func() {
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		for tick, last := time.Tick(time.Millisecond), false; !last; <-tick {
			last = ctx.Err() != nil
			metrics.Read(sample)
			bytes = max(bytes, sample[0].Value.Uint64())
		}
	})
	work()
	stop()
	sampler.Wait()
	return bytes
}

// numbered joins n copies of a text, in which # is the number of the copy and @ that of the one before.
func numbered(n int, text, between string) string {
	all := make([]string, n)
	for i := range all {
		all[i] = strings.ReplaceAll(strings.ReplaceAll(text, "#", fmt.Sprint(i+1)), "@", fmt.Sprint(i))
	}
	return strings.Join(all, between)
}

// largeStatements has for each name a statement, and a part of its error or "".
func largeStatements() map[string][2]string {
	const large, nulls = " FROM (SELECT repeat('a', 4000000) x OFFSET 0) a", "string_to_array(repeat(',', 4000000), ',', '')"
	const plan, ones = "patterns of the query need", "('[' || repeat('1,', 2000000) || '1]')::jsonb"
	names := `(SELECT array_agg(r) FROM (SELECT generate_series(1, 10000) "` + strings.Repeat("n", 100_000) + `") r)`
	return map[string][2]string{
		"repeat":       {"SELECT repeat('ab', 2000000000)", "4 MiB"},
		"lpad":         {"SELECT lpad('a', 2000000000)", "4 MiB"},
		"replace":      {"SELECT replace(x, 'a', x)" + large, "4 MiB"},
		"matches":      {"SELECT regexp_replace(x, 'a', x, 'g')" + large, "4 MiB"},
		"row":          {"SELECT " + numbered(15, "x", ",") + large, "a result row is larger"},
		"key":          {"SELECT DISTINCT * FROM (SELECT " + numbered(60, "x c#", ",") + large + ", t LIMIT 2) b", "a key is larger"},
		"operand":      {"SELECT reverse(string_agg(x, ''))" + large + ", generate_series(1, 9)", "arguments are larger"},
		"hash":         {"SELECT md5(string_agg(x, ''))" + large + ", generate_series(1, 9)", ""},
		"names":        {"SELECT " + names, "a result row is larger"},
		"JSON names":   {"SELECT to_jsonb(" + names + ")", "JSON is larger"},
		"quotes":       {`SELECT ROW(ROW(ROW(ROW(repeat('"', 4000000)))))::text`, "4 MiB"},
		"elements":     {"SELECT array_remove(" + nulls + ", 'a')", ""},
		"JSON array":   {"SELECT " + ones + " - 'a'", ""},
		"nested sets":  {"SELECT 1 FROM t, " + numbered(150, "unnest(ARRAY[lpad(s, 4000000)]) u#", ","), "memory"},
		"constants":    {"SELECT s IN (" + numbered(50_000, "lpad('#', 16000)", ",") + ") FROM t", plan},
		"patterns":     {"SELECT " + numbered(300, "s ~ '^#"+strings.Repeat("a{999}", 4)+"'", ",") + " FROM t", plan},
		"classes":      {"SELECT " + numbered(300, `s ~ '^#\pL{900}$'`, " OR ") + " FROM t", plan},
		"row patterns": {"SELECT " + numbered(20, "'#' ~ (n || repeat('^a{999}', 4))", ",") + " FROM generate_series(1, 30) n", ""},
		"long list":    {"SELECT id IN (" + numbered(100_000, "#", ",") + ") FROM t", ""},
		"longer list":  {"SELECT id IN (" + numbered(490_000, "1", ",") + ") FROM t", plan},
		"parentheses":  {"SELECT " + strings.Repeat("(", 1_000_000), "inside each other"},
		"doubling":     {"WITH c0 AS (SELECT 1), " + numbered(40, "c# AS (SELECT 1 FROM c@ a, c@ b)", ",") + " SELECT * FROM c40", "too large"},
		"wide doubling": {"WITH c0 AS (SELECT " + numbered(1500, "id a#", ",") + " FROM t), " +
			numbered(20, "c# AS (SELECT * FROM c@ UNION ALL SELECT * FROM c@)", ",") + " SELECT * FROM c20", "too large"},
		"long doubling": {"WITH c0 AS (SELECT ARRAY[" + numbered(15000, "id", ",") + "] FROM t), " +
			numbered(6, "c# AS (SELECT * FROM c@ UNION ALL SELECT * FROM c@)", ",") + " SELECT * FROM c6", "too large"},
		"map keys":    {"SELECT as_map(" + nulls + ", ARRAY[1])", "is NULL"},
		"JSON items":  {"SELECT json_items(x) FROM (SELECT '[' || repeat('1,', 2000000) || '1]' x OFFSET 0) a", "4 MiB"},
		"map entries": {"SELECT split_to_map(repeat('=,',2000000), ',', '=')", ""},
	}
}

// Goal: no value, row or plan of one statement exhausts a node of 512 MiB, and a refusal names its cause. Method: the live heap is
// sampled from parsing to the text of the result.
func TestHeapOfOneStatement(t *testing.T) {
	integration.Slow(t)
	const limit = 256 << 20
	if peakHeap(func() { held := make([]byte, limit); runtime.GC(); runtime.KeepAlive(held) }) < limit {
		t.Fatal("the negative control is not noticed")
	}
	db := database(t)
	run := func(text string) error {
		plan, err := db.Bind(text, syntax.Postgres)
		if err == nil {
			plan, err = rewrite.ForBatch(plan, expr.Scope{})
		}
		if err != nil {
			return err
		}
		env := batch.Env{Scanner: db, MemoryBytes: 64 << 20}
		if strings.Contains(text, "string_agg") { // the aggregate must fit, so that its result reaches the limit on operands
			env.MemoryBytes *= 2
		}
		return batch.Run(t.Context(), plan, env, func(r row.Row) error {
			var text []byte
			for i, v := range r {
				text = pgtext.Append(text, plan.Root.Columns[i].Type, v, nil)
			}
			return nil
		})
	}
	for name, c := range largeStatements() {
		t.Run(name, func(t *testing.T) {
			var err error
			peak := peakHeap(func() { err = run(c[0]) })
			if t.Logf("%d MiB: %.150v", peak>>20, err); peak > limit || (err == nil) != (c[1] == "") || !strings.Contains(fmt.Sprint(err), c[1]) {
				t.Errorf("want %q within %d MiB", c[1], limit>>20)
			}
		})
	}
}
