//go:build node || integration

package statements_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const (
	postgres = "SET dialect = 'postgres';"
	shop     = postgres + `CREATE TABLE customers (id int PRIMARY KEY, city text) WITH (PARTITIONS = 2);
		CREATE TABLE orders (id int PRIMARY KEY, customer int, amount bigint);`
	shopRows = "INSERT INTO customers VALUES (1, 'Oslo'), (2, NULL); INSERT INTO orders VALUES (1, 1, 10), (2, 1, 5), (3, 2, 7);"
	byCity   = "MATERIALIZED VIEW by_city AS SELECT city, sum(amount) FROM orders o JOIN customers c ON c.id = o.customer GROUP BY city;"
)

// rows checks the rows of a query at once, in their order.
func (w world) rows(text, want string) *answer {
	w.t.Helper()
	a, err := w.ask(text)
	w.ok(err)
	w.equal(a.rows, want)
	return a
}

func (w world) hasState(err error, want string) {
	w.t.Helper()
	if all := syntax.Errors(err); len(all) == 0 || all[0].Code != want {
		w.t.Fatalf("got %v (%+v), want SQLSTATE %s", err, all, want)
	}
}

func (w world) rejects(text, state string, parts ...string) {
	w.t.Helper()
	_, err := w.try(text)
	w.hasState(err, state)
	w.has(err, parts...)
}

// Goal: a view has its rows when CREATE returns, follows updates and deletes over a restart, and reads the same from its store and
// its topic; a SELECT says when it may be stale. Method: a grouped join with a NULL group, and a view with equal rows on top of it.
func TestMaterializedView(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.equal(w.do(shop+shopRows+"SET 'auto.offset.reset' = 'latest'; CREATE "+byCity).Notes, "[]")
		w.equal(w.rows("SELECT * FROM by_city ORDER BY city", `["Oslo",15 null,7]`).header.Notes, "[]")
		w.do("CREATE MATERIALIZED VIEW signs AS SELECT sum > 0 AS positive FROM by_city")
		w.rows("SELECT * FROM signs", "[true true]")
		w.equal(len(w.do("DESCRIBE signs").Sources[0].Columns), "1")
		explained := w.do("EXPLAIN by_city").Queries[0]
		w.has(explained.Relational, "Join", "Aggregate")
		w.has(explained.Stores, "join")

		w.ok(w.start())
		w.do("INSERT INTO orders VALUES (1, 2, 11)")
		w.gives("SELECT sum FROM by_city WHERE city = 'Oslo'", "[5]")
		w.produce(client.Record{Topic: "orders", Key: []byte{0, 0, 0, 2}})
		w.gives("SELECT * FROM by_city", "[null,18]")
		w.gives("SELECT * FROM signs", "[true]")
		w.rejects("INSERT INTO by_city VALUES ('x', 1)", "42809")
		w.rejects("CREATE STREAM s WITH (KAFKA_TOPIC = 'by_city') AS SELECT * FROM orders", "42809")

		w.do("PAUSE by_city")
		w.has(w.rows("SELECT * FROM by_city", "[null,18]").header.Notes, "is paused")
		w.has(w.rows("SELECT * FROM signs", "[true]").header.Notes, "depends on materialized view by_city")
		w.do("TERMINATE signs")
		w.has(w.rows("SELECT * FROM signs", "[true]").header.Notes, "terminated")
	})
}

// Goal: unreadable records and failed expressions show in a view's status and in a SELECT; EXPLAIN names unbounded state. Method: a
// division by zero and a record that is no JSON; an aggregate of a stream with and without STATE_TTL.
func TestViewStatus(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const ratios = " AS SELECT id, 6 / sum(amount) AS r FROM sales GROUP BY id"
		w.do(sales + "INSERT INTO sales VALUES ('a', 0); CREATE MATERIALIZED VIEW ratios" + ratios)
		w.has(w.rows("SELECT * FROM ratios", `["a",null]`).header.Notes, "expression that failed")
		explained := w.do("EXPLAIN ratios").Queries[0]
		w.has(explained.Failures, "division by zero")
		w.has(w.states("VIEW_RATIOS_1 RUNNING")[0].Why, "division by zero")
		w.has(explained.Unbounded, "unbounded")
		w.has(w.do("EXPLAIN CREATE MATERIALIZED VIEW v WITH (STATE_TTL = '1 day')" + ratios).Queries[0].Stores, "STATE_TTL")
		w.topic("sales", 2, "no JSON")
		w.becomes(func() any {
			return strings.Contains(fmt.Sprint(w.rows("SELECT id FROM ratios", `["a"]`).header.Notes), "degraded")
		}, "true")
		w.do("FLUSH")
		w.outlastDegraded()
		w.do("FLUSH")
		w.has(w.rows("SELECT id FROM ratios", `["a"]`).header.Notes, "has skipped records")
	})
}

