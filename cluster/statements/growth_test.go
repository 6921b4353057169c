//go:build node || integration

package statements_test

import (
	"testing"

	"github.com/millstream-io/millstream/cluster"
)

// Goal: views keep their state when a table, a stream or a view gains partitions, and a view's keys stay where they are. Method: grow
// each, and change rows whose keys have moved.
func TestViewsFollowAddedPartitions(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(`CREATE TABLE prices (id INT PRIMARY KEY, price INT) WITH (PARTITIONS = 1);
			CREATE STREAM sales (item INT KEY, n INT) WITH (PARTITIONS = 2);
			INSERT INTO prices VALUES (1, 1), (2, 1), (3, 1), (4, 1); INSERT INTO sales VALUES (1, 1), (2, 1), (3, 1), (4, 1);
			CREATE MATERIALIZED VIEW sold AS SELECT n FROM sales;
			CREATE MATERIALIZED VIEW income AS SELECT id, sum(price * n) AS amount FROM prices JOIN sales ON id = item GROUP BY id;
			CREATE MATERIALIZED VIEW total AS SELECT count(*), sum(amount) FROM income`)
		w.gives("SELECT * FROM total", "[4,4]")
		for _, topic := range []string{"prices", "sales", "income"} {
			w.ok(w.m.Client().AddPartitions(w.ctx, topic, 5))
		}
		w.do("INSERT INTO prices VALUES (1, 10), (2, 10), (3, 10), (4, 10); INSERT INTO sales VALUES (1, 1), (2, 1), (3, 1), (4, 1)")
		w.gives("SELECT * FROM total", "[4,80]")
		w.gives("SELECT count(*) FROM sold", "[8]")
		later := w.do("CREATE MATERIALIZED VIEW later AS SELECT count(*), sum(amount + price) FROM income JOIN prices USING (id)")
		w.has(later.Notes, "topic prices has gained partitions")
		w.gives("SELECT * FROM later", "[4,120]")
		for _, r := range w.records("income") {
			w.equal(r.Partition, "0")
		}
	})
}
