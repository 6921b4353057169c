//go:build node || integration

package cluster_test

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// calling passes values on by Async, as the application "skips". f is called with each.
func calling(t *testing.T, f func(ctx context.Context, value string) error, opts ...topology.Option) *topology.Topology {
	t.Helper()
	b := topology.NewBuilder("skips")
	topology.Async(topology.From(b, topology.NewTopic("in", serde.String, serde.String)), "call", 4,
		func(ctx context.Context, r topology.Record[string, string]) (string, error) {
			return r.Value, f(ctx, r.Value)
		}, opts...).
		To(topology.NewTopic("out", serde.String, serde.String))
	return built(t, b)
}

// callsLog is a log that a test reads while it is written.
type callsLog struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *callsLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *callsLog) has(words string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.text.String(), words)
}

// withCalls runs f in fake time, with a node that has the topics "in" and "out".
func withCalls(t *testing.T, f func(t *testing.T, m *cluster.Member, log *callsLog)) {
	synctest.Test(t, func(t *testing.T) {
		log := new(callsLog)
		m := clustertest.Start(t, cluster.Config{DataDir: t.TempDir(), Logger: slog.New(slog.NewTextHandler(log, nil))})
		makeTopics(t, m, 1, "in", "out")
		f(t, m, log)
	})
}

// Goal: a stop does not hang on calls. One that honours its context has returned when Run does, and one that does not is
// reported; both count as lag, and are made again. Method: fake time; calls that never end in the first run.
func TestStopWithSlowCalls(t *testing.T) {
	withCalls(t, func(t *testing.T, m *cluster.Member, log *callsLog) {
		var returned atomic.Bool
		deaf := make(chan struct{})
		defer close(deaf)
		r := run(m, calling(t, func(ctx context.Context, v string) error {
			switch v {
			case "minds":
				<-ctx.Done()
				returned.Store(true)
			case "deaf":
				<-deaf
			}
			return ctx.Err()
		}))
		put(t, m, "in", 0, "minds", "deaf", "quick")
		await(t, m, "out", "quick")
		<-time.After(time.Second) // fake: all is committed
		if d, err := m.DescribeApp(testContext(t), "skips", false); err != nil || d.LagRecords != 3 || d.Tasks[0].Inputs[0].Committed < 3 {
			t.Errorf("%+v, %v", d, err)
		}
		begin := time.Now()
		stopRun(t, r)
		if took := time.Since(begin); took > 3*time.Second || !returned.Load() || !log.has("calls outlive their task") {
			t.Errorf("the stop took %s; the call has returned: %t", took, returned.Load())
		}
		r = run(m, calling(t, func(context.Context, string) error { return nil }))
		once(t, "after a stop", await(t, m, "out", "minds", "deaf"), 3)
		stopRun(t, r)
	})
}

// Goal: a call ends at its timeout, and a panic in one ends task attempts until the record is skipped, though the committed
// offset is past it. Method: fake time; a record whose first attempt hangs and whose others panic.
func TestPanicInACall(t *testing.T) {
	withCalls(t, func(t *testing.T, m *cluster.Member, _ *callsLog) {
		feedKey(t, m, "a", "panic!", "b")
		var timedOut atomic.Bool
		r := run(m, calling(t, func(ctx context.Context, v string) error {
			if v == "panic!" && timedOut.Swap(true) {
				panic("it is poison")
			} else if v == "panic!" {
				<-ctx.Done()
			}
			return ctx.Err()
		}, topology.CallTimeout(time.Second)))
		for tick := time.Tick(100 * time.Millisecond); ; {
			<-tick
			if a, err := m.AppReport("skips"); err == nil && len(a.Tasks) == 1 && a.Tasks[0].State == app.TaskRestarting {
				if at := a.Tasks[0]; at.Topic != "in" || at.Offset != 1 || !strings.Contains(at.Error, "it is poison") {
					t.Errorf("crashed: %+v", at)
				}
				break
			}
		}
		if s := skipAt(t, m, 1, true); s.Committed != 3 {
			t.Errorf("skipped: %+v", s)
		}
		once(t, "behind the record", await(t, m, "out", "a", "b"), 2)
		await(t, m, "skips-dead-letter", "panic!")
		stopRun(t, r)
	})
}

// Goal: a bounded run returns when its last call has, long after its offset is at the end. Method: fake time, calls of seconds.
func TestBoundedRunWaitsForCalls(t *testing.T) {
	withCalls(t, func(t *testing.T, m *cluster.Member, _ *callsLog) {
		put(t, m, "in", 0, "a", "b")
		b := topology.NewBuilder("bounded")
		in := topology.From(b, topology.NewTopic("in", serde.String, serde.String), topology.Between(topology.AtStart(), topology.AtEnd()))
		topology.Async(in, "call", 1, func(_ context.Context, r topology.Record[string, string]) (string, error) {
			<-time.After(5 * time.Second)
			return r.Value, nil
		}).To(topology.NewTopic("out", serde.String, serde.String))
		if err := m.Run(testContext(t), built(t, b)); err != nil {
			t.Fatal(err)
		}
		once(t, "after the run", await(t, m, "out", "a", "b"), 2)
	})
}
