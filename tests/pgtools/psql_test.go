//go:build integration

package pgtools

import "testing"

// Goal: psql's \copy saves and loads files as on PostgreSQL. Method: compare the files in each format, and the tables loaded from them.
func TestPsqlCopies(t *testing.T) {
	compare(t, "COPY 3", func(s server) string { return s.psql(t, "-f", file(t, "testdata/copy.psql")) })
}
