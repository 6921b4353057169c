//go:build node || integration

package cluster

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/tests/integration"
)

// Goal: three nodes rebuild a view once for each change, and no row of an earlier query stays or returns. Method: replace a plain view
// under a chain while rows change: with all nodes, with one that is cut off while it runs the old query, and with one that restarts.
func TestSQLRebuildOnThreeNodes(t *testing.T) {
	integration.Only(t)
	withSQL(t, func(w *sqlTrio) {
		const filter = "CREATE OR REPLACE VIEW chosen AS SELECT id, n FROM items WHERE id <= %d;"
		set := func(n int) {
			w.do(3, fmt.Sprintf("INSERT INTO items VALUES (1, %d), (2, %[1]d), (3, %[1]d), (4, %[1]d), (5, %[1]d), (6, %[1]d)", n))
		}
		check := func(node, want int) {
			w.t.Helper()
			w.do(node, "FLUSH")
			var got firstColumn
			_, err := w.member(node).SQL().Query(w.ctx, statements.Request{Text: "SELECT total FROM totals"}, &got)
			if err != nil || got.sum != int64(want) {
				w.t.Fatalf("node %d: %d, %v, want %d", node, got.sum, err, want)
			}
		}
		w.do(1, "SET dialect = 'postgres'; CREATE TABLE items (id int PRIMARY KEY, n int) WITH (PARTITIONS = 3);"+fmt.Sprintf(filter, 6)+
			"CREATE MATERIALIZED VIEW kept AS SELECT * FROM chosen; CREATE MATERIALIZED VIEW totals AS SELECT sum(n) AS total FROM kept")
		set(1)
		check(2, 6)
		w.do(2, fmt.Sprintf(filter, 5))
		set(10)
		check(3, 50)

		w.soon("a task on the first node", func() bool {
			r, _ := w.member(1).AppReport("sql-kept-3")
			return len(r.Tasks) > 0 && r.Tasks[0].State == TaskRunning
		})
		set(100)
		w.cut(1, true)
		w.soon("the replacement", func() bool {
			_, err := w.try(2, fmt.Sprintf(filter, 4))
			return err == nil
		})
		check(3, 400)
		w.cut(1, false)
		set(1000)
		check(1, 4000)

		w.do(1, fmt.Sprintf(filter, 3))
		w.stop(2)
		w.start(2)
		check(2, 3000)
		if id := w.do(3, "EXPLAIN kept").Queries[0].ID; id != "VIEW_KEPT_5" {
			w.t.Errorf("after three rebuilds, the query is %s", id)
		}
	})
}
