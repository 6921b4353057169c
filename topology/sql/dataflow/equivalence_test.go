package dataflow_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/topology/task"
	"github.com/millstream-io/millstream/topology/topologytest"
)

var (
	firstViewSeed = flag.Uint64("first-view-seed", 1, "the first seed of TestResultEqualsSelect")
	viewSeeds     = flag.Uint64("view-seeds", 1, "how many seeds it runs for each query")
)

func shopQueries() []string {
	all := []string{
		"SELECT * FROM orders WHERE amount > 1",
		"SELECT region, name FROM customers",
		"SELECT customer, seconds + 1 AS s FROM visits WHERE agent <> 'a'",
		"SELECT id, n FROM orders, generate_series(1, amount) n",
		"SELECT o.id, u.* FROM orders o LEFT JOIN LATERAL generate_series(3, amount) WITH ORDINALITY u(n, i) ON true",
		"SELECT amount FROM orders UNION ALL SELECT count(*) FROM orders GROUP BY customer UNION ALL SELECT 7 UNION ALL SELECT page FROM visits",
		"SELECT amount FROM orders EXCEPT ALL SELECT credit FROM customers",
		"SELECT DISTINCT agent, customer FROM visits",
		"SELECT count(*) FROM orders",
		"SELECT count(*), sum(seconds), max(agent) FROM visits WHERE page = 3",
		"SELECT customer, sum(amount), avg(amount), min(note), max(amount), count(DISTINCT note) FROM orders GROUP BY 1 HAVING count(*) > 1",
		"SELECT agent, count(DISTINCT page) FILTER (WHERE seconds > 2), sum(DISTINCT page), array_agg(page ORDER BY page) FROM visits GROUP BY 1",
		`SELECT note, string_agg(id::text, ',' ORDER BY amount DESC, id), array_agg(DISTINCT amount), bool_or(amount > 3),
			percentile_cont(0.5) WITHIN GROUP (ORDER BY amount) FROM orders GROUP BY note`,
		"SELECT n, count(*) FROM (SELECT count(*) AS n FROM orders GROUP BY customer, note) c GROUP BY n",
		"WITH c AS (SELECT note, count(*) AS n FROM orders GROUP BY note) SELECT a.note, b.n FROM c a LEFT JOIN c b ON a.n = b.n + 1",
		"SELECT a.id, b.note FROM orders a JOIN orders b ON a.amount = b.id",
		"SELECT a.page, b.agent FROM visits a JOIN visits b ON a.page = b.page AND a.customer = b.seconds",
		"SELECT id, label FROM orders RIGHT JOIN (VALUES (1, 'one'), (9, 'nine')) n(n, label) ON n = amount",
		"SELECT id FROM orders WHERE amount > (SELECT avg(amount) FROM orders)",
		"SELECT name FROM customers WHERE id IN (SELECT customer FROM orders)",
		"SELECT page FROM visits WHERE page IN (SELECT seconds FROM visits)",
		"SELECT id FROM customers WHERE credit NOT IN (SELECT amount FROM orders WHERE id < 4)",
		"SELECT id FROM customers c WHERE NOT EXISTS (SELECT FROM orders WHERE customer = c.region)",
		"SELECT id FROM customers c WHERE EXISTS (SELECT FROM orders WHERE customer = c.region AND amount > credit)",
		"SELECT id, (SELECT count(*) FROM visits WHERE customer = c.id) AS n FROM customers c",
		"SELECT id, amount FROM orders ORDER BY amount DESC, id LIMIT 3 OFFSET 1",
		"SELECT page FROM visits ORDER BY page OFFSET 2",
		"SELECT DISTINCT ON (customer) * FROM visits ORDER BY customer, page DESC, seconds, agent",
		"SELECT id, lag(amount) OVER w, lead(note, 2) OVER w FROM orders WINDOW w AS (ORDER BY amount, id)",
		"SELECT page, sum(page) OVER (PARTITION BY agent ORDER BY page ROWS BETWEEN 2 PRECEDING AND 1 FOLLOWING) FROM visits",
		"SELECT id, rank() OVER (ORDER BY amount), sum(amount) OVER (PARTITION BY customer) FROM orders",
	}
	for _, kind := range []string{"INNER", "LEFT", "RIGHT", "FULL"} {
		from := " FROM orders o " + kind + " JOIN customers c ON "
		all = append(all,
			"SELECT o.id, name"+from+"customer = c.id",
			"SELECT c.id, credit - sum(amount)"+from+"customer = c.id GROUP BY c.id, credit",
			"SELECT c.id, count(*), max(amount)"+from+"o.id = c.id GROUP BY c.id",
			"SELECT customer, min(credit), count(*)"+from+"customer = region AND amount < credit GROUP BY customer",
			"SELECT note, name"+from+"customer IS NOT DISTINCT FROM region",
			"SELECT amount, credit"+from+"amount > credit + 2")
	}
	for _, function := range []string{"row_number", "rank", "dense_rank"} {
		ranked := "(SELECT customer, %s AS x, " + function + "() OVER (PARTITION BY customer ORDER BY %[1]s DESC) AS n FROM %s) r WHERE "
		all = append(all, fmt.Sprintf("SELECT * FROM "+ranked+"n <= 2", "amount", "orders"),
			fmt.Sprintf("SELECT * FROM "+ranked+"n BETWEEN 2 AND 4", "seconds", "visits"))
	}
	const numbered = "(SELECT customer, agent, page, row_number() OVER (PARTITION BY agent, customer ORDER BY page) AS n FROM visits) r"
	return append(all, "SELECT * FROM "+numbered+" WHERE n = 1", "SELECT page FROM "+numbered+" WHERE n = 1",
		"SELECT seconds FROM visits ORDER BY seconds DESC LIMIT 1",
		"SELECT page, agent FROM visits WHERE seconds = (SELECT max(seconds) FROM visits)",
		"SELECT count(*) FROM visits GROUP BY agent UNION ALL (SELECT page FROM visits ORDER BY page LIMIT 2) UNION ALL SELECT 1")
}

