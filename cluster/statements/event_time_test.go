//go:build node || integration

package statements_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: statements over stored records give what SQL says. Method: each script, and then its queries. The clock says 2000-01-01.
func TestAnswersOverStoredRecords(t *testing.T) {
	for name, c := range map[string]struct {
		script string
		gives  map[string]string
	}{
		"windows behind a repartition": {`
			CREATE STREAM visits (visitor VARCHAR KEY, page VARCHAR, seen TIMESTAMP) WITH (PARTITIONS = 3, TIMESTAMP = 'seen');
			INSERT INTO visits VALUES ('a', 'p', '1999-01-01'), ('b', 'p', '1999-01-01'), ('c', 'p', '1999-01-01'), ('d', 'p', '1999-01-01'),
			  ('a', 'p', '1999-01-04'), ('b', 'p', '1999-01-04'), ('c', 'p', '1999-01-04'), ('d', 'p', '1999-01-04');
			CREATE TABLE hourly AS SELECT page, count(*) AS n FROM visits WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY page`,
			map[string]string{"SELECT sum(n) FROM hourly": "[8]", "SELECT n FROM hourly": "[4 4]",
				"SELECT n FROM hourly WHERE page = 'p'": "[4 4]", "SELECT n FROM hourly WHERE WINDOWSTART < 915235200000": "[4]"}},
		"a table that is newer than the stream": {`
			CREATE STREAM sales (shop VARCHAR, sold TIMESTAMP) WITH (PARTITIONS = 1, TIMESTAMP = 'sold');
			CREATE TABLE shops (id VARCHAR PRIMARY KEY, town VARCHAR) WITH (PARTITIONS = 1);
			INSERT INTO sales VALUES ('s1', '1999-05-01T09:00:00'); INSERT INTO shops VALUES ('s1', 'Ulm');
			CREATE STREAM placed AS SELECT town FROM sales JOIN shops ON shop = id`,
			map[string]string{"SELECT town FROM placed": `["Ulm"]`, "SELECT town FROM sales JOIN shops ON shop = id": `["Ulm"]`}},
		"the time in the key": {`
			CREATE STREAM as_sent (at_ms BIGINT KEY, bpm INT) WITH (KAFKA_TOPIC = 'beats', PARTITIONS = 1, KEY_IN_VALUE = false);
			INSERT INTO as_sent VALUES (900000000000, 60); CREATE STREAM beats (at_ms BIGINT KEY, bpm INT) WITH (TIMESTAMP = 'at_ms')`,
			map[string]string{"SELECT ROWTIME, bpm FROM beats": "[900000000000,60]"}},
		"one table joined twice": {`
			CREATE TABLE stops (id VARCHAR PRIMARY KEY, name VARCHAR) WITH (PARTITIONS = 3);
			CREATE STREAM rides (a VARCHAR, b VARCHAR) WITH (PARTITIONS = 3);
			INSERT INTO stops VALUES ('1', 'Park'), ('2', 'Mill'); INSERT INTO rides VALUES ('1', '2');
			CREATE STREAM named AS SELECT x.name AS a, y.name AS b FROM rides r JOIN stops x ON r.a = x.id JOIN stops y ON r.b = y.id`,
			map[string]string{"SELECT a, b FROM named": `["Park","Mill"]`,
				"SELECT x.name, y.name FROM rides JOIN stops x ON a = x.id JOIN stops y ON b = y.id": `["Park","Mill"]`}},
		"a record from the future": {`
			CREATE STREAM readings (name VARCHAR, t TIMESTAMP) WITH (PARTITIONS = 1, TIMESTAMP = 't');
			CREATE STREAM copied AS SELECT * FROM readings;
			CREATE TABLE counted AS SELECT name, count(*) AS n FROM readings WINDOW TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 1 SECOND) GROUP BY name;
			INSERT INTO readings VALUES ('ahead', '2002-01-01'), ('after', '2000-01-01'), ('after', '2000-01-01')`,
			map[string]string{"SELECT name FROM copied WHERE name = 'after'": `["after" "after"]`,
				"SELECT n FROM counted WHERE name = 'after'": "[2]"}},
		"the last final window": {`
			CREATE STREAM s (k VARCHAR) WITH (PARTITIONS = 3); INSERT INTO s VALUES ('a'); SET 'idle.after' = '2 seconds';
			CREATE TABLE t AS SELECT k, count(*) AS n FROM s WINDOW TUMBLING (SIZE 2 SECONDS, GRACE PERIOD 1 SECOND) GROUP BY k EMIT FINAL`,
			map[string]string{"SELECT n FROM t": "[1]"}},
	} {
		t.Run(name, func(t *testing.T) {
			withMember(t, cluster.Config{}, func(w world) {
				w.do(c.script)
				for query, want := range c.gives {
					w.gives(query, want)
				}
			})
		})
	}
}

