//go:build node || integration

package statements_test

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/statements"
)

// Goal: the readers of topics that results have left under release 0.3.0 are warned, and no others. Method: each way to leave a topic, a
// view that only has the name of another topic, and then a head without the list.
func TestTopicsLeftByEarlierRelease(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.topic("taken", 1)
		w.do(sales + "CREATE " + totals + "CREATE MATERIALIZED VIEW taken AS SELECT count(*) FROM sales")
		for _, name := range []string{"twice", "moved", "dropped"} {
			w.do("CREATE MATERIALIZED VIEW " + name + " AS SELECT count(*) FROM sales")
		}
		want := map[string]bool{"taken": false}
		for _, replace := range []string{
			"TABLE totals AS SELECT amount, count(*) AS n FROM sales GROUP BY amount",
			"MATERIALIZED VIEW twice AS SELECT sum(amount) FROM sales", "MATERIALIZED VIEW twice AS SELECT max(amount) FROM sales",
			"MATERIALIZED VIEW moved WITH (KAFKA_TOPIC = 'elsewhere') AS SELECT sum(amount) FROM sales",
			"MATERIALIZED VIEW dropped AS SELECT sum(amount) FROM sales",
		} {
			for _, q := range w.do("FLUSH; SHOW QUERIES").Queries {
				want[q.Topic] = true
			}
			w.do("CREATE OR REPLACE " + replace)
		}
		for _, q := range w.do("FLUSH; DROP MATERIALIZED VIEW dropped; SHOW QUERIES").Queries {
			want[q.Topic] = false
		}
		warned := func() any {
			all := map[string]bool{}
			for topic := range want {
				all[topic] = len(statements.TopicWarnings(w.ctx, w.m.SQL(), w.who, []string{topic})) > 0
			}
			return all
		}
		w.becomes(func() any { return statements.StoreEarlierHead(w.ctx, w.m.SQL()) }, "<nil>")
		w.becomes(warned, fmt.Sprint(want))
		w.has(statements.TopicWarnings(w.ctx, w.m.SQL(), w.who, []string{"moved"}), "read topic elsewhere")

		w.do("CREATE STREAM kept (n INT) WITH (KAFKA_TOPIC = 'dropped'); DROP STREAM kept")
		want["dropped"] = false
		w.ok(w.start())
		w.do("FLUSH; CREATE STREAM another (n INT) WITH (PARTITIONS = 1)")
		w.equal(warned(), fmt.Sprint(want))
	})
}
