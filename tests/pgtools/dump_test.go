//go:build integration

package pgtools

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/servers"
)

// incidental matches the lines of a dump that may differ for equal schemas: comments, empty lines, and a random key.
var incidental = regexp.MustCompile(`(?m)^(--.*|\\(un)?restrict .*|)\n`)

func (s server) dump(t *testing.T, options ...string) string {
	t.Helper()
	script := run(t, nil, servers.PostgresProgram(t, "pg_dump"), append([]string{"--schema-only", "-d", string(s)}, options...)...)
	return incidental.ReplaceAllString(script, "")
}

func (s server) restore(t *testing.T, script string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "dump.sql")
	if err := os.WriteFile(path, []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	s.psql(t, "-f", path)
}

// Goal: the script of pg_dump makes the node's tables and views, and nothing else. Method: run it on PostgreSQL, whose own dump must
// then equal that of a database in which the original statements have run.
func TestDumpRunsOnPostgres(t *testing.T) {
	node, postgres := startShops(t)
	restored := serverOf(servers.Postgres(t))
	restored.restore(t, node.dump(t, "--no-owner"))
	if problem := difference(restored.dump(t, "--no-owner"), postgres.dump(t, "--no-owner"), "CREATE MATERIALIZED VIEW"); problem != "" {
		t.Error(problem)
	}
}

// Goal: a dump loses nothing in silence. Method: for what PostgreSQL's own statements do not say, find the options or the
// original statement in the script.
func TestDumpKeepsWhatPostgresLacks(t *testing.T) {
	node := startNode(t, servers.Postgres(t))
	cases := []struct{ statement, part string }{
		{"CREATE STREAM a (at bigint) WITH (KAFKA_TOPIC = 'A.1', TIMESTAMP = 'at', PARTITIONS = 2)",
			`(kafka_topic='A.1', "timestamp"=at, partitions='2')`},
		{"CREATE STREAM b (k text KEY, n int)", "(statement='CREATE STREAM b (k text KEY, n int)')"},
		{"CREATE TABLE g (k int PRIMARY KEY, n int) WITH (KAFKA_TOPIC = 'G', PARTITIONS = 1)", "(statement='CREATE TABLE g (k int"},
		{"CREATE STREAM h (n int) WITH (KAFKA_TOPIC = 'clicks', PARTITIONS = 1); DROP STREAM h; CREATE STREAM clicks (n int); " +
			"ALTER STREAM clicks RENAME TO events", "(kafka_topic=clicks, partitions='1')"},
		{"CREATE STREAM c (s STRUCT<n int>)", "(statement='CREATE STREAM c (s STRUCT<n int>)')"},
		{"CREATE STREAM d AS SELECT n FROM base", "(statement='CREATE STREAM d AS SELECT n FROM base')"},
		{`CREATE VIEW e ("N") AS SELECT n FROM base`, `SELECT * FROM (SELECT n FROM public.base) AS renamed ("N");`},
		{"CREATE MATERIALIZED VIEW f (total) AS SELECT sum(n) FROM base EMIT CHANGES", "FROM public.base ) AS renamed (total) EMIT CHANGES"},
	}
	node.psql(t, "-c", "CREATE STREAM base (n int)")
	for _, c := range cases {
		node.psql(t, "-c", c.statement)
	}
	script := node.dump(t)
	for _, c := range cases {
		if !strings.Contains(script, c.part) {
			t.Errorf("%s: %s is not in\n%s", c.statement, c.part, script)
		}
	}
}

// Goal: a dump fails rather than lack rows. Method: a record that the table cannot read. The remedy and a dump of the schema succeed.
func TestDumpFailsIfIncomplete(t *testing.T) {
	node, program := startNode(t, servers.Postgres(t)), servers.PostgresProgram(t, "pg_dump")
	node.psql(t, "-c", "CREATE TABLE b (id int PRIMARY KEY, v text); INSERT INTO b VALUES (1, 'x'), (2, '7')",
		"-c", "CREATE OR REPLACE TABLE b (id int PRIMARY KEY, v int)")
	for _, form := range []string{"--data-only", "--inserts"} {
		out, err := exec.CommandContext(t.Context(), program, form, "-d", string(node)).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "PGOPTIONS='-c read.on.warning=warn'") {
			t.Errorf("%s: %v: %s", form, err, out)
		}
	}
	accepting := exec.CommandContext(t.Context(), program, "--data-only", "-d", string(node))
	accepting.Env = append(os.Environ(), "PGOPTIONS=-c read.on.warning=warn")
	if out, err := accepting.CombinedOutput(); err != nil || !strings.Contains(string(out), "\n2\t7\n") {
		t.Errorf("%v: %s", err, out)
	}
	node.dump(t)
}
