//go:build node || integration

package statements_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/schemaformat"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema/languages"
)

func (w world) commitOn(group, topic string) {
	w.t.Helper()
	at := client.GroupOffset{TopicPartition: client.TopicPartition{Topic: topic}, LeaderEpoch: record.NoEpoch}
	w.ok(w.m.Client().SetGroupOffsets(w.ctx, group, at))
}

func (w world) leftTopics() any { return statements.LeftTopics(w.ctx, w.m.SQL()) }

// Goal: the readers of a left topic are named until it is deleted, and only to those who may see them. Method: replace a view without
// and with readers, terminate it, restart, and drop it.
func TestLeftTopicReaders(t *testing.T) {
	withMember(t, withLogins, func(w world) {
		w.do(shop + shopRows + replaceBig + "id FROM orders")
		notes := fmt.Sprint(w.do(replaceBig + "id, amount FROM orders").Notes)
		w.has(notes, "consumers of topic big get nothing more")
		w.equal(strings.Contains(notes, "warning"), "false")
		w.equal(w.states("VIEW_BIG_2 RUNNING")[0].Why, "")
		w.equal(w.leftTopics(), "[]")

		const readers, left = "(queue mail, group billing)", "topic big-2 is no longer written"
		w.commitOn("billing", "big-2")
		w.ok(w.m.Client().Queue("big-2", "mail").Create(w.ctx, client.QueueConfig{}))
		w.has(w.do(replaceBig+"id, customer FROM orders").Notes, "warning: "+left, readers+" to topic big-3")
		w.has(w.states("VIEW_BIG_3 RUNNING")[0].Why, left, readers)
		w.flushed("SELECT count(*) FROM big", "[3]")
		for _, text := range []string{"TERMINATE big", "DROP MATERIALIZED VIEW big"} {
			w.has(w.do(text).Notes, left, readers)
			w.ok(w.start())
			w.has(w.do("SHOW QUERIES").Notes, left, readers)
			w.has(w.leftTopics(), left, readers)
			w.has(statements.TopicWarnings(w.ctx, w.m.SQL(), w.who, []string{"big-2"}), "was replaced")
		}
		ann := w.as("ann")
		w.equal(ann.do("SHOW QUERIES").Notes, "[]")
		ann.allow("big", access.Read)
		w.has(ann.do("SHOW QUERIES").Notes, "(2 not shown)")

		w.ok(w.m.Client().DeleteTopic(w.ctx, "big-2"))
		w.topic("big-2", 1)
		w.equal(w.leftTopics(), "[]")
		w.do("CREATE STREAM kept (id INT) WITH (KAFKA_TOPIC = 'big', VALUE_FORMAT = 'JSON')")
		w.flushed("SELECT count(*) FROM kept", "[3]")
	})
}

// Goal: a statement also names the readers of the views that it moves indirectly. Method: a new key upstream.
func TestLeftTopicDownstream(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(diamond)
		w.commitOn("billing", "copied")
		w.has(w.do(replaceBig+"customer, sum(amount) AS amount, min(id) AS id FROM orders GROUP BY customer").Notes,
			"warning: topic copied", "group billing")
	})
}

// Goal: a changed headless file leaves no reader unnoticed. Method: start again with another filter.
func TestLeftTopicOfFile(t *testing.T) {
	const file = sales + "CREATE MATERIALIZED VIEW v AS SELECT count(*) FROM sales"
	withMember(t, cluster.Config{SQL: &statements.Config{Headless: file}}, func(w world) {
		w.commitOn("billing", "v")
		w.config.SQL = &statements.Config{Headless: file + " WHERE amount > 1"}
		w.ok(w.start())
		w.has(w.leftTopics(), "topic v is no longer written", "group billing")
	})
}

// Goal: rebuilds do not pile up dead letters, and a statement names those that it keeps. Method: an unreadable record under both.
func TestRebuildDeadLetters(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const plain, view = "CREATE OR REPLACE VIEW v AS SELECT amount FROM sales", "CREATE OR REPLACE MATERIALIZED VIEW n AS SELECT "
		w.do(sales + plain + ";" + view + "sum(amount) FROM v")
		w.topic("sales", 2, "{")
		w.do("FLUSH;" + plain + " WHERE amount > 1; FLUSH")
		w.equal(slices.DeleteFunc(w.topics("sql-"), func(name string) bool { return !strings.HasSuffix(name, "letter") }),
			"[sql-n-2-dead-letter]")
		w.has(w.do(view+"max(amount) FROM v").Notes, "topic sql-n-2-dead-letter keeps")
		w.becomes(func() any { return w.topics("sql-n-2") }, "[sql-n-2-dead-letter]")
	})
}

