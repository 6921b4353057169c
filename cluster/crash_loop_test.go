//go:build node || integration

package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/expr"
)

// copyNode is one node in fake time, on which a query and a sink read the topic "s".
type copyNode struct {
	*Member
	t     *testing.T
	dir   string
	stuck atomic.Bool // both block on a record
}

func (n *copyNode) ok(errs ...error) {
	n.t.Helper()
	if err := errors.Join(errs...); err != nil {
		n.t.Fatal(err)
	}
}

type stuckSink struct{ stuck *atomic.Bool }

func (stuckSink) Open(context.Context, []connect.Partition) error { return nil }
func (stuckSink) Close() error                                    { return nil }

func (s stuckSink) Write(ctx context.Context, _ []connect.Record) error {
	if s.stuck.Load() {
		<-ctx.Done()
	}
	return ctx.Err()
}

func (n *copyNode) start() {
	hold := sql.Func("hold", func(v int32) int32 {
		if n.stuck.Load() {
			<-time.After(time.Hour)
		}
		return v
	})
	sink := connect.Plugin{
		Name: "stuck", Guarantee: connect.AtLeastOnce, ValueConverter: "json",
		Sink: func(connect.Task) connect.Sink { return stuckSink{&n.stuck} },
	}
	var err error
	n.Member, err = Start(n.t.Context(), Config{
		DataDir: n.dir, SQL: &statements.Config{Functions: []expr.Function{hold}}, Connect: &worker.Config{Plugins: []connect.Plugin{sink}},
	})
	n.ok(err)
	<-time.After(3 * time.Second)
}

func withCopyNode(t *testing.T, f func(n *copyNode)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := &copyNode{t: t, dir: t.TempDir()}
		n.start()
		defer func() { n.ok(n.Close()); <-time.After(2 * time.Hour) }()
		n.sql("CREATE STREAM s (v INT) WITH (PARTITIONS = 1); CREATE STREAM copy AS SELECT hold(v) AS v FROM s")
		_, _, err := n.Connect().Put(t.Context(), caller.Who{}, "out", map[string]string{"connector.class": "stuck", "topics": "s"})
		n.ok(err)
		<-time.After(3 * time.Second)
		f(n)
	})
}

func (n *copyNode) sql(text string) statements.Result {
	n.t.Helper()
	results, err := n.SQL().Execute(n.t.Context(), statements.Request{Text: text})
	n.ok(err)
	return results[len(results)-1]
}

func (n *copyNode) write(value string) {
	_, err := n.Client().Produce(n.t.Context(), client.Record{Topic: "s", Value: []byte(value)})
	n.ok(err)
}

// die starts the node again from a copy of its directory, as a kill would have left it. between runs when the old one has ended.
func (n *copyNode) die(between func()) {
	synctest.Wait()
	left := filepath.Join(n.t.TempDir(), "data")
	n.ok(os.CopyFS(left, os.DirFS(n.dir)))
	_ = n.Close() // its task may hang
	between()
	n.dir = left
	n.start()
}

func (n *copyNode) states() string {
	q := n.sql("SHOW QUERIES").Queries[0]
	c, err := n.Connect().Status(n.t.Context(), caller.Who{}, "out")
	n.ok(err)
	return fmt.Sprintf("%s %s; %s; %s", q.State, c.Tasks[0].State, q.Why, c.Tasks[0].Reason)
}

// Goal: a query and a connector whose node dies three times without their progress start paused, say why, and continue by
// themselves. Deaths with progress between them, or without input, never count. Method: the node restarts from copies of its
// directory.
func TestCrashLoopPauses(t *testing.T) {
	withCopyNode(t, func(n *copyNode) {
		running := func(when string) {
			if got := n.states(); !strings.HasPrefix(got, "RUNNING RUNNING") {
				n.t.Fatalf("%s: %s", when, got)
			}
		}
		for range 4 {
			n.die(func() {})
			running("without input")
		}
		for range 4 { // each incarnation begins with a record waiting, commits it, and hangs at the next
			n.stuck.Store(true)
			n.write(`{"v":1}`)
			n.die(func() { n.stuck.Store(false) })
			running("with progress")
		}
		n.stuck.Store(true)
		n.write(`{"v":2}`)
		for range 3 { // the incarnation that ends first has made progress
			n.die(func() {})
			running("before the third death without progress")
		}
		n.die(func() { n.stuck.Store(false) })
		if got := n.states(); !strings.HasPrefix(got, "PAUSED PAUSED") || strings.Count(got, "died 3 times in a row") != 2 {
			n.t.Fatal(got)
		}
		<-time.After(40 * time.Second)
		running("after the backoff")
		if left, err := os.ReadDir(filepath.Join(n.dir, "attempts")); len(left) > 0 || n.sql("EXPLAIN copy").Queries[0].LagRecords > 0 {
			n.t.Errorf("they have not caught up: %v, %v", left, err)
		}
	})
}

// Goal: dead letters show as degraded in the lists, the cluster's state and the metrics, for an hour; the node stays healthy. Lag shows in
// records and seconds. Method: a record that neither a query nor a sink can read; then both hang.
func TestDegradedAndLagAreVisible(t *testing.T) {
	withCopyNode(t, func(n *copyNode) {
		told := func() string {
			page := httptest.NewRecorder()
			n.MetricsHandler().ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
			state, err1 := n.Client().ClusterState(n.t.Context())
			c, err2 := n.Connect().Status(n.t.Context(), caller.Who{}, "out")
			n.ok(err1, err2)
			return fmt.Sprintf("listed %v; status %v; state %v\n%s", n.ListApps()[0].Degraded, c.Degraded, state.Degraded, page.Body)
		}
		expect := func(parts ...string) {
			n.t.Helper()
			text := told()
			for _, part := range parts {
				if !strings.Contains(text, part) {
					n.t.Errorf("no %q in %.600s", part, text)
				}
			}
		}
		n.write("{private")
		<-time.After(time.Second)
		expect("listed 1 record: decode error, dead-letter (s/0@0: ", "status 1 record: dead letter (",
			"state [{application sql-copy-1 1 record: decode error, dead-letter false 0} {connector out 1 record: dead letter false 0}]",
			`millstream_app_degraded_records{app="sql-copy-1",reason="decode error, dead-letter"} 1`,
			`millstream_connect_degraded_records{connector="out",reason="dead letter",task="0"} 1`)
		if reasons := n.status.Unready(n.t.Context()); len(reasons)+len(n.status.Notes()) > 0 {
			n.t.Error(reasons, n.status.Notes())
		}
		<-time.After(app.DegradedFor)
		if text := told(); !strings.HasPrefix(text, "listed ; status ; state []") || strings.Contains(text, "degraded_records{") {
			n.t.Errorf("an hour later: %.200s", text)
		}
		n.write(`{"v":1}`)
		<-time.After(time.Second)
		n.stuck.Store(true)
		for range 3 {
			n.write(`{"v":1}`)
		}
		expect(`millstream_app_lag_records{app="sql-copy-1"} 3`, `millstream_task_watermark_timestamp_seconds{app="sql-copy-1",task="0_0"}`)
		<-time.After(5 * time.Second)
		expect(`millstream_app_lag_seconds{app="sql-copy-1"} 5`, `millstream_group_lag_records{group="connect-out"} 3`,
			`millstream_group_lag_seconds{group="connect-out"} 5`)
		<-time.After(time.Hour) // for the function to return
		n.stuck.Store(false)
	})
}
