//go:build integration

package iceberg

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/lakereaders"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

// sparkSession runs statements in which @ stands for the sink's namespace.
type sparkSession struct {
	*lakereaders.Reader
	w *world
}

// addSpark starts that reader too.
func (w *world) addSpark() sparkSession {
	spark := lakereaders.Spark(w.t, w.catalog)
	w.readers = append(w.readers, spark)
	return sparkSession{spark, w}
}

func (s sparkSession) try(statement string) ([]row, error) {
	return s.SQL(strings.ReplaceAll(statement, "@", s.w.sink))
}

func (s sparkSession) run(statement string) []row {
	s.w.t.Helper()
	rows, err := s.try(statement)
	if err != nil {
		s.w.t.Fatalf("%s: %v", statement, err)
	}
	return rows
}

// onlySpark returns a world whose only reader is Spark.
func onlySpark(t *testing.T) *world {
	w := newWorld(t, inFolder, 1)
	w.readers = []*lakereaders.Reader{lakereaders.Spark(t, w.catalog)}
	return w
}

// Goal: Spark reads what the others read. Method: their checks, through the built-in catalog.
func TestSparkReads(t *testing.T) {
	t.Run("types", func(t *testing.T) { checkTypes(onlySpark(t), nil) })
	t.Run("appends", func(t *testing.T) { checkAppends(onlySpark(t)) })
	t.Run("filters", func(t *testing.T) { checkFilters(onlySpark(t)) })
}

// sparkUpkeep has each procedure, with the figure of its result that shows that it has done something. SeaweedFS denies the
// names of the files of rewrite_manifests, so the table has a property with which these procedures merge its manifests.
var sparkUpkeep = []struct{ call, figure string }{
	{"rewrite_position_delete_files(table => '@.shop_public_orders', options => map('rewrite-all', 'true'))", "rewritten_delete_files_count"},
	{"rewrite_data_files(table => '@.shop_public_orders', options => map('rewrite-all', 'true'))", "rewritten_data_files_count"},
	{"expire_snapshots(table => '@.shop_public_orders', older_than => TIMESTAMP '2999-01-01', retain_last => 2)",
		"deleted_manifest_lists_count"},
}

// Goal: Spark's maintenance changes no result. Method: each procedure runs while the sink has buffered updates, which only a full buffer
// makes it commit. Then they race with its commits and its own maintenance.
func TestSparkMaintains(t *testing.T) {
	w := newWorld(t, external, 1)
	spark, d := w.addSpark(), w.capture(shopTables, settings{"table.include.list": "public.orders"})
	usual := settings{
		"topics.regex": allCaptured, "iceberg.tables.default-partition-by": "bucket(customer,2)",
		"iceberg.tables.auto-create-props.commit.manifest.min-count-to-merge": "2",
	}
	w.putSink(usual)
	d.awaitTable("orders")
	d.run("UPDATE orders SET total = 0 WHERE id % 20 = 0")
	d.awaitTable("orders")

	w.putSink(usual, settings{"iceberg.control.commit.interval-ms": "3600000", "buffer.bytes": "50000", "maintenance": "false"})
	for i, p := range sparkUpkeep {
		d.run(fmt.Sprintf("UPDATE orders SET customer = customer + 1 WHERE id %% 20 = %d; DELETE FROM orders WHERE id = %[1]d", i))
		w.awaitTask("buffers nothing", func(task report.TaskState) bool { return task.Figures["gathered_bytes"] > 0 })
		if result := spark.run("CALL lake.system." + p.call); result[0][p.figure] == nil || result[0][p.figure] == "0" {
			t.Errorf("%s has done nothing: %v", p.call, result)
		}
		before := w.task().Figures["committed_snapshots"]
		d.run(fmt.Sprintf("INSERT INTO orders (id) SELECT generate_series(%d000, %[1]d299)", i+1))
		w.awaitTask("does not commit", func(task report.TaskState) bool { return task.Figures["committed_snapshots"] > before })
	}
	w.putSink(usual, settings{"iceberg.control.commit.interval-ms": "2000"})
	d.awaitTable("orders")

	stop := d.change(shopChanges[:5])
	for range 2 {
		for _, p := range sparkUpkeep {
			if _, err := spark.try("CALL lake.system." + p.call); err != nil { // Spark gives way to a conflicting commit
				t.Logf("%.300s", err)
			}
		}
		w.awaitCommits(1)
	}
	stop()
	d.awaitTable("orders")
	w.awaitNoWarning()
}

