//go:build node || integration

package cluster

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/cluster/statements"
)

// Goal: FLUSH on any node covers the tasks of all, also through a failover, and every node knows of a failed expression. Method: write
// on one node, and flush and read strictly on another.
func TestSQLFlushOnThreeNodes(t *testing.T) {
	withSQL(t, func(w *sqlTrio) {
		w.do(1, `SET dialect = 'postgres'; CREATE TABLE items (id int PRIMARY KEY, n int) WITH (PARTITIONS = 3);
			CREATE MATERIALIZED VIEW halves AS SELECT id % 2 AS odd, sum(n * n / n)::int AS n FROM items GROUP BY 1;
			CREATE MATERIALIZED VIEW whole AS SELECT sum(n)::int AS n FROM halves`)
		for n := 1; n <= 6; n++ {
			if n == 4 {
				w.stop(1)
			}
			w.do(2+n%2, fmt.Sprintf("INSERT INTO items VALUES (1, %d), (2, %[1]d), (3, %[1]d), (4, %[1]d)", n))
			w.do(3-n%2, "FLUSH")
			var got firstColumn
			read := statements.Request{Text: "SET 'read.on.warning' = 'error'; SELECT n FROM whole"}
			if _, err := w.member(3-n%2).SQL().Query(w.ctx, read, &got); err != nil || got.sum != int64(4*n) {
				w.t.Fatalf("round %d: %d, %v", n, got.sum, err)
			}
		}
		w.do(2, "INSERT INTO items VALUES (5, 0); FLUSH")
		for _, node := range []int{2, 3} {
			if w.do(node, "EXPLAIN halves").Queries[0].Why == "" {
				w.t.Errorf("node %d does not report the division by zero", node)
			}
		}
	})
}
