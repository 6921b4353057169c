//go:build integration

package iceberg

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

const (
	// The large values are stored out of line, so the log omits them if an UPDATE leaves them unchanged.
	shopTables = `CREATE TABLE customers (id int PRIMARY KEY, region varchar(10));
		INSERT INTO customers VALUES (0, 'north'), (1, 'south'), (2, NULL), (3, 'north');
		CREATE TABLE orders (id int PRIMARY KEY, customer int, total numeric(10,2), placed date);
		INSERT INTO orders SELECT i, i % 5, i / 7.0, date '2024-01-01' + i FROM generate_series(0, 199) i;
		CREATE TABLE documents (id int PRIMARY KEY, version int, body text, image bytea, numbers int[]);
		ALTER TABLE documents ALTER body SET STORAGE EXTERNAL, ALTER image SET STORAGE EXTERNAL, ALTER numbers SET STORAGE EXTERNAL;
		CREATE FUNCTION document(id int, seed int) RETURNS documents LANGUAGE sql AS $$
			SELECT id, 0, repeat(md5(seed::text), 200), repeat(md5(seed::text), 100)::bytea, array_fill(seed, '{700}') $$;
		INSERT INTO documents SELECT (document(i, i)).* FROM generate_series(0, 19) i;
		CREATE TABLE keyless (n int, word text); ALTER TABLE keyless REPLICA IDENTITY FULL;
		INSERT INTO keyless VALUES (1, 'a'), (1, 'a'), (NULL, NULL);
		CREATE TABLE altered (id int PRIMARY KEY, n int, amount numeric(6,2), old text);
		INSERT INTO altered SELECT i, i, i, 'old' FROM generate_series(0, 49) i;`

	revenueQuery = `SELECT region, count(*) AS n, sum(total) AS total, max(placed) AS latest
		FROM orders o LEFT JOIN customers c ON c.id = o.customer GROUP BY region`
	largeQuery = "SELECT id, total * 2 AS doubled, placed FROM orders WHERE total > 10"
)

// shopChanges are statements in which $a and $b stand for random numbers below 1,000.
var shopChanges = []string{
	"INSERT INTO orders VALUES ($a, $b % 5, $b / 7.0, date '2024-01-01' + $b) ON CONFLICT (id) DO UPDATE SET total = excluded.total",
	"INSERT INTO orders VALUES ($a, NULL, -$b, NULL) ON CONFLICT DO NOTHING",
	"UPDATE orders SET customer = $b % 5, total = total + 1 WHERE id % 100 = $a % 100",
	"UPDATE orders SET id = $b WHERE id = $a AND NOT EXISTS (SELECT FROM orders WHERE id = $b)",
	"DELETE FROM orders WHERE id = $a",
	"UPDATE customers SET region = 'r' || $b % 3 WHERE id = $a % 40",
	"UPDATE documents SET version = version + 1 WHERE id = $a % 20",
	"UPDATE documents SET body = (document(0, $b)).body WHERE id = $a % 20",
	"DELETE FROM documents WHERE id = $a % 20; INSERT INTO documents SELECT (document($a % 20, $b)).*",
	"INSERT INTO keyless VALUES (nullif($a % 9, 0), 'w' || $b % 2), ($a % 9, NULL)",
	"UPDATE keyless SET n = $b % 9 WHERE ctid = (SELECT ctid FROM keyless WHERE n = $a % 9 LIMIT 1)",
	"DELETE FROM keyless WHERE ctid = (SELECT ctid FROM keyless WHERE n IS NOT DISTINCT FROM nullif($a % 9, 0) LIMIT 1)",
	"INSERT INTO altered (id, n, amount) VALUES ($a % 100, $b, $b / 3.0) ON CONFLICT (id) DO UPDATE SET n = excluded.n",
}

// change runs random statements in the background.
func (d *database) change(statements []string) (stop func()) {
	session, r := d.Session(d.w.t), rand.New(rand.NewPCG(1, 2))
	return d.w.repeat(50*time.Millisecond, func() error {
		var all []string
		for range 1 + r.IntN(4) {
			numbers := strings.NewReplacer("$a", fmt.Sprint(r.IntN(1000)), "$b", fmt.Sprint(r.IntN(1000)))
			all = append(all, numbers.Replace(statements[r.IntN(len(statements))]))
		}
		_, err := session.Try(strings.Join(all, ";"))
		return err
	})
}