// Goal: LATEST_BY_OFFSET and EARLIEST_BY_OFFSET go by offset within a partition, and by time between partitions. Method: each group
// has rows with ascending times in all partitions; one more group has descending times in one partition.
func TestByOffsetBehindARepartition(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do("CREATE STREAM s (g INT, n INT) WITH (PARTITIONS = 6)")
		write := func(key string, g, n int, ms int64) {
			w.produce(client.Record{Topic: "s", Key: []byte(key), Value: fmt.Appendf(nil, `{"g":%d,"n":%d}`, g, n), TimestampMs: ms})
		}
		for n := range 10 {
			for g := range 20 {
				write(fmt.Sprint(g, "/", n), g, n, int64(1000+n))
			}
			write("one", 20, n, int64(1000-n))
		}
		w.do("CREATE TABLE t AS SELECT g, EARLIEST_BY_OFFSET(n) AS a, LATEST_BY_OFFSET(n) AS z, count(*) AS c FROM s GROUP BY g")
		w.gives("SELECT count(*) FROM t WHERE a = 0 AND z = 9 AND c = 10", "[21]")
	})
}

// Goal: the key {"id":1} is 1, and a declaration that cannot read its topic says which would. Method: a table as change capture writes it.
func TestKeysOfChangeCapture(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.topic("customers", 3)
		for _, id := range []int{1, 12} { // the first key has eight bytes, as a BIGINT has in the format KAFKA
			w.produce(client.Record{Topic: "customers", Key: fmt.Appendf(nil, `{"id":%d}`, id), Value: []byte(`{"name":"Ann"}`)})
		}
		w.has(w.do("CREATE TABLE customers (id BIGINT PRIMARY KEY, name VARCHAR)").Notes, "JSON objects with the field id")
		w.gives("SELECT id FROM customers", "[1 12]")
		w.do("CREATE TABLE as_json (id BIGINT PRIMARY KEY, name VARCHAR) WITH (KAFKA_TOPIC = 'customers', KEY_FORMAT = 'JSON')")
		w.gives("SELECT id FROM as_json", "[1 12]")

		notes := w.do("CREATE TABLE wrong (id BIGINT PRIMARY KEY, name INT) WITH (KAFKA_TOPIC = 'customers')").Notes
		_, better, found := strings.Cut(strings.Join(notes, "\n"), "CREATE ")
		if !found {
			w.t.Fatalf("no declaration in %q", notes)
		}
		w.do("DROP TABLE wrong; CREATE " + better)
		w.gives("SELECT id, name FROM wrong", `[1,"Ann" 12,"Ann"]`)
	})
}

// Goal: a row above the byte budget is a dead letter, and the query goes on, degraded for an hour. Method: 400 texts of 4 MB.
func TestWideRowDegradesItsQuery(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		var items []string
		for i := range 400 {
			items = append(items, fmt.Sprintf("LPAD(s, n + %d, 'x')", i))
		}
		w.do("CREATE STREAM t (s VARCHAR, n INT) WITH (PARTITIONS = 1); INSERT INTO t VALUES ('a', 4000000), ('b', 1);" +
			"CREATE STREAM wide AS SELECT s, " + strings.Join(items, ", ") + " FROM t")
		w.gives("SELECT s FROM wide", `["b"]`)
		q := w.states("CSAS_WIDE_1 RUNNING")[0]
		w.equal(len(w.records(q.DeadLetters)), "1")
		w.has(q.Degraded, "1 record", "dead-letter", "t/0@0", "select fewer or shorter texts")
		<-time.After(50 * time.Minute)
		w.equal(w.states("CSAS_WIDE_1 RUNNING")[0].Degraded.Records, "1")
	})
}

