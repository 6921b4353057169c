package browser

import (
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: the list follows commits, and a table's page has its freshness, its columns and the lines for readers, with its name as text.
// Method: a table with markup in its name.
func TestIcebergTables(t *testing.T) {
	const table = `<img src=x> "50%"`
	browser := startBrowser(t)
	m := clustertest.Start(t, cluster.Config{HTTP: "127.0.0.1:0", Connect: &worker.Config{Plugins: []connect.Plugin{clustertest.TableSink()}}})
	b := openTab(browser, t, m.HTTPAddr())
	b.press("Iceberg tables")
	b.sees(".empty", "No tables to show")

	_, err := m.Client().CreateTopic(t.Context(), client.NewTopic{Name: "orders", Partitions: 1})
	check(t, err)
	_, err = m.Connect().Create(t.Context(), caller.Who{}, report.Create{Name: "lake", Config: map[string]string{
		"connector.class": "iceberg-sink", "topics": "orders", "table": table,
	}})
	check(t, err)
	(&shop{Member: m, t: t}).write("orders", "key", "one")
	b.sees(`[aria-label="Iceberg tables"] td`, "10 B")
	b.press("lake." + table)
	b.sees(".metrics", "agoRows1Files1")
	b.sees(`[aria-label="Columns"] td`, "timestamptz")
	b.sees(`[aria-label="DuckDB"]`, "ENDPOINT 'http://"+m.HTTPAddr()+"/iceberg'")
	b.sees(`[aria-label="DuckDB"]`, `ms."lake"."<img src=x> ""50%"""`)
	b.lacks("main img")
}