// Goal: a view never shows rows of a predecessor or of a topic with its name, and is not rebuilt from a part of its input unasked.
// Method: the same name with other filters: beside an existing topic, after DROP, by OR REPLACE, and after records or a topic
// were deleted.
func TestViewHasNoStaleRows(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const view = "CREATE OR REPLACE MATERIALIZED VIEW big AS SELECT id FROM orders WHERE amount > "
		w.topic("big", 1, `{"id":9}`)
		w.do(shop + shopRows)
		w.refused("CREATE MATERIALIZED VIEW v WITH (KAFKA_TOPIC = 'big') AS SELECT id FROM orders", fault.TopicAlreadyExists)
		w.has(w.do(view+"0").Notes, "big-1")
		w.has(w.do(view+"0").Message, "goes on with its state")
		w.do("DROP MATERIALIZED VIEW big;" + view + "6")
		w.equal(w.topics("big"), "[big big-2]")
		w.rows("SELECT * FROM big ORDER BY id", "[1 3]")
		w.do(view + "8")
		w.rows("SELECT * FROM big", "[1]")

		const count = "CREATE OR REPLACE MATERIALIZED VIEW `n n` AS SELECT count(*) FROM raw WHERE n > "
		w.topic("raw", 1, `{"n":1}`, `{"n":2}`)
		w.do(count + "0")
		_, err := w.m.Client().DeleteRecords(w.ctx, "raw", 0, 1)
		w.ok(err)
		w.refused(count+"-1", fault.PolicyViolation, "lost its oldest records", "replace.partial")
		w.do("SET 'replace.partial' = 'true';" + count + "-1")
		w.rows("SELECT * FROM `n n`", "[1]")
		const table = "CREATE OR REPLACE TABLE most AS SELECT "
		w.has(w.do(table+"min(n) FROM raw;"+table+"max(n) FROM raw").Notes, "lost its oldest records")

		w.ok(w.m.Client().DeleteTopic(w.ctx, "orders"))
		w.topic("orders", 1)
		w.has(w.rows("SELECT * FROM big", "[1]").header.Notes, "was deleted")
		w.equal(w.do("EXPLAIN big").Queries[0].State, "ERROR")
		w.do(view + "8")
		w.equal(w.rows("SELECT * FROM big", "[]").header.Notes, "[]")
	})
}

// Goal: nothing is dropped or changed under a view that depends on it, except by CASCADE. Method: a table, two plain views and a
// materialized one, each on the one before.
func TestViewDependencies(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(shop + shopRows + "CREATE VIEW a (n) AS SELECT id FROM orders; CREATE VIEW b AS SELECT * FROM a WHERE n > 1")
		w.rows("SELECT n FROM b ORDER BY n DESC", "[3 2]")
		w.rejects("DROP TABLE orders", "2BP01", "view a")
		w.rejects("DROP TABLE a", "42809", "DROP VIEW")
		w.rejects("INSERT INTO a VALUES (1)", "42809")
		w.rejects("CREATE VIEW orders AS SELECT 1", "42P07")
		w.rejects("CREATE VIEW p AS SELECT $1::int", "42P02")
		w.rejects("CREATE OR REPLACE VIEW a AS SELECT n FROM b", "42P16", "itself")
		w.rejects("CREATE OR REPLACE VIEW a AS SELECT id AS n, amount FROM orders", "2BP01", "view b")
		w.do(postgres + "CREATE OR REPLACE VIEW a AS SELECT id AS n FROM customers; DROP TABLE orders")
		w.do("CREATE MATERIALIZED VIEW m AS SELECT n FROM b")
		w.rows("SELECT * FROM m", "[2]")
		w.rejects("CREATE OR REPLACE VIEW a AS SELECT 1 AS n", "2BP01", "VIEW_M_1")
		w.equal([]int{len(w.do("SHOW VIEWS").Sources), len(w.do("SHOW MATERIALIZED VIEWS").Sources)}, "[3 1]")
		w.has(w.do(postgres+"DROP TABLE customers CASCADE").Notes, "view a", "view b", "materialized view m")
		w.equal(w.do("SHOW VIEWS").Sources, "[]")
		w.becomes(func() any { return w.topics("") }, "[]")
	})
}

// Goal: a view, a subquery, the catalog and a prepared plan give no access that the user lacks. Method: permissions are granted one by
// one, then revoked.
func TestViewPermissions(t *testing.T) {
	withMember(t, withLogins, func(w world) {
		const list = postgres + "SELECT table_name FROM information_schema.tables WHERE table_schema = 'public' ORDER BY 1"
		w.do(shop + shopRows + "CREATE VIEW cities AS SELECT city FROM customers WHERE id = 1")
		ann := w.as("ann")
		ann.rows(list, "[]")
		ann.allow("cities", access.Describe)
		ann.allow("orders", access.Read)
		ann.rows(list, `["cities" "orders"]`)
		for _, text := range []string{"SELECT * FROM cities", "SELECT (SELECT max(city) FROM customers) FROM orders"} {
			_, err := ann.ask(text)
			w.hasState(err, "42501")
		}
		ann.rejects("DROP VIEW cities", "42501")
		ann.rejects("CREATE VIEW mine AS SELECT 1", "42501")
		w.equal(ann.do("DESCRIBE cities").Sources[0].Statement, "")
		ann.allow("customers", access.Read)
		p := ann.prepare("SELECT * FROM cities")
		w.equal(ann.run(p), `["Oslo"]`)
		ann.forbidAll()
		ann.allow("c", access.Describe)
		w.has(ann.run(p), "ann", "customers")
	})
}

// Goal: an unchanged view of a server's file keeps its query, and one whose plain view has changed starts anew. Method: three starts.
func TestHeadlessViews(t *testing.T) {
	file := func(least int) string {
		return shop +
			fmt.Sprintf("CREATE VIEW v AS SELECT id FROM orders WHERE amount > %d; CREATE MATERIALIZED VIEW m AS SELECT * FROM v", least)
	}
	withMember(t, cluster.Config{SQL: &statements.Config{Headless: file(0)}}, func(w world) {
		w.do(shopRows)
		w.gives("SELECT * FROM m", "[1 2 3]")
		w.ok(w.startWith(file(0)))
		w.states("VIEW_M_1 RUNNING")
		w.ok(w.startWith(file(8)))
		w.states("VIEW_M_2 RUNNING")
		w.rows("SELECT * FROM m", "[1]")
	})
}