// Goal: a row whose WHERE exceeds the byte budget is a dead letter, and is not filtered out in silence. Method: ten texts of 4 MB.
func TestWideConditionIsADeadLetter(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		var conditions []string
		for i := range 10 {
			conditions = append(conditions, fmt.Sprintf("LPAD(s, n + %d, 'x') <> ''", i))
		}
		w.do("CREATE STREAM t (s VARCHAR, n INT) WITH (PARTITIONS = 1); INSERT INTO t VALUES ('a', 4000000), ('b', 1);" +
			"CREATE STREAM kept AS SELECT s FROM t WHERE " + strings.Join(conditions, " AND "))
		w.gives("SELECT s FROM kept", `["b"]`)
		q := w.states("CSAS_KEPT_1 RUNNING")[0]
		w.equal(fmt.Sprint(len(w.records(q.DeadLetters)), q.Degraded.Records), "1 1")
	})
}

// Goal: EXPLAIN tells the watermarks, what holds them, and what a join has missed. Method: a left join before a window.
func TestExplainTellsWatermarks(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(`CREATE STREAM s (k VARCHAR KEY, g VARCHAR) WITH (PARTITIONS = 2);
			CREATE TABLE names (k VARCHAR PRIMARY KEY, name VARCHAR) WITH (PARTITIONS = 2);
			INSERT INTO s (k, g, ROWTIME) VALUES ('a', 'x', 5000); SET 'idle.inputs.after' = '1 minute';
			CREATE TABLE t AS SELECT g, count(*) AS n FROM s LEFT JOIN names ON s.k = names.k WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY g`)
		w.gives("SELECT n FROM t", "[1]")
		<-time.After(5 * time.Second)
		x := w.do("EXPLAIN CTAS_T_1").Queries[0]
		w.equal(fmt.Sprint(x.Unmatched, x.Degraded.Records), "1 0")
		w.has(x.Watermarks, " 0 s/1 (oldest input)}")
		<-time.After(2 * time.Minute)
		w.has(w.do("EXPLAIN CTAS_T_1").Queries[0].Watermarks, " 5000 }")
	})
}

// Goal: results are written in transactions unless a property says otherwise, and a dropped query leaves nothing. Method: the offsets of
// two results; then the groups and topics.
func TestGuaranteeAndDrop(t *testing.T) {
	withMember(t, cluster.Config{OnlyKnownTopics: true}, func(w world) {
		w.do(`CREATE STREAM s (n INT) WITH (PARTITIONS = 1); INSERT INTO s VALUES (1); CREATE STREAM exact AS SELECT * FROM s;
			SET 'processing.guarantee' = 'at_least_once'; CREATE STREAM plain AS SELECT * FROM s`)
		w.becomes(func() any { return w.do("DESCRIBE exact EXTENDED").Sources[0].Records }, "2") // the record and a commit marker
		w.becomes(func() any { return w.do("DESCRIBE plain EXTENDED").Sources[0].Records }, "1")
		w.refused("SET 'processing.guarantee' = 'twice'", fault.InvalidRequest, "'at_least_once'")
		w.refused("SET 'idle.after' = '1 millisecond'", fault.InvalidRequest, "from 1s on")
		w.equal(len(w.topics("sql-")), "2")
		w.do("DROP STREAM exact; DROP STREAM plain")
		w.becomes(func() any { return w.topics("sql-") }, "[]")
		w.becomes(func() any { groups, err := w.m.Client().Groups(w.ctx); w.ok(err); return groups }, "[]")
	})
}
