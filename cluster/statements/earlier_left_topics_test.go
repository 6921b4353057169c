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

// Goal: a topic that is only named like one that a query has left is reported as a guess, until it is declared. Method: two such topics,
// of which one is declared from the start.
func TestTopicNamedLikeLeftOne(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.topic("totals-0", 1)
		w.topic("totals-1", 1)
		w.do(sales + "CREATE " + totals + "CREATE STREAM declared (n INT) WITH (KAFKA_TOPIC = 'totals-0'); FLUSH")
		w.do("CREATE OR REPLACE TABLE totals AS SELECT amount, count(*) AS n FROM sales GROUP BY amount; FLUSH")
		warnings := func(topic string) []string { return statements.TopicWarnings(w.ctx, w.m.SQL(), w.who, []string{topic}) }
		w.becomes(func() any { return statements.StoreEarlierHead(w.ctx, w.m.SQL()) }, "<nil>")
		w.becomes(func() any { return len(warnings("totals-1")) }, "1")
		w.has(warnings("totals-1"), "may have been replaced", "declare a stream")
		w.equal(warnings("totals-0"), "[]")
		w.do("CREATE STREAM unrelated (n INT) WITH (KAFKA_TOPIC = 'totals-1')")
		w.equal(warnings("totals-1"), "[]")
	})
}

// Goal: a query that is no view warns after its table's topic was created again, until RESUME. Method: the query has the topic's id from
// its statement, or only from its first run, as one of release 0.3.0.
func TestQueryOfRecreatedTable(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do("CREATE TABLE t (k VARCHAR PRIMARY KEY, n INT) WITH (PARTITIONS = 1); INSERT INTO t VALUES ('a', 1)")
		w.do("CREATE TABLE fresh AS SELECT k, n FROM t; CREATE TABLE earlier AS SELECT k, n FROM t; FLUSH")
		w.ok(statements.ForgetTables(w.ctx, w.m.SQL(), "earlier"))
		w.ok(w.start())
		w.becomes(func() any { return statements.KnowsTables(w.m.SQL(), "earlier") }, "true")
		w.flushed("SELECT n FROM earlier", "[1]")
		w.ok(w.m.Client().DeleteTopic(w.ctx, "t"))
		w.topic("t", 1)
		w.do("INSERT INTO t VALUES ('b', 2), ('c', 4)")
		for _, name := range []string{"fresh", "earlier"} {
			query := "SELECT n FROM " + name + " WHERE k <> 'b' ORDER BY n"
			w.gives(query, "[1 4]")
			w.do("FLUSH")
			w.has(w.rows(query, "[1 4]").header.Notes, "earlier topic", "RESUME")
			w.has(w.do("SHOW QUERIES").Queries, "earlier topic")
			w.do("RESUME " + name)
		}
		w.outlastDegraded()
		for _, name := range []string{"fresh", "earlier"} {
			w.flushed("SELECT n FROM "+name+" WHERE k <> 'b' ORDER BY n", "[1 4]")
		}
	})
}
