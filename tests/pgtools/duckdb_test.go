//go:build integration

package pgtools

import "testing"

// Goal: DuckDB attaches a node as it does PostgreSQL. Method: compare its list of tables, and its results from tables, a view and a
// materialized view, also with filters that it pushes down.
func TestDuckDBAttaches(t *testing.T) {
	interpreter := installed(t, "python/duckdb", "bin/python")
	compare(t, "('1', '2', '269.5')", func(s server) string { return run(t, nil, interpreter, file(t, "python/attach_duckdb.py"), string(s)) })
}
