//go:build integration

package connect

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

func (p viewsPipeline) growTopic(topic string, partitions int) {
	p.t.Helper()
	grown, err := p.admin.UpdatePartitions(p.t.Context(), partitions, topic)
	succeed(p.t, errors.Join(err, grown.Error()))
}

func (p viewsPipeline) growTable(table string, partitions int) {
	p.t.Helper()
	p.growTopic(p.source["topic.prefix"]+"."+p.space+"."+table, partitions)
}

// Goal: views follow truncations, snapshots and added partitions. Method: after each, compare a join, a view on a view and a SELECT with
// the database. A last view reads the whole history, whose keys have moved twice.
func TestCapturedTruncation(t *testing.T) {
	for name, s := range map[string]system{"postgres": postgres, "mariadb": mariadb} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const totals = "SELECT count(*), sum(total) FROM "
			p, r := newViewsPipeline(t, s, shopTables, "topic.creation.default.partitions=1"), rand.New(rand.NewPCG(1, 1))
			p.run("CREATE MATERIALIZED VIEW revenue AS " + revenueQuery)
			p.run("CREATE MATERIALIZED VIEW copied AS SELECT * FROM orders")
			p.run("CREATE MATERIALIZED VIEW totals AS " + totals + "copied")
			truncate := func() {
				p.from.Exec(t, `BEGIN; INSERT INTO orders (id) VALUES (9001), (9002), (9003); TRUNCATE orders;
					INSERT INTO orders (id) VALUES (9004), (9005), (9006); COMMIT`)
			}
			for i, event := range []func(){
				func() {},
				truncate,
				func() { p.growTable("orders", 3); p.from.Exec(t, "DELETE FROM orders WHERE id % 2 = 0") },
				func() { p.growTopic("copied", 4); p.growTable("customers", 2) },
				func() { truncate(); p.node.Kill(); p.start() },
				func() { p.snapshot(report.Snapshot{Table: "orders"}) },
				func() { p.snapshot(report.Snapshot{Table: "orders", Truncate: true}) },
				func() {
					p.run("FLUSH") // or that snapshot may read the new table, and end the warning
					p.from.Exec(t, "DROP TABLE orders; CREATE TABLE orders (id int PRIMARY KEY, customer int, total decimal(10, 2), placed date)")
					if name == "mariadb" { // its tables have no identity, so the connector only warns
						p.awaitSaying(p.source["name"], "dropped")
						p.snapshot(report.Snapshot{Table: "orders"})
					}
				},
				func() {
					p.connect("stop", p.source["name"])
					p.from.Exec(t, "DELETE FROM orders WHERE id % 3 = 0")
					p.startOver(p.source["name"])
					p.run("FLUSH")
					p.snapshot(report.Snapshot{Table: "orders", Truncate: true})
				},
				func() { p.growTable("orders", 5); p.from.Exec(t, "DELETE FROM orders WHERE id % 2 = 0") },
			} {
				t.Log("event", i)
				event()
				p.changeShop(r, 40*i, 40*i+40)
				p.awaitEqual("SELECT * FROM revenue", revenueQuery)
				p.awaitEqual("SELECT * FROM totals", totals+"orders")
				p.awaitEqual(revenueQuery, revenueQuery)
			}
			for _, from := range []string{"orders", "copied"} {
				p.run(fmt.Sprintf("CREATE MATERIALIZED VIEW late_%s AS %s%[1]s", from, totals))
				p.awaitEqual("SELECT * FROM late_"+from, totals+"orders")
			}
		})
	}
}

// Goal: readers are warned while a truncation has deleted too much or is missing, and each remedy works. Method: two tables in one topic;
// then a connector that starts over, and a trim.
func TestCapturedTruncationWarnings(t *testing.T) {
	p := newViewsPipeline(t, postgres, `CREATE TABLE t1 (id int PRIMARY KEY); CREATE TABLE t2 (id int PRIMARY KEY);
		CREATE TABLE u1 (id int PRIMARY KEY); INSERT INTO t1 VALUES (1); INSERT INTO t2 VALUES (2); INSERT INTO u1 SELECT generate_series(1, 9)`,
		`topic.creation.default.partitions=3 transforms=r transforms.r.type=RegexRouter transforms.r.regex=.*\.(\w)\d `+
			`transforms.r.replacement=$1`)
	r := newStatusReader(p)
	p.run("FLUSH")
	for _, name := range []string{"t", "u"} {
		p.run(fmt.Sprintf("CREATE TABLE %s (id int PRIMARY KEY) WITH (KAFKA_TOPIC = '%[1]s', FORMAT = 'DEBEZIUM')", name))
	}
	p.run("CREATE MATERIALIZED VIEW total AS SELECT sum(id) FROM t")
	repair := func(read, warning string, remedy report.Snapshot, want string) {
		t.Helper()
		p.run("FLUSH")
		r.isTold(read, "WARNING", warning)
		p.snapshot(remedy)
		p.run("FLUSH")
		r.gets(read, want)
	}
	p.run("FLUSH")
	r.gets("SELECT * FROM total", "[3]")
	p.from.Exec(t, "TRUNCATE t1")
	p.run("FLUSH")
	p.node.Kill()
	p.start()
	r = newStatusReader(p)
	repair("SELECT * FROM total", "shares its topic", report.Snapshot{Table: "t2"}, "[2]")

	p.connect("stop", p.source["name"])
	p.from.Exec(t, "DELETE FROM u1 WHERE id = 1")
	p.startOver(p.source["name"])
	repair("SELECT count(*) FROM u", "deleted meanwhile", report.Snapshot{Table: "u1", Truncate: true}, "[8]")

	admin := kadm.NewClient(p.client(t))
	ends, err := admin.ListEndOffsets(t.Context(), "u")
	succeed(t, err)
	_, err = admin.DeleteRecords(t.Context(), ends.Offsets())
	succeed(t, err)
	const replace = "CREATE OR REPLACE MATERIALIZED VIEW late AS SELECT sum(id) AS n FROM u"
	r.isTold("CREATE MATERIALIZED VIEW late AS SELECT count(*) AS n FROM u", "lost its oldest")
	r.isTold(replace, "ERROR", "lost its oldest")
	r.isTold("SELECT count(*) FROM u", "WARNING", "lost its oldest")
	repair("SELECT * FROM late", "public.u1 --truncate`, which builds the view again", report.Snapshot{Table: "u1", Truncate: true}, "[8]")
	r.gets("SELECT count(*) FROM u", "[8]")
	r.gets(replace, "")
	p.awaitEqual("SELECT * FROM late", "SELECT sum(id) FROM u1")
}

// Goal: a trim of records that a truncation covers gives no warning. Method: a new view after TRUNCATE and a trim of the earlier rows.
func TestCapturedTrimBeforeTruncation(t *testing.T) {
	p := newViewsPipeline(t, postgres, threeRows, "topic.creation.default.partitions=1")
	r, topic := newStatusReader(p), p.source["topic.prefix"]+".public.t"
	p.run("FLUSH")
	ends, err := p.admin.ListEndOffsets(t.Context(), topic)
	succeed(t, err)
	p.from.Exec(t, "TRUNCATE t; INSERT INTO t VALUES (4)")
	p.run("FLUSH")
	_, err = p.admin.DeleteRecords(t.Context(), ends.Offsets())
	succeed(t, err)
	r.gets("CREATE MATERIALIZED VIEW v AS SELECT sum(id) FROM t", "")
	r.getsFlushed("SELECT * FROM v", "[4]")
}
