//go:build node || integration

package cluster

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
)

// Goal: a view stays equal to its SELECT while a node is cut off and comes back. Method: a grouped join whose rows change their join
// key in each round; each round has another sum, which a change that is lost or applied twice would miss.
func TestSQLViewFailsOver(t *testing.T) {
	integration.Only(t)
	withSQL(t, func(w *sqlTrio) {
		w.do(1, `SET dialect = 'postgres'; CREATE TABLE rates (id int PRIMARY KEY, factor int) WITH (PARTITIONS = 3);
			CREATE TABLE items (id int PRIMARY KEY, rate int) WITH (PARTITIONS = 3); INSERT INTO rates VALUES (1, 1), (2, 10), (3, 100);
			CREATE MATERIALIZED VIEW totals AS SELECT i.id % 2 AS odd, sum(factor) AS total FROM items i JOIN rates r ON r.id = i.rate GROUP BY 1`)
		move := func(node, rate int) {
			w.do(node, fmt.Sprintf("INSERT INTO items VALUES (1, %d), (2, %[1]d), (3, %[1]d), (4, %[1]d), (5, %[1]d), (6, %[1]d)", rate))
		}
		move(2, 1)
		w.sums(3, 6)
		w.soon("a task on the first node", func() bool {
			r, _ := w.member(1).AppReport("sql-totals-1")
			return len(r.Tasks) > 0 && r.Tasks[0].State == TaskRunning
		})
		move(2, 2)
		w.cut(1, true)
		w.sums(3, 60)
		move(3, 3)
		w.cut(1, false)
		w.sums(1, 600)
	})
}

// Goal: while a node lacks the relational planner, nothing is stored that it would misread, and ksqlDB's statements take the old
// planner, which they keep for as long as they keep their state. Method: a node registers as the build before, then as this one.
func TestSQLWaitsForThePlanner(t *testing.T) {
	withSQL(t, func(w *sqlTrio) {
		const beforePlans = 14
		relational := func() bool { return w.do(1, "EXPLAIN totals").Queries[0].Relational != "" }
		newer := []string{
			"CREATE VIEW v AS SELECT id FROM sales", "CREATE MATERIALIZED VIEW m AS SELECT id FROM sales",
			"CREATE STREAM marked (t TIMESTAMP, WATERMARK FOR t AS t - INTERVAL '1' SECOND) WITH (PARTITIONS = 1)",
			"SET dialect = 'postgres'; CREATE TABLE docs (id int PRIMARY KEY, doc jsonb)",
			"CREATE STREAM logs AS SELECT LN(amount) AS log FROM sales",
		}
		w.runsBuild(w.ctx, beforePlans)
		w.do(1, sqlSales+sqlTotals+sqlSold)
		for _, text := range newer {
			if _, err := w.try(2, text); !errors.Is(err, fault.UnsupportedVersion) {
				w.t.Errorf("%s: %v", text, err)
			}
		}
		w.sums(2, 6)
		w.config.Headless = sqlSales + sqlTotals
		w.runsBuild(w.ctx, meta.Newest)
		w.stop(3)
		if w.start(3); relational() {
			w.t.Error("an unchanged statement of a file has not kept its planner")
		}
		if r := w.do(1, strings.Replace(sqlTotals, "GROUP", "WHERE amount > 0 GROUP", 1)); r.QueryID != "CTAS_TOTALS_1" || relational() {
			w.t.Errorf("the replacement has not kept its planner: %+v", r)
		}
		w.do(2, strings.Join(newer, "; UNSET 'dialect';"))
		w.do(1, strings.Replace(sqlTotals, "SUM(amount)", "5 * MAX(amount)", 1))
		if w.sums(1, 30); !relational() {
			w.t.Error("a query that starts anew has the old planner")
		}
	})
}

// Goal: a view from before an upgrade follows added partitions on all nodes once the upgrade is over. Method: a node registers as an
// earlier build while the view is created and its table grows. Each row then changes in another partition.
func TestSQLViewFollowsPartitionsAfterUpgrade(t *testing.T) {
	withSQL(t, func(w *sqlTrio) {
		w.runsBuild(w.ctx, meta.BeforeHolds)
		w.do(1, `SET dialect = 'postgres'; CREATE TABLE items (id int PRIMARY KEY, n int) WITH (PARTITIONS = 1);
			CREATE MATERIALIZED VIEW totals AS SELECT id % 2 AS odd, sum(n) AS total FROM items GROUP BY 1`)
		set := func(n int) {
			w.do(2, fmt.Sprintf("INSERT INTO items VALUES (1, %d), (2, %[1]d), (3, %[1]d), (4, %[1]d)", n))
		}
		set(1)
		w.sums(3, 4)
		if err := w.member(1).Client().AddPartitions(w.ctx, "items", 4); err != nil {
			w.t.Fatal(err)
		}
		set(10)
		w.runsBuild(w.ctx, meta.Newest)
		w.sums(3, 40)
		set(100)
		w.sums(1, 400)
	})
}

// Goal: a growth records the ends on all leaders, and succeeds without those that it cannot get. A growth under release 0.3.0 records
// none, so its moved keys are warned of until they are written again. Method: each partition is on another node, and timestamps fall.
func TestSQLOrdersKeysAcrossNodes(t *testing.T) {
	withSQL(t, func(w *sqlTrio) {
		w.spread(w.ctx, "totals", []record.MemberID{2})
		w.do(1, "CREATE TABLE totals (k VARCHAR PRIMARY KEY, total INT)")
		grow := func(on record.MemberID) {
			count := len(w.member(1).table.Load().Topics["totals"].Partitions) + 1
			more := []broker.MorePartitions{{Topic: "totals", Count: int32(count), Assignment: [][]record.MemberID{{on}}}}
			results, err := broker.Await(w.ctx, func(done func([]broker.TopicResult)) {
				w.member(1).port.CreatePartitions(own.Who, more, false, time.Now().Add(20*time.Second), done)
			})
			w.succeeds(err)
			w.succeeds(results[0].Err)
		}
		write := func(p record.Partition, total int64) {
			r := client.Record{Topic: "totals", Key: []byte("k"), Value: fmt.Appendf(nil, `{"total":%d}`, total), TimestampMs: 100 - total}
			_, err := w.member(1).Client().Produce(w.ctx, r.At(p))
			w.succeeds(err)
		}
		expect := func(total int64, warned bool) {
			var got firstColumn
			end, err := w.member(1).SQL().Query(w.ctx, statements.Request{Text: "SELECT total FROM totals"}, &got)
			if w.succeeds(err); got.sum != total || strings.Contains(fmt.Sprint(end.Notes), "is a guess") != warned {
				w.t.Errorf("want %d, got %d with %q", total, got.sum, end.Notes)
			}
		}
		write(0, 1)
		w.runsBuild(w.ctx, meta.BeforeHolds)
		grow(3)
		w.runsBuild(w.ctx, meta.Newest)
		write(1, 2)
		expect(1, true)
		write(1, 3)
		expect(3, false)
		grow(1)
		write(2, 4)
		expect(4, false)
		w.stop(2)
		w.soon("a controller", func() bool {
			_, err := w.try(1, "CREATE STREAM IF NOT EXISTS s (n INT) WITH (PARTITIONS = 1)")
			return err == nil
		})
		grow(1)
		ends := w.member(1).table.Load().Topics["totals"].Ends
		if got := fmt.Sprint(ends[len(ends)-1]); got != fmt.Sprintf("{[0 2 1] [%d 2 1]}", int64(math.MaxInt64)) {
			w.t.Errorf("the last ends are %s", got)
		}
	})
}
