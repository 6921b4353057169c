package browser

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
)

var markupTable = strings.ReplaceAll(markup, "/", "") // the name of a table has no slash

var _ = addSights("iceberg", func(s *shop) { s.table(markupTable) },
	sight{"iceberg-tables", "iceberg", func(b *tab) { b.sees("td", markupTable) }},
	sight{"iceberg-table", "iceberg/lake/" + url.PathEscape(markupTable), func(b *tab) { b.sees("[aria-label=Trino]", "SELECT") }},
)

// table writes one row into a table of the connector lake.
func (s *shop) table(name string) {
	s.t.Helper()
	s.topics(1, "receipts")
	s.write("receipts", "key", "one")
	s.post("/connectors", fmt.Sprintf(`{"name":"lake","config":{"connector.class":"iceberg-sink","topics":"receipts","table":%q}}`, name))
}

// Goal: the list follows commits, and a table's page has its freshness, its columns and the lines for readers, with its name as text.
// Method: a table with markup in its name.
func TestIcebergTables(t *testing.T) {
	const table = `<img src=x> "50%"`
	s := openMember(t)
	b := openTab(startBrowser(t), t, s.HTTPAddr())
	b.press("Iceberg tables")
	b.sees(".empty", "No tables to show")

	s.table(table)
	b.sees(`[aria-label="Iceberg tables"] td`, "10 B")
	b.press("lake." + table)
	b.sees(".metrics", "agoRows1Files1")
	b.sees(`[aria-label="Columns"] td`, "timestamptz")
	b.sees(`[aria-label="DuckDB"]`, "ENDPOINT 'http://"+s.HTTPAddr()+"/iceberg'")
	b.sees(`[aria-label="DuckDB"]`, `ms."lake"."<img src=x> ""50%"""`)
	b.lacks("main img")
}
