//go:build node || integration

package statements_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/access"
)

const (
	replaceBig = "CREATE OR REPLACE MATERIALIZED VIEW big AS SELECT "
	diamond    = shop + shopRows + replaceBig + `id, amount FROM orders;
		CREATE MATERIALIZED VIEW copied AS SELECT * FROM big;
		CREATE MATERIALIZED VIEW amounts WITH (PARTITIONS = 2) AS SELECT amount FROM big;
		CREATE MATERIALIZED VIEW top AS SELECT count(*), sum(amount) FROM copied JOIN amounts USING (amount);`
)

// flushed checks that a query has these rows, and no warning, after FLUSH.
func (w world) flushed(text, want string) {
	w.t.Helper()
	w.do("FLUSH")
	w.equal(w.rows(text, want).header.Notes, "[]")
}

// Goal: all readers of a replaced view follow it. Method: a diamond and a ksql query; a filter and a new column keep the topic, and
// another key does not.
func TestReplaceViewWithReaders(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(diamond)
		w.do("CREATE TABLE mirror AS SELECT id, amount FROM big")
		w.has(w.do(replaceBig+"id, amount, customer FROM orders WHERE amount > 5").Message, "again in topic big")
		w.flushed("SELECT * FROM top", "[2,17]")
		w.flushed("SELECT id FROM mirror ORDER BY id", "[1 3]")
		var deleted []string
		for _, r := range w.records("big") {
			if r.Value == nil {
				deleted = append(deleted, string(r.Key))
			}
		}
		w.equal(deleted, `[{"id":2}]`)

		const rekeyed = replaceBig + "customer, sum(amount) AS amount, min(id) AS id FROM orders GROUP BY customer"
		w.rejects(rekeyed, "2BP01", "CTAS_MIRROR")
		w.do("DROP TABLE mirror")
		w.rejects(replaceBig+"amount FROM orders", "2BP01", "VIEW_COPIED", "column id")
		w.has(w.do(rekeyed).Notes, "view copied will be built again", "view top will be built again")
		w.do("INSERT INTO orders VALUES (4, 2, 1)")
		w.flushed("SELECT * FROM top", "[2,23]")
		w.flushed("SELECT * FROM copied ORDER BY id", "[1,15 3,8]")
		w.equal(w.topics("amounts"), "[amounts]")
		w.has(statements.TopicWarnings(w.ctx, w.m.SQL(), w.who, []string{"big"}), "was replaced", "read topic big-")
		w.has(w.do("EXPLAIN copied").Queries[0].Why, "topic copied is no longer written")
	})
}

// Goal: a rebuild survives a restart at any step, and a reader gets the old result, the new one, or a warning. Method: the node restarts
// whenever a query's state has changed.
func TestRebuildAcrossRestarts(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(diamond + replaceBig + "customer, sum(amount) + 1 AS amount, min(id) AS id FROM orders GROUP BY customer")
		seen := map[string]bool{}
		for done := false; !done; <-time.After(20 * time.Millisecond) {
			a, err := w.ask("SELECT * FROM top")
			w.ok(err)
			got := fmt.Sprint(a.rows, a.header.Notes)
			if done = got == "[2,24] []"; !done && got != "[3,22] []" && !strings.Contains(got, "warning: ") {
				t.Fatal(got)
			}
			state := fmt.Sprint(len(w.records("amounts")))
			for _, q := range w.do("SHOW QUERIES").Queries {
				state += q.ID + q.State
			}
			if !seen[state] {
				seen[state] = true
				w.ok(w.start())
			}
		}
		w.flushed("SELECT * FROM amounts ORDER BY 1", "[8 16]")
	})
}