// nodeIndexes maps the names that a status has for the nodes.
func (w *world) nodeIndexes() map[string]int {
	indexes, admin := map[string]int{}, kadm.NewClient(w.client())
	w.await(func() error {
		brokers, err := admin.ListBrokers(w.t.Context())
		for _, b := range brokers {
			indexes[fmt.Sprint("member-", b.NodeID)] = slices.Index(w.cluster.Kafka[:], net.JoinHostPort(b.Host, fmt.Sprint(b.Port)))
		}
		if len(indexes) < len(w.cluster.Servers) {
			return fmt.Errorf("the nodes are %v: %v", indexes, err)
		}
		return nil
	})
	return indexes
}

// disturb ends or freezes the node of the sink's task, until that task has committed on another node. A frozen task wakes up with its
// buffered rows, and with a commit that may be half done.
func (w *world) disturb(freeze bool) {
	w.t.Helper()
	isCommitting := func(task report.TaskState) bool {
		return task.State == report.Running && task.Figures["committed_snapshots"] > 0
	}
	victim := w.awaitTask("does not commit", isCommitting).WorkerID
	i := w.nodeIndexes()[victim]
	if w.via = (i + 1) % len(w.cluster.Servers); freeze {
		w.cluster.Servers[i].Pause()
	} else {
		w.cluster.Servers[i].Kill()
	}
	w.awaitTask("does not move", func(task report.TaskState) bool { return task.WorkerID != victim && isCommitting(task) })
	if freeze {
		w.cluster.Servers[i].Resume()
	} else {
		w.cluster.Start(i)
	}
}

// Goal: a view without GROUP BY replaces its only row.
func TestViewWithOneRow(t *testing.T) {
	t.Parallel()
	w := newWorld(t, inFolder, 1)
	d := w.capture("CREATE TABLE items (id int PRIMARY KEY); INSERT INTO items VALUES (1), (2)", nil)
	d.createView("total", "SELECT count(*) AS n FROM items")
	w.putSink(settings{"topics": "total"})
	d.awaitView("total")
	d.run("INSERT INTO items VALUES (3)")
	d.awaitView("total")
	w.awaitNoWarning()
}

// Goal: every reader's rows equal PostgreSQL's, for tables and views. Method: random changes, TRUNCATE and ALTER TABLE, while the node of
// the sink's task is killed, and then frozen.
func TestCaptureUnderFaults(t *testing.T) {
	noReselect := settings{"reselect.unavailable.values": "false"}
	avroNoReselect := maps.Clone(avroConverters)
	maps.Copy(avroNoReselect, noReselect)
	for s, source := range map[storage]settings{inFolder: nil, inBucket: avroNoReselect, external: noReselect} {
		t.Run(string(s), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, s, 3)
			d := w.capture(shopTables, source)
			d.createView("revenue", revenueQuery)
			d.createView("large", largeQuery)
			w.putSink(settings{
				"topics.regex": allCaptured + "|revenue|large", "truncate.enabled": "true", "iceberg.control.commit.interval-ms": "500",
			})
			stop := d.change(shopChanges)
			w.awaitCommits(10)
			d.run("ALTER TABLE altered ADD added timestamptz; UPDATE altered SET added = now() WHERE id % 3 = 0")
			d.run("TRUNCATE keyless")
			w.disturb(false)
			d.run("ALTER TABLE altered ALTER n TYPE bigint, ALTER amount TYPE numeric(20,2), DROP old")
			d.run("INSERT INTO altered VALUES (1000, 1e18, -1e17)")
			d.run("TRUNCATE orders; INSERT INTO orders SELECT i, i % 5, i, NULL FROM generate_series(0, 999, 9) i")
			w.disturb(true)
			w.awaitCommits(10)
			stop()
			for _, table := range []string{"customers", "orders", "documents", "keyless"} {
				d.awaitTable(table)
			}
			d.awaitTable("altered", "old")
			d.awaitView("revenue")
			d.awaitView("large")
		})
	}
}
