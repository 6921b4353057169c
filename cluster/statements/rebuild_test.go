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

// event writes a row as an external Debezium does. The arguments after topic are the members of JSON objects.
func (w world) event(topic, key, values, source string) {
	w.topic(topic, 1)
	value := fmt.Sprintf(`{"op":"c","after":{%s,%s},"source":{%s}}`, key, values, source)
	w.produce(client.Record{Topic: topic, Key: []byte("{" + key + "}"), Value: []byte(value)})
}

// Goal: public.orders means the only MySQL table of that name. Method: a second database gets one, after a view was made.
func TestPublicNameOfMySQLTable(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.event("db.shop.orders", `"id":1`, `"n":1`, `"file":"binlog.000001"`)
		w.rows(postgres+"SELECT id FROM public.orders", "[1]")
		w.flushed(postgres+"SELECT public.orders.id FROM public.orders", "[1]")
		w.do("CREATE VIEW v AS SELECT id FROM public.orders")
		w.event("db.test.orders", `"id":2`, `"n":1`, `"file":"binlog.000001"`)
		_, err := w.ask(postgres + "SELECT id FROM public.orders")
		w.hasState(err, "42P01")
		w.has(w.rows("SELECT * FROM v", "[1]").header.Notes, "ambiguous")
	})
}

// Goal: views of release 0.3.0 that call eu.sales public.sales go on, and nothing else may. Method: read, repeat and rebuild them.
func TestPublicNameInStoredViews(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const view = "CREATE OR REPLACE MATERIALIZED VIEW m AS SELECT id, k FROM sales, factor"
		w.event("db.eu.sales", `"id":1`, `"n":1`, "")
		w.do("CREATE VIEW v AS SELECT id FROM sales; CREATE VIEW factor AS SELECT 2 AS k;" + view)
		w.ok(statements.RewriteStored(w.ctx, w.m.SQL(), "FROM sales", "FROM public.sales"))
		w.flushed("SELECT * FROM v", "[1]")
		_, err := w.ask(postgres + "SELECT * FROM v, public.sales")
		w.hasState(err, "42P01")
		w.has(w.do(strings.Replace(view, "sales", "public.sales", 1)).Message, "goes on with its state")
		w.do("CREATE OR REPLACE VIEW factor AS SELECT 3 AS k")
		w.do("FLUSH")
		w.rows("SELECT * FROM m", "[1,3]")
	})
}

// Goal: readers learn that an external Debezium's table has changed. Method: values that are no change, then a type, then the key.
func TestExternalTableChanges(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const topic, with = "db.public.t", " WITH (KAFKA_TOPIC = 'db.public.t', FORMAT = 'DEBEZIUM');"
		w.event(topic, `"id":1`, `"code":"9","x":1.5`, "")
		w.do("CREATE TABLE listed (id BIGINT PRIMARY KEY, x VARCHAR)" + with + "CREATE MATERIALIZED VIEW n AS SELECT count(*) FROM t")
		for _, x := range []string{"null", "2"} {
			w.event(topic, `"id":1`, `"code":null,"x":`+x, "")
			w.flushed(postgres+"SELECT n.* FROM n, listed", "[1]")
		}
		w.event(topic, `"id":1`, `"code":10,"x":1`, "")
		w.flushed("SELECT id FROM listed", "[1]")
		w.has(w.rows("SELECT * FROM n", "[1]").header.Notes, "new type of column code")
		w.do("CREATE OR REPLACE TABLE t (id BIGINT PRIMARY KEY, code BIGINT, x DOUBLE)" + with)
		w.flushed("SELECT * FROM n", "[1]")
		w.event(topic, `"id":1`, `"code":1.5,"x":1`, "") // still a number, so the reader has to tell
		end, err := w.m.SQL().Query(w.ctx, statements.Request{Text: "SELECT code FROM t"}, &answer{begun: make(chan struct{})})
		w.ok(err)
		w.has(end, "code", "BIGINT")
		w.event(topic, `"id":1,"code":11`, `"x":1`, "")
		w.becomes(func() any { return strings.Contains(w.do("EXPLAIN n").Queries[0].Why, "the table has (code, id)") }, "true")
	})
}

// Goal: a stream that is joined with a view says lastingly that the view was rebuilt. Method: the view is downstream of the replaced one.
func TestLookupDuringRebuild(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(diamond)
		w.do(`CREATE STREAM clicks (item INT) WITH (PARTITIONS = 1);
			CREATE STREAM priced AS SELECT item, amount FROM clicks JOIN copied ON item = id`)
		w.do(replaceBig + "id, amount FROM orders WHERE amount > 5")
		w.flushed("SELECT * FROM top", "[2,17]")
		w.ok(w.start())
		w.do("FLUSH")
		w.has(w.rows("SELECT * FROM priced", "[]").header.Notes, "partial results", "RESUME")
		w.do("RESUME priced")
		w.flushed("SELECT * FROM priced", "[]")
	})
}

// Goal: the readers of a terminated view follow its replacement, or are warned. Method: views, and the warnings for a sink.
func TestReplaceTerminatedView(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(diamond + "TERMINATE big;" + replaceBig + "id, amount FROM orders WHERE amount > 5")
		w.flushed("SELECT * FROM top", "[2,17]")
		w.has(statements.TopicWarnings(w.ctx, w.m.SQL(), w.who, []string{"big"}), "was replaced", "read topic big-")
	})
}

// Goal: the tombstone for an old spelling of a key cannot delete the new one in a sink. Method: it must precede the row.
func TestRebuildRespellsKey(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const view = "CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT name, count(*) AS n FROM t WHERE id = %d GROUP BY name;"
		w.do(postgres + "CREATE TABLE t (id int PRIMARY KEY, name citext) WITH (PARTITIONS = 1); INSERT INTO t VALUES (1, 'A'), (2, 'a');" +
			fmt.Sprintf(view, 1) + "CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM v; FLUSH;" + fmt.Sprintf(view, 2))
		w.flushed("SELECT * FROM total", "[1]")
		var got []string
		for _, r := range w.records("v") {
			got = append(got, fmt.Sprintf("%s:%t", r.Key, r.Value != nil))
		}
		w.equal(got, `[{"name":"A"}:true {"name":"A"}:false {"name":"a"}:true]`)
	})
}

// Goal: a view's name never means its abandoned topic. Method: a reader with an ACL on exactly that topic, and then on the prefix.
func TestReaderOfMovedView(t *testing.T) {
	withMember(t, withLogins, func(w world) {
		w.do(shop + shopRows + replaceBig + "id FROM orders")
		ann := w.as("ann")
		w.ok(w.m.Client().CreateRules(w.ctx, access.Rule{
			Principal: access.UserPrefix + "ann", Host: "*", Permission: access.Allow, Operation: access.Read,
			Kind: access.Topic, Name: "big", Pattern: access.Literal,
		}))
		ann.flushed("SELECT count(*) FROM big", "[3]")
		w.do(replaceBig + "DISTINCT customer FROM orders")
		w.do("FLUSH")
		for _, text := range []string{"FLUSH big", "EXPLAIN SELECT * FROM big"} {
			ann.rejects(text, "42501", "topic big-2", "prefix big-")
		}
		ann.allow("big-", access.Read)
		ann.flushed("SELECT count(*) FROM big", "[2]")
	})
}
