//go:build node || integration

package cli

import (
	"regexp"
	"testing"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: tables are listed, described and removed by the names that ls shows. Method: two tables whose full names are the same.
func TestIcebergCommands(t *testing.T) {
	config := siteConfig()
	config.Connect = &worker.Config{Plugins: []connect.Plugin{clustertest.TableSink()}}
	here := site{t, clustertest.Start(t, config)}
	here.does(0, "iceberg ls --output json", `^\[\]`)
	for connector, topic := range map[string]string{"lake": "shop.orders", "lake.shop": "orders"} {
		here.does(0, "topic create "+topic, "")
		here.produce(0, topic, "a\nb\n")
		settings := map[string]string{"connector.class": "iceberg-sink", "topics": topic}
		if _, err := here.Connect().Create(t.Context(), caller.Who{}, report.Create{Name: connector, Config: settings}); err != nil {
			t.Fatal(err)
		}
	}
	here.comesTo("iceberg ls", `(?s)(lake.shop.orders\tappend\t2\t2\t.*){2}`)
	here.does(exitUsage, "iceberg describe lake.shop.orders", "put a slash")
	here.does(exitNotFound, "iceberg describe lake.other", "does not exist")
	here.does(0, "iceberg describe lake/shop.orders",
		`(?s)partitioning +day\(ms_timestamp\).*ms_timestamp\ttimestamptz\tno.*\nDuckDB:\nATTACH.*ms\."lake"\."shop.orders".*\nTrino:\n`)
	told := here.run("", "iceberg ls --output json").must(t, 0).stdout +
		here.run("", "iceberg describe lake/shop.orders --output json").must(t, 0).stdout
	told = regexp.MustCompile(`("(?:uuid|location|metadata_file|\w+_ms)"): ("[^"]*"|\d+)`).ReplaceAllString(told, "$1: X")
	golden(t, "iceberg.txt", regexp.MustCompile(`127\.0\.0\.1:\d+`).ReplaceAllString(told, "HOST"))
	here.does(0, "iceberg describe lake/shop.orders --output yaml", `(?m)^rows: 2$`)

	here.does(exitUsage, "iceberg rm lake/shop.orders", "no terminal")
	here.does(0, "iceberg rm lake/shop.orders --dry-run", "would remove table lake.shop.orders with 2 rows")
	here.does(exitFailure, "iceberg rm lake/shop.orders --yes", "millstream connect stop lake")
	here.does(0, "connect stop lake", "")
	here.does(0, "iceberg rm lake/shop.orders --yes", "removed table lake.shop.orders, and 5 files")
	here.does(0, "iceberg describe lake.shop.orders", `ms\."lake.shop"\."orders"`)
}