// Goal: a view, and the changes of a push query, add up to the query's SELECT. Method: seeded changes with random partition counts,
// shuffled events, backlogs, crashes and lost disks, against the batch evaluator.
func TestResultEqualsSelect(t *testing.T) {
	for seed := *firstViewSeed; seed < *firstViewSeed+*viewSeeds; seed++ {
		for i, query := range append(shopQueries(), combinedQueries...) {
			t.Run(fmt.Sprintf("seed=%d/%d", seed, i), func(t *testing.T) {
				t.Log(query)
				for _, layout := range layouts {
					t.Log("layout", layout)
					compareWithSelect(t, query, layout, rand.New(rand.NewPCG(seed, uint64(i))))
				}
			})
		}
	}
}

func compareWithSelect(t *testing.T, query string, layout int, random *rand.Rand) {
	s := newShop(t, 1+random.IntN(4), 1+random.IntN(4), 1+random.IntN(4))
	s.layout = layout
	s.sources[0].Hashed, s.sources[1].Hashed = random.IntN(2) == 0, random.IntN(2) == 0
	text, push, dirtyBytes := asView(query), random.IntN(4) == 0, 1000*random.IntN(3)
	if push {
		text = query
	}
	s.run(text, topologytest.Shuffle(random.Uint64()), topologytest.Tune(func(c *task.Config) { c.MaxDirtyBytes = dirtyBytes }))
	s.expect(s.selected(query)...)
	for range 5 {
		switch fault := random.IntN(5); {
		case push:
		case fault == 0:
			s.driver.LoseState()
		case fault == 1:
			s.driver.Stop()
			s.mutate(random, 12)
			s.driver.Restart()
		default:
			s.driver.CrashAfter(1 + random.IntN(150))
		}
		s.mutate(random, 1+random.IntN(16))
		s.expect(s.selected(query)...)
		s.driver.CrashAfter(0)
	}
	if passed := s.driver.Passed(); len(passed) > 0 {
		t.Errorf("records were skipped: %v", passed)
	}
	if s.plan.Table != nil {
		s.expectPulled()
	}
}

// Goal: the comparison finds a lost change. Method: only the batch evaluator gets a row.
func TestResultDiffersAfterLostChange(t *testing.T) {
	const query = "SELECT count(*) FROM orders"
	s := newShop(t, 2).run(asView(query))
	if s.record("orders", shopRow(1, 1, 1, "")); slices.Equal(s.rows(), s.selected(query)) {
		t.Fatal("the results are equal")
	}
}

// Goal: a view on a view follows NULL keys, duplicates and a row without a key. Method: feed it the records of the first.
func TestViewOnView(t *testing.T) {
	for _, inner := range []string{
		"SELECT note, count(*) AS n FROM orders GROUP BY note", "SELECT note, amount AS n FROM orders",
		"SELECT max(note) AS note, count(*) AS n FROM orders", "SELECT agent AS note, page AS n FROM visits",
	} {
		first, second, random := newShop(t, 3).run(asView(inner)), newShop(t, 3), rand.New(rand.NewPCG(1, 1))
		second.sources = append(second.sources, first.plan.Sink)
		second.source("v").Hashed = true
		const outer = "SELECT note, count(*), sum(n) FROM v GROUP BY note"
		second.run("CREATE MATERIALIZED VIEW w AS " + outer)
		for range 5 {
			first.mutate(random, 20)
			first.rows()
			topologytest.SendRaw(second.driver, "v", first.written...)
			first.written, second.db = nil, first.db
			second.expect(second.selected("WITH v AS (" + inner + ") " + outer)...)
		}
	}
}
