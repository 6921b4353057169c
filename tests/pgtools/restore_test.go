//go:build integration

package pgtools

import (
	"os/exec"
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
// external Debezium, for tables of two schemas. The script must find those, and fail on a node without them.
func TestDumpOfCapturedTables(t *testing.T) {
	database := servers.Postgres(t)
	original, restored := startNode(t, database), startNode(t, database)
	for _, node := range []server{original, restored} {
		node.capture(t)
	}
	original.psql(t, "-c", `CREATE VIEW joined AS SELECT sales.n + shops.n AS n FROM sales JOIN shops USING (id);
		CREATE MATERIALIZED VIEW eu.total AS SELECT sum(n) FROM joined; COMMENT ON TABLE shops IS 'Ours'`)
	script, one := original.dump(t), original.dump(t, "-t", "eu.sales")
	if !strings.Contains(one, "CREATE TABLE eu.sales (\n    id bigint NOT NULL,\n    n bigint\n)\nWITH (external='true');") {
		t.Error(one)
	}
	psql := exec.CommandContext(t.Context(), servers.PostgresProgram(t, "psql"), "-X", "-v", "ON_ERROR_STOP=1", "-d",
		string(startNode(t, database)))
	psql.Stdin = strings.NewReader(script)
	if out, err := psql.CombinedOutput(); err == nil || !strings.Contains(string(out), "start its connector") {
		t.Errorf("%v: %s", err, out)
	}
	restored.restore(t, script)
	if problem := difference(restored.dump(t), script, "Ours"); problem != "" {
		t.Error(problem)
	}
	results := func(s server) string { return s.psql(t, "-c", "FLUSH", "-c", "SELECT * FROM eu.total") }
	if problem := difference(results(restored), results(original), "42"); problem != "" {
		t.Error(problem)
	}
}

// capture writes the change events of eu.sales and public.shops, each with the row (1, 21).
func (s server) capture(t *testing.T) {
	for _, topic := range []string{"db.eu.sales", "db.public.shops"} {
		s.psql(t, "-c", "CREATE STREAM raw (k text KEY, op text, after STRUCT<id int, n int>) WITH (PARTITIONS = 1, KAFKA_TOPIC = '"+topic+"')",
			"-c", `INSERT INTO raw VALUES ('{"id":1}', 'c', STRUCT(id := 1, n := 21))`, "-c", "DROP STREAM raw")
	}
}

// Goal: a dump has the rows of captured tables, and a restore does not add them to a capture. Method: dump with several options, and
// restore the data with and without them.
func TestDumpHasCapturedRows(t *testing.T) {
	database := servers.Postgres(t)
	node, restored := startNode(t, database), startNode(t, database)
	dump := func(options ...string) string {
		return run(t, nil, servers.PostgresProgram(t, "pg_dump"), append(options, "-d", string(node))...)
	}
	node.capture(t)
	restored.capture(t)
	node.psql(t, "-c", "CREATE TABLE own (id int PRIMARY KEY); INSERT INTO own VALUES (7)",
		"-c", "SELECT * FROM sales, shops") // a topic of an external Debezium becomes a table at its first use
	whole := dump()
	for _, table := range []string{"eu.sales", "public.shops"} {
		for _, script := range []string{whole, dump("-t", table)} {
			if !strings.Contains(script, "COPY "+table+" (id, n) FROM stdin;\n1\t21\n") {
				t.Errorf("the row of %s is not in\n%s", table, script)
			}
		}
	}
	restored.restore(t, dump("--schema-only"))
	restored.restore(t, dump("--data-only", "--exclude-table-data=eu.sales", "--exclude-table-data=shops"))
	if got := restored.psql(t, "-Atc", "SELECT id FROM own"); got != "7\n" {
		t.Error(got)
	}
	psql := exec.CommandContext(t.Context(), servers.PostgresProgram(t, "psql"), "-X", "-v", "ON_ERROR_STOP=1", "-d", string(restored))
	psql.Stdin = strings.NewReader(dump("--data-only", "-t", "eu.sales"))
	if out, err := psql.CombinedOutput(); err == nil || !strings.Contains(string(out), "is only read") {
		t.Errorf("%v: %s", err, out)
	}
}

// Goal: a dump keeps the format, the precision and the order of keys. Method: restore it on another node, and load times that differ by a
// microsecond there.
func TestDumpKeepsKeys(t *testing.T) {
	database := servers.Postgres(t)
	original, restored := startNode(t, database), startNode(t, database)
	original.psql(t, "-c", `CREATE TABLE named (id int PRIMARY KEY, v int) WITH (KEY_FORMAT = 'JSON');
		CREATE TABLE pair (a int, b int, v int, PRIMARY KEY (b, a));
		CREATE TABLE fine (at timestamp PRIMARY KEY, v int) WITH (KEY_FORMAT = 'JSON')`)
	script := original.dump(t)
	restored.restore(t, script)
	for _, part := range []string{"PRIMARY KEY (b, a)", "key_format"} {
		if problem := difference(restored.dump(t), script, part); problem != "" {
			t.Error(problem)
		}
	}
	restored.restore(t, "COPY fine FROM stdin;\n2024-01-01 00:00:00.000001\t21\n2024-01-01 00:00:00.000002\t21\n\\.\n")
	if sum := restored.psql(t, "-c", "SELECT sum(v) FROM fine"); !strings.Contains(sum, "42") {
		t.Error(sum)
	}
}

// Goal: COPY merges no rows whose keys differ by a microsecond. Method: psql sends two to a key in milliseconds.
func TestCopyRefusesTruncatedKey(t *testing.T) {
	node := startNode(t, servers.Postgres(t))
	node.psql(t, "-c", "CREATE TABLE k (at timestamp PRIMARY KEY, v int)")
	load := exec.CommandContext(t.Context(), servers.PostgresProgram(t, "psql"), "-X", "-d", string(node), "-c", "COPY k FROM stdin")
	load.Stdin = strings.NewReader("2024-01-01 00:00:00.001\t1\n2024-01-01 00:00:00.001002\t2\n")
	if out, err := load.CombinedOutput(); err == nil || !strings.Contains(string(out), "has only milliseconds") {
		t.Errorf("%s: %v", out, err)
	}
	if got := node.psql(t, "-At", "-c", "SELECT count(*) FROM k"); got != "0\n" {
		t.Errorf("the table has %s rows", got)
	}
}
