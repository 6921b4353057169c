//go:build integration

package pgtools

import "testing"

// Goal: ADBC loads an Arrow table as on PostgreSQL. Method: ingest in each mode, and compare what is read back.
func TestADBCIngests(t *testing.T) { compare(t, "Zürich", python(t, "adbc.py", "ingest")) }