// Goal: a view is rebuilt with its owner's permissions, and not from a part of its input. Method: replace a plain view under it, and
// take away first a permission, then the oldest records.
func TestRebuildLimits(t *testing.T) {
	withMember(t, withLogins, func(w world) {
		const plain, count = "CREATE OR REPLACE VIEW v AS SELECT id FROM ", "CREATE OR REPLACE MATERIALIZED VIEW n AS SELECT count(*) FROM v"
		w.do(shop + shopRows + plain + "orders")
		w.topic("raw", 1, `{"id":1}`, `{"id":2}`)
		ann := w.as("ann")
		for _, prefix := range []string{"v", "n", "sql-n-", "orders", "raw"} {
			ann.allow(prefix, access.Read, access.Write, access.Create)
		}
		ann.do(count)
		w.rejects(plain+"customers", "2BP01", "VIEW_N_1", "ann")
		ann.allow("customers", access.Read)
		w.do(plain + "customers")
		w.flushed("SELECT * FROM n", "[2]")
		w.equal(w.states("VIEW_N_2 RUNNING")[0].Owner, "ann")

		_, err := w.m.Client().DeleteRecords(w.ctx, "raw", 0, 1)
		w.ok(err)
		w.rejects(plain+"raw", "2BP01", "lost its oldest records")
		w.do("SET 'replace.partial' = 'true';" + plain + "raw")
		w.rejects("FLUSH", "55000", "view n", "replace.partial")
		w.has(w.rows("SELECT * FROM n", "[2]").header.Notes, "cannot follow")
		w.states("VIEW_N_2 ERROR")
		ann.do("SET 'replace.partial' = 'true';" + count)
		w.flushed("SELECT * FROM n", "[1]")
	})
}

// Goal: a view that is defined again keeps its query unless its meaning has changed. Method: its table gains a column, which only *
// selects.
func TestRepeatedViewKeepsState(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const views = "CREATE OR REPLACE MATERIALIZED VIEW a AS SELECT id FROM t; CREATE OR REPLACE MATERIALIZED VIEW b AS SELECT * FROM t"
		w.do(postgres + "CREATE TABLE t (id int PRIMARY KEY, x int);" + views)
		w.do(postgres + "CREATE OR REPLACE TABLE t (id int PRIMARY KEY, x int, y int);" + views)
		w.states("VIEW_A_1 RUNNING", "VIEW_B_3 RUNNING")
	})
}

// Goal: a qualified name means only the table of that schema, and an ambiguous one is reported. Method: topics of an external Debezium
// appear one by one, after the bare name was used.
func TestSchemasOfCapturedTables(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		table := func(topic, id string) {
			w.topic(topic, 1)
			w.produce(client.Record{Topic: topic, Key: []byte(`{"id":` + id + "}"), Value: []byte(`{"op":"r","after":{"id":` + id + "}}")})
		}
		table("db.eu.sales", "1")
		w.rows("SELECT * FROM sales", "[1]")
		_, err := w.ask("SELECT * FROM public.sales")
		w.hasState(err, "42P01")
		table("db.public.sales", "2")
		w.do("CREATE MATERIALIZED VIEW pairs AS SELECT eu.sales.id AS a, public.sales.id AS b FROM eu.sales, public.sales")
		w.flushed("SELECT * FROM pairs", "[1,2]")
		w.flushed(postgres+"SELECT (SELECT public.sales.id FROM eu.sales) FROM public.sales", "[2]")
		w.flushed(postgres+"SELECT eu.sales.* FROM eu.sales, public.sales", "[1]")
		w.has(w.rows("SELECT * FROM sales", "[1]").header.Notes, "ambiguous", "public.sales")
		_, err = w.ask(postgres + "SELECT sales.id FROM eu.sales, public.sales")
		w.hasState(err, "42P09")
		w.rows(postgres+"SELECT nspname, pg_table_is_visible(c.oid) FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace "+
			"WHERE relname = 'sales' ORDER BY 1", `["eu",true "public",false]`)
		table("other.eu.sales", "3")
		w.has(w.rows(postgres+"SELECT * FROM eu.sales", "[1]").header.Notes, "ambiguous", "other.eu.sales")

		table("db.eu.items", "4")
		table("db.public.items", "5")
		w.rows("SELECT * FROM `eu.items`", "[4]")
		w.rows("SELECT * FROM items", "[5]")
		w.flushed(postgres+"SELECT * FROM items a, eu.items b", "[5,4]")
	})
}

// Goal: a sweep deletes exactly the stale keys with little memory, and nothing if it has missed a record. Method: every other key is
// written again.
func TestSweep(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.topic("t", 1)
		for step := 1; step <= 2; step++ {
			for key := 0; key < 40; key += step {
				w.produce(client.Record{Topic: "t", Key: []byte{byte(key)}, Value: []byte("x")})
			}
		}
		w.equal(statements.Sweep(w.ctx, w.m.Client(), client.Position{Topic: "t", Offset: 59}, 40, 200) != nil, "true")
		w.ok(statements.Sweep(w.ctx, w.m.Client(), client.Position{Topic: "t", Offset: 60}, 40, 200))
		added := w.records("t")[60:]
		w.equal(len(added), "20")
		for _, r := range added {
			w.equal(r.Value == nil && r.Key[0]%2 == 1, "true")
		}
	})
}