// Goal: readers learn why a sweep fails, until it succeeds. Method: for a while the topic rejects the batch of tombstones.
func TestFailingSweep(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const plain, limit = "CREATE OR REPLACE VIEW v AS SELECT * FROM t", "max.message.bytes"
		w.do(postgres + "CREATE TABLE t (id text PRIMARY KEY, n int); INSERT INTO t VALUES (repeat('x', 5000), 1);" + plain +
			"; CREATE MATERIALIZED VIEW m AS SELECT * FROM v; FLUSH")
		w.ok(w.m.Client().AlterConfigs(w.ctx, client.ConfigChange{Topic: "m", Set: map[string]string{limit: "1024"}}))
		w.do(plain + " WHERE n > 1")
		w.has(w.states("VIEW_M_2 ERROR")[0].Why, "take over topic m", "1024")
		w.rejects("FLUSH", "55000", "1024")
		a, err := w.ask("SELECT n FROM m")
		w.ok(err)
		w.has(a.header.Notes, "1024")
		w.ok(w.m.Client().AlterConfigs(w.ctx, client.ConfigChange{Topic: "m", Delete: []string{limit}}))
		w.states("VIEW_M_2 RUNNING")
		w.flushed("SELECT n FROM m", "[]")
	})
}

// Goal: a view in Avro keeps its topic for the same schema, and otherwise moves. Method: a filter, then a column, under a reader.
func TestRebuildInAvro(t *testing.T) {
	withMember(t, cluster.Config{Schemas: languages.All(), SQL: &statements.Config{Formats: schemaformat.All}}, func(w world) {
		const view = "CREATE OR REPLACE MATERIALIZED VIEW big WITH (KEY_FORMAT = 'AVRO', VALUE_FORMAT = 'AVRO') AS SELECT id, amount"
		w.do(shop + shopRows + view + " FROM orders; CREATE MATERIALIZED VIEW total AS SELECT sum(amount) FROM big")
		w.has(w.do(view+" FROM orders WHERE amount > 5").Message, "again in topic big")
		w.flushed("SELECT * FROM total", "[17]")
		w.has(w.do(view+", customer FROM orders").Message, "into topic big-")
		w.flushed("SELECT * FROM total", "[22]")
	})
}

// Goal: a view that no rebuild brings up to date stops, and is not rebuilt for ever. Method: an input that differs from itself.
func TestRebuildLoop(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(shop + replaceBig + "id, amount FROM orders; CREATE MATERIALIZED VIEW total AS SELECT sum(amount) FROM big")
		w.ok(statements.RepeatColumn(w.ctx, w.m.SQL(), "big"))
		w.has(w.states("VIEW_BIG_1 RUNNING", "VIEW_TOTAL_2 ERROR")[1].Why, "would be outdated too")
	})
}

// Goal: a query does not start before the truncation that its key needs, and searches all records only for that. Method: a table with the
// old key and one with the new, over a topic that gets a truncation and then many records.
func TestStartAtTruncation(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const with = " WITH (KAFKA_TOPIC = 't', FORMAT = 'DEBEZIUM');"
		start := func(table string, truncatedMs int64, flushed bool) string {
			return fmt.Sprint(statements.StartOf(w.ctx, w.m.SQL(), table, truncatedMs, flushed))
		}
		w.topic("t", 1)
		w.do("CREATE TABLE narrow (id INT PRIMARY KEY, a INT)" + with + "CREATE TABLE wide (id INT PRIMARY KEY, a INT PRIMARY KEY)" + with)
		w.has(start("wide", 0, false), "when the connector has caught up")
		w.equal(start("wide", 0, true), "[] <nil>")
		w.event("t", `"id":1`, `"a":1`, "")
		w.equal(start("narrow", 0, false), "[] <nil>")
		w.has(start("wide", 0, false), "when the connector has caught up")

		now := time.Now()
		w.topic("t", 1, `{"op":"t","source":{}}`)
		w.event("t", `"id":1,"a":1`, `"b":1`, "")
		w.equal(start("wide", 0, false), "[1] <nil>")
		later := slices.Repeat([]client.Record{client.Record{Key: []byte("{}")}.Timed(now.Add(time.Minute).UnixMilli())}, 10_000)
		for i := range record.Offset(14) {
			w.ok(w.m.Client().ProduceAt(w.ctx, client.Position{Topic: "t", Offset: 3 + i*10_000}, later...))
		}
		w.equal(start("narrow", 0, true), "[] <nil>")
		w.equal(start("wide", now.UnixMilli(), false), "[1] <nil>")
		w.equal(start("wide", 0, true), "[1] <nil>")
	})
}
