//go:build node || integration

package statements_test

import (
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/statements"
)

// Goal: a view gets a new layout only after an upgrade, and keeps its own for as long as its state. Method: only layout 1 has a second
// store. A replacement names a default, so that it is no mere repetition.
func TestViewLayouts(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const highest = " AS SELECT id, max(amount) AS m FROM sales GROUP BY id"
		w.do(sales + "INSERT INTO sales VALUES ('a', 5)")
		w.ok(statements.AsDuringUpgrade(w.ctx, w.m.SQL(), "CREATE MATERIALIZED VIEW earlier"+highest))
		w.do("CREATE MATERIALIZED VIEW later" + highest)
		w.do("INSERT INTO sales VALUES ('a', 1); FLUSH")
		for name, stores := range map[string]string{"earlier": "2", "later": "1"} {
			before := w.do("EXPLAIN " + name).Queries[0]
			w.do("CREATE OR REPLACE MATERIALIZED VIEW " + name + " WITH (VALUE_FORMAT = 'JSON')" + highest)
			after := w.do("EXPLAIN " + name).Queries[0]
			w.equal(after.ID, before.ID)
			w.equal(len(after.Stores), stores)
			w.gives("SELECT m FROM "+name+" WHERE id = 'a'", "[5]")
		}
		// The second row has changed no result, and so no ROWTIME.
		w.rows("SELECT amount FROM later l JOIN (SELECT amount, rowtime AS t FROM sales) s ON l.rowtime = t", "[5]")
		w.do("CREATE OR REPLACE MATERIALIZED VIEW earlier AS SELECT id, min(amount) AS m FROM sales GROUP BY id")
		w.gives("SELECT m FROM earlier", "[1]")
		w.equal(len(w.do("EXPLAIN earlier").Queries[0].Stores), "1")
	})
}