// Goal: the sink goes on after Spark has rewritten its manifests, also when it rewrites those itself and expires their snapshots. Method:
// Spark's manifests go to another bucket, since that of the catalog denies their names.
func TestSparkRewritesManifests(t *testing.T) {
	w := newWorld(t, external, 1)
	spark, d := w.addSpark(), w.capture(shopTables, settings{"table.include.list": "public.orders"})
	usual := settings{
		"topics.regex": allCaptured, "iceberg.tables.default-partition-by": "bucket(customer,2),month(placed)",
		"iceberg.tables.auto-create-props.write.metadata.path": seaweedfs.S3{}.NewURL(),
	}
	change := func(rounds int) {
		for i := range rounds {
			before := w.task().Figures["committed_snapshots"]
			d.run(fmt.Sprintf("UPDATE orders SET total = total + 1, customer = customer + 1 WHERE id %% 7 = %d; "+
				"DELETE FROM orders WHERE id = (SELECT min(id) FROM orders)", i%7))
			w.awaitTask("does not commit", func(task report.TaskState) bool { return task.Figures["committed_snapshots"] > before })
		}
		d.awaitTable("orders")
	}
	w.putSink(usual, settings{"maintenance": "false"})
	d.awaitTable("orders")
	change(3)
	result := spark.run("CALL lake.system.rewrite_manifests(table => '@.shop_public_orders')")
	if n := result[0]["rewritten_manifests_count"]; n == nil || n == "0" {
		t.Fatalf("it has done nothing: %v", result)
	}
	change(1)
	w.putSink(usual, settings{"snapshot.retention.ms": "10000"})
	w.awaitTask("does not start again", func(task report.TaskState) bool { return task.Figures["committed_snapshots"] == 0 })
	change(12)
	w.await(func() error {
		if kept := spark.run("SELECT snapshot_id FROM lake.@.shop_public_orders.snapshots"); len(kept) > 1 {
			return fmt.Errorf("%d snapshots have not expired", len(kept)-1)
		}
		return nil
	})
	change(1)
	w.awaitNoWarning()
}

// Goal: the sink writes a table that Spark has created, with other types, another order of columns, and partitions.
func TestSparkCreatesTable(t *testing.T) {
	w := newWorld(t, external, 1)
	spark := w.addSpark()
	spark.run("CREATE NAMESPACE lake.@")
	spark.run(`CREATE TABLE lake.@.shop_public_orders (placed date, note string, total decimal(20,2), id bigint NOT NULL, customer int)
		USING iceberg PARTITIONED BY (months(placed), bucket(2, id))`)
	d := w.capture(shopTables, settings{"table.include.list": "public.orders"})
	w.putSink(settings{"topics.regex": allCaptured})
	d.awaitTable("orders")
	d.run("UPDATE orders SET placed = placed + 40 WHERE id % 3 = 0; DELETE FROM orders WHERE id % 7 = 0")
	d.awaitTable("orders")

	spark.run("ALTER TABLE lake.@.shop_public_orders DROP PARTITION FIELD months(placed)")
	spark.run("ALTER TABLE lake.@.shop_public_orders ADD COLUMN more int FIRST")
	d.run("UPDATE orders SET total = -total WHERE id % 2 = 0; DELETE FROM orders WHERE id % 5 = 0")
	d.awaitTable("orders")
	w.awaitNoWarning()
}

// Goal: a table that has lost rows fails the task, and the error's remedy builds it again. Method: Spark does each kind of damage.
func TestSparkDamagesTable(t *testing.T) {
	w := newWorld(t, external, 1)
	spark, d := w.addSpark(), w.capture(shopTables, settings{"table.include.list": "public.orders,public.customers"})
	w.putSink(settings{"topics.regex": allCaptured})
	drop := func() { spark.run("DROP TABLE IF EXISTS lake.@.shop_public_orders") }
	for reason, damage := range map[string]func(){
		"it was dropped": drop,
		"it was rolled back": func() {
			first := spark.run("SELECT snapshot_id FROM lake.@.shop_public_orders.snapshots ORDER BY committed_at")[0]["snapshot_id"]
			spark.run(fmt.Sprintf("CALL lake.system.rollback_to_snapshot('@.shop_public_orders', %s)", first))
		},
		"equality deletes": func() {
			if err := spark.AddEqualityDeletes(w.sink, "shop_public_orders", "id"); err != nil {
				t.Fatal(err)
			}
		},
	} {
		d.awaitTable("orders")
		d.run("UPDATE orders SET total = total + 1 WHERE id % 10 = 0; UPDATE customers SET region = region || 'x'")
		d.awaitTable("orders")
		damage()
		w.rebuild(reason, drop)
	}
	d.awaitTable("orders")
	d.awaitTable("customers")
	w.awaitNoWarning()
}
