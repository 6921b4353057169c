//go:build integration

package pgtools

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/servers"
)

// Goal: the script of pg_dump makes the same tables and views on another cluster. Method: run it on an empty node. Both nodes must
// then give the same dump, and after the same rows, one of which replaces another, the same results.
func TestDumpRunsOnAnotherCluster(t *testing.T) {
	database := servers.Postgres(t)
	original, restored := startNode(t, database), startNode(t, database)
	original.psql(t, "-f", file(t, "testdata/shop.sql"))
	script := original.dump(t)
	restored.restore(t, script)
	if problem := difference(restored.dump(t), script, "PRIMARY KEY"); problem != "" {
		t.Error(problem)
	}
	results := func(s server) string {
		return s.psql(t, "-c", "INSERT INTO customers (id, name) VALUES (7, 'Eve')",
			"-c", "INSERT INTO orders (customer, line, amount) VALUES (7, 1, 5), (7, 2, 1), (7, 1, 500)", "-c", "FLUSH",
			"-c", "SELECT * FROM best WHERE name = 'Eve'")
	}
	if problem := difference(results(restored), results(original), "501"); problem != "" {
		t.Error(problem)
	}
}

// Goal: a dump keeps schemas, new names, comments and constraints. Method: run it on PostgreSQL, whose own dump must then equal that of
// a database in which the original statements have run, and on another node.
func TestDumpKeepsSchemasAndConstraints(t *testing.T) {
	const statements = `CREATE SCHEMA eu; COMMENT ON SCHEMA eu IS 'Europe'; SET search_path = eu, public;
		CREATE TABLE draft (id int CONSTRAINT pk PRIMARY KEY, n int NOT NULL DEFAULT 1 + 1 CHECK (n > 0), note text DEFAULT 'it''s');
		CREATE VIEW named AS SELECT draft.n, name FROM draft JOIN customers USING (id);
		CREATE MATERIALIZED VIEW sums AS SELECT sum(n) FROM draft;
		COMMENT ON VIEW named IS 'With names'; COMMENT ON COLUMN draft.n IS 'How many'; ALTER TABLE draft RENAME TO orders`
	node, postgres := startShops(t)
	node.psql(t, "-c", statements)
	postgres.psql(t, "-c", statements)
	script, restored, other := node.dump(t, "--no-owner"), serverOf(servers.Postgres(t)), startNode(t, servers.Postgres(t))
	restored.restore(t, script)
	want := strings.ReplaceAll(postgres.dump(t, "--no-owner"), "orders.n", "draft.n") // a node keeps the former name as an alias
	got := strings.ReplaceAll(strings.ReplaceAll(restored.dump(t, "--no-owner"), "orders.n", "draft.n"), "eu.orders draft", "eu.orders")
	if problem := difference(got, want, "CHECK"); problem != "" {
		t.Error(problem)
	}
	other.restore(t, script)
	if problem := difference(other.dump(t, "--no-owner"), script, "How many"); problem != "" {
		t.Error(problem)
	}
}

// Goal: a dump makes the views of captured tables on a cluster with the same capture. Method: two nodes get the change events of an
// external Debezium, for tables of two schemas. The script must make neither those nor their schema.
func TestDumpOfCapturedTables(t *testing.T) {
	database := servers.Postgres(t)
	original, restored := startNode(t, database), startNode(t, database)
	for _, node := range []server{original, restored} {
		for _, topic := range []string{"db.eu.sales", "db.public.shops"} {
			node.psql(t, "-c", "CREATE STREAM raw (k text KEY, op text, after STRUCT<id int, n int>) "+
				"WITH (PARTITIONS = 1, KAFKA_TOPIC = '"+topic+"')",
				"-c", `INSERT INTO raw VALUES ('{"id":1}', 'c', STRUCT(id := 1, n := 21))`, "-c", "DROP STREAM raw")
		}
	}
	original.psql(t, "-c", `CREATE VIEW joined AS SELECT sales.n + shops.n AS n FROM sales JOIN shops USING (id);
		CREATE MATERIALIZED VIEW eu.total AS SELECT sum(n) FROM joined`)
	script := original.dump(t)
	if strings.Contains(script, "CREATE TABLE") || strings.Contains(script, "CREATE SCHEMA") {
		t.Fatal(script)
	}
	restored.restore(t, script)
	if problem := difference(restored.dump(t), script, "eu.sales"); problem != "" {
		t.Error(problem)
	}
	results := func(s server) string { return s.psql(t, "-c", "FLUSH", "-c", "SELECT * FROM eu.total") }
	if problem := difference(results(restored), results(original), "42"); problem != "" {
		t.Error(problem)
	}
}
