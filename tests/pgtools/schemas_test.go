//go:build integration

package pgtools

import (
	"os"
	"strings"
	"testing"
)

// Goal: schemas, search_path, RENAME, COMMENT and DROP do what they do in PostgreSQL. Method: compare the rows, the command tag and
// the SQLSTATE of each statement of a script.
func TestPsqlSchemas(t *testing.T) {
	script, err := os.ReadFile("testdata/schemas.sql")
	if err != nil {
		t.Fatal(err)
	}
	lines := []string{`\set ON_ERROR_STOP off`, `\set ECHO queries`}
	for line := range strings.Lines(string(script)) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "--") {
			quiet := "off"
			if strings.HasPrefix(line, "CREATE MATERIALIZED") { // PostgreSQL's tag counts the rows
				quiet = "on"
			}
			lines = append(lines, `\set QUIET `+quiet, line+";", `\echo :SQLSTATE`)
		}
	}
	path := t.TempDir() + "/script.sql"
	if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	compare(t, "How many", func(s server) string { return s.psql(t, "-At", "-f", path) })
}
