//go:build integration

package pgtools

import "testing"

// Goal: polars reads tables and views into the frames that it gets from PostgreSQL. Method: compare types and rows, with each engine.
func TestPolarsReads(t *testing.T) {
	for _, engine := range []string{"connectorx", "adbc"} {
		t.Run(engine, func(t *testing.T) { compare(t, "(1, 2, 269.5)", python(t, "read_polars.py", engine)) })
	}
}

// Goal: ADBC queries and lists as on PostgreSQL. Method: compare Arrow's schemas and rows, and the tree of objects.
func TestADBCQueries(t *testing.T) { compare(t, "orders_pkey", python(t, "adbc.py", "query")) }
