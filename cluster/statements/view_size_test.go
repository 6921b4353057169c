//go:build node || integration

package statements_test

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/tests/integration"
)

// Goal: rows beyond a topic's default size pass through a view's internal topics. Method: join and update a value of 900 KB, twice in
// each row.
func TestViewWithLargeRows(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(shop + shopRows + `CREATE MATERIALIZED VIEW wide AS
			SELECT o.id, city, upper(city) FROM orders o JOIN customers c ON c.id = o.customer`)
		for _, size := range []int{900_000, 900_001} {
			w.do(fmt.Sprintf("INSERT INTO customers VALUES (2, repeat('x', %d))", size))
			w.gives("SELECT length(upper) FROM wide WHERE id = 3", fmt.Sprintf("[%d]", size))
		}
	})
}

// Goal: a view whose change never ends is paused, and not retried. Method: one row with ten billion intermediate results.
func TestViewLimitsFanOut(t *testing.T) {
	integration.Only(t)
	withMember(t, cluster.Config{}, func(w world) {
		w.do(sales + `INSERT INTO sales VALUES ('a', 100000); CREATE MATERIALIZED VIEW pairs AS
			SELECT a FROM sales, generate_series(1, amount) a, generate_series(1, amount) b WHERE a + b < 0`)
		w.has(w.states("VIEW_PAIRS_1 PAUSED")[0].Why, "20 million rows")
	})
}
