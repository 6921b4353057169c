package statements_test

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/cluster"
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
