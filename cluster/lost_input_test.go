//go:build node || integration

package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: after its input has lost its end, a query reads each new record once, and health names it and a group. Method: 5 of 10
// records are lost to damage, or to a power cut. While the query is paused, the log grows to less than its offset,
// to exactly that, or beyond.
func TestQueryAfterLostInput(t *testing.T) {
	for _, meanwhile := range []int64{0, 5, 8} {
		for _, powerCut := range []bool{false, true} {
			t.Run(fmt.Sprint(meanwhile, ",powerCut=", powerCut), func(t *testing.T) {
				operate(t, 1, func(nodes *trio) { loseInput(&sqlTrio{trio: nodes, ctx: nodes.t.Context()}, meanwhile, powerCut) },
					func(_ int, c *Config) { c.SQL = &statements.Config{} })
			})
		}
	}
}

func loseInput(w *sqlTrio, meanwhile int64, powerCut bool) {
	check := func(err error) {
		if w.t.Helper(); err != nil {
			w.t.Fatal(err)
		}
	}
	sell := func(n, amount int64) {
		for range n {
			w.do(1, fmt.Sprintf("INSERT INTO sales VALUES ('a', %d)", amount))
		}
	}
	sums := func(want int64) {
		w.t.Helper()
		w.within(time.Minute, fmt.Sprint("the sum ", want), func() (any, bool) {
			var got firstColumn
			_, err := w.member(1).SQL().Query(w.ctx, statements.Request{Text: "SELECT total FROM totals"}, &got)
			return fmt.Sprint(got, err), err == nil && got.sum == want
		})
	}
	files, policy := "long/0*", "durable"
	if powerCut {
		files, policy = "relaxed", "interval"
	}
	topic := client.NewTopic{Name: "sales", Partitions: 1, Configs: map[string]string{"flush.policy": policy}}
	_, err := w.member(1).Client().CreateTopic(w.ctx, topic)
	check(err)
	id := w.do(1, strings.Replace(sqlSales, "= 3", "= 1, KAFKA_TOPIC = 'sales'", 1)+sqlTotals).QueryID
	sell(5, 1)
	w.stop(1)
	if powerCut { // it does not undo an election
		w.start(1)
		sums(5)
	}
	buckets, err := filepath.Glob(filepath.Join(w.dirs[1], "log", files))
	older := w.t.TempDir()
	check(errors.Join(err, os.CopyFS(older, os.DirFS(buckets[0]))))
	if !powerCut {
		w.start(1)
	}
	sell(5, 1)
	sums(10)
	check(errors.Join(w.commitSales("ahead", 10), w.commitSales("behind", 2)))
	if powerCut {
		w.do(1, "PAUSE "+id)
	}
	w.stop(1)
	check(errors.Join(os.RemoveAll(buckets[0]), os.CopyFS(buckets[0], os.DirFS(older))))
	if powerCut {
		w.undoCleanStop()
	} else {
		acceptLostInput(w, id)
	}
	w.start(1)
	sell(meanwhile, 100)
	w.do(1, "RESUME "+id)
	hasLostFive := func() (any, bool) {
		d := w.state(1).Degraded
		return d, len(d) == 1 && d[0].Degraded.Records == 5
	}
	w.within(time.Minute, "the degraded state", hasLostFive)
	sums(10 + 100*meanwhile)
	w.stop(1)
	w.start(1)
	sell(1, 1000)
	sums(1010 + 100*meanwhile)
	w.within(time.Minute, "the same count after a restart", hasLostFive)
	w.awaitHealth(1, 1, "group reset NAME --topic sales:0 --to-offset 5 --execute")
	w.awaitHealth(1, 1, "queries: ahead, sql-totals-1 ")
}

func (w *sqlTrio) commitSales(group string, at record.Offset) error {
	o := client.GroupOffset{TopicPartition: client.TopicPartition{Topic: "sales"}, Offset: at}
	return w.member(1).Client().SetGroupOffsets(w.ctx, group, o)
}

// undoCleanStop makes the notes of node 1 show a power cut, which saves no progress.
func (w *trio) undoCleanStop() {
	w.writeFile(1, "recovery/running", "another boot")
	w.removeFolder(1, "recovery/losses.json")
}

// acceptLostInput pauses the query once it waits, and lets the next start accept the loss.
func acceptLostInput(w *sqlTrio, id string) {
	w.start(1)
	w.within(time.Minute, "the wait for a repair", func() (any, bool) {
		d, _ := w.member(1).cluster.DescribeApp(w.ctx, own.Who, "sql-totals-1", false)
		text, _ := json.Marshal(d)
		return string(text), strings.Contains(string(text), "waits for its repair")
	})
	w.do(1, "PAUSE "+id)
	w.stop(1)
	w.adjust = append(w.adjust, func(_ int, c *Config) { c.AcceptLoss = true })
}

// Goal: every node names the connectors that fail or wait and the queries in ERROR, and stays healthy. Method: sources that cannot
// open, and a view whose input is deleted.
func TestHealthNamesConnectorsAndQueries(t *testing.T) {
	operate(t, 3, func(nodes *trio) {
		w := &sqlTrio{trio: nodes, ctx: nodes.t.Context()}
		w.until("the vote of all", func() bool { return w.voters() == 3 })
		w.do(1, "CREATE STREAM s (id INT) WITH (KAFKA_TOPIC = 's', PARTITIONS = 1); CREATE MATERIALIZED VIEW v AS SELECT count(*) n FROM s")
		put := func(name, class, fail string) {
			_, _, err := w.member(1).Connect().Put(w.ctx, caller.Who{}, name, map[string]string{"connector.class": class, "fail": fail})
			if err != nil {
				w.t.Fatal(err)
			}
		}
		put("good", "lanes", "")
		if said := fmt.Sprint(w.state(1).Checks); strings.Contains(said, "connector") || strings.Contains(said, "query") {
			w.t.Errorf("while all works: %s", said)
		}
		put("slow", "lanes", "now")
		put("bad", "broken", "")
		put("uneasy", "warning", "")
		if err := w.member(1).Client().DeleteTopic(w.ctx, "s"); err != nil {
			w.t.Fatal(err)
		}
		for n := 1; n <= 3; n++ {
			w.awaitHealth(n, 0, "connector bad has a failed task")
			w.awaitHealth(n, 0, "connector slow has a task that waits")
			w.awaitHealth(n, 0, "connector uneasy has a task that warns")
			w.awaitHealth(n, 0, "query VIEW_V_1 is in the state ERROR")
		}
	}, func(_ int, c *Config) {
		c.SQL, c.Connect = &statements.Config{}, lanesUpTo(new(atomic.Uint64))
		p := c.Connect.Plugins[0]
		p.Name, p.Source = "broken", func(connect.Task) connect.Source { return &brokenSource{} }
		warning := c.Connect.Plugins[0]
		warning.Name, warning.Source = "warning", func(t connect.Task) connect.Source { return warningSource{c.Connect.Plugins[0].Source(t)} }
		c.Connect.Plugins = append(c.Connect.Plugins, p, warning)
	})
}

type warningSource struct{ connect.Source }

func (warningSource) Warnings() []string { return []string{"a table waits"} }

type brokenSource struct{ lanes }

func (*brokenSource) Open(context.Context, connect.Resume) error {
	return connect.Fatal(errors.New("refused"))
}
