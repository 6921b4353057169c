//go:build node || integration

package cluster

import (
	"context"
	"fmt"
	nethttp "net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/cluster/internal/status"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// lanes is a source of three sequences, which its tasks share. Each continues by one at every Read, up to last.
type lanes struct {
	task connect.Task
	last *atomic.Uint64
	at   [3]uint64
}

func lanesUpTo(last *atomic.Uint64) *worker.Config {
	return &worker.Config{Plugins: []connect.Plugin{{
		Name: "lanes", Guarantee: connect.ExactlyOnce, Keys: []connect.Key{{Name: "fail"}}, ValueConverter: "string",
		Tasks:  func(_ connect.Config, limit int) int { return min(limit, 3) },
		Source: func(t connect.Task) connect.Source { return &lanes{task: t, last: last} },
	}}}
}

func (l *lanes) Open(_ context.Context, from connect.Resume) error {
	for n := range l.at {
		l.at[n] = from.Positions[strconv.Itoa(n)].At[0]
	}
	if why := l.task.Config["fail"]; why != "" {
		return fmt.Errorf("it fails for %s", why)
	}
	return nil
}

func (l *lanes) Read(context.Context) (all []connect.Record, _ error) {
	<-time.After(70 * time.Millisecond)
	for n := l.task.Number; n < len(l.at); n += l.task.Count {
		if l.at[n] < l.last.Load() {
			l.at[n]++
			all = append(all, connect.Record{
				Topic: l.task.Connector, Value: data.Text(fmt.Sprint(n, "/", l.at[n])),
				Position: connect.Position{Where: strconv.Itoa(n), At: connect.Mark{l.at[n]}},
			})
		}
	}
	return all, nil
}

func (*lanes) Acked(context.Context, []connect.Position) error { return nil }
func (*lanes) Close() error                                    { return nil }

// connectTrio is three nodes with the plugin "lanes" in fake time.
type connectTrio struct {
	sqlTrio
	last atomic.Uint64
}

func (w *connectTrio) put(n int, name string, tasks int) {
	w.t.Helper()
	config := map[string]string{"connector.class": "lanes", "tasks.max": strconv.Itoa(tasks)}
	if _, _, err := w.member(n).Connect().Put(w.ctx, caller.Who{}, name, config); err != nil {
		w.t.Fatal(err)
	}
}

// spreadOver waits until node n finds that all tasks run, on the given number of nodes.
func (w *connectTrio) spreadOver(n, members int) {
	w.t.Helper()
	w.soon(fmt.Sprint("tasks on ", members, " nodes"), func() bool {
		all, err := w.member(n).Connect().List(w.ctx, caller.Who{}, false, true)
		on := map[string]bool{}
		for _, c := range all {
			for _, t := range c.Status.Tasks {
				if on[t.WorkerID] = true; t.State != report.Running {
					return false
				}
			}
		}
		return err == nil && len(on) == members
	})
}

// hasEachOnce reads a topic until it has all of the three lanes, and then to its end.
func (w *connectTrio) hasEachOnce(n int, topic string) {
	w.t.Helper()
	k := w.member(n).Client().Consumer()
	defer k.Close()
	if err := k.Assign(w.ctx, topic, client.FromEarliest()); err != nil {
		w.t.Fatal(err)
	}
	seen := map[string]bool{}
	for len(seen) < 3*int(w.last.Load()) {
		polled, err := k.Poll(w.ctx)
		if err != nil {
			w.t.Fatalf("%d records have come: %v", len(seen), err)
		}
		for _, r := range polled {
			if seen[string(r.Value)] {
				w.t.Fatalf("%s is there twice", r.Value)
			}
			seen[string(r.Value)] = true
		}
	}
}

// Goal: tasks spread over the nodes, and a source loses and repeats nothing when one is cut off, comes back or leaves, or when
// the number of tasks changes; any node answers for all. Method: fake time; the source is at work at each change.
func TestConnectorsMoveWithTheirMembers(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
		defer cancel()
		w := &connectTrio{sqlTrio: sqlTrio{ctx: ctx}}
		w.trio = newNodes(t, 3, 1, func(_ int, c *Config) { c.Connect = lanesUpTo(&w.last) })
		defer w.close()
		w.until("the vote of all", func() bool { return w.voters() == 3 })
		w.put(2, "a", 3)
		w.last.Add(20)
		w.spreadOver(3, 3)
		if apps := w.member(2).cluster.ListApps(own.Who); len(apps) > 0 {
			t.Errorf("applications: %v", apps)
		}
		for _, change := range []struct {
			do      func()
			members int
		}{
			{func() { w.cut(record.MemberID(1), true) }, 2}, {func() { w.cut(record.MemberID(1), false) }, 3},
			{func() { w.put(3, "a", 1) }, 1}, {func() { w.put(1, "a", 3) }, 3}, {func() { w.stop(3) }, 2}, {func() { w.start(3) }, 3},
		} {
			w.last.Add(20)
			<-time.After(330 * time.Millisecond)
			change.do()
			w.spreadOver(2, change.members)
		}
		w.last.Add(1) // after any duplicates
		w.hasEachOnce(2, "a")
		if _, err := w.member(1).Connect().Restart(ctx, caller.Who{}, "a", report.Restart{}); err != nil {
			t.Error(err)
		}
		if _, err := w.member(3).Connect().Delete(ctx, caller.Who{}, "a", false); err != nil {
			t.Error(err)
		}
		w.last.Store(0)
		for n := range 8 {
			w.put(1, fmt.Sprint("single-", n), 1)
		}
		w.spreadOver(1, 3)
	})
}

// Goal: a connector that makes no progress is in the metrics and a note of a node that stays healthy; one whose owner is deleted
// pauses.
// Method: a source that cannot open, in fake time.
func TestTroubleOfAConnectorIsTold(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ok := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		ctx, s := t.Context(), Security{AdminPassword: "the admin's password", SuperUsers: []string{"ann"}}
		m, err := Start(ctx, Config{DataDir: t.TempDir(), Connect: lanesUpTo(new(atomic.Uint64)), Security: s})
		ok(err)
		defer func() { ok(m.Close()) }()
		ok(m.Client().SetPassword(ctx, "ann", "the password of ann"))
		ann := m.protection.AccessTable().User("ann")
		who := caller.Who{Principal: &caller.Principal{Name: "ann", Life: ann.Life, Super: true}}
		_, _, err = m.Connect().Put(ctx, who, "a", map[string]string{"connector.class": "lanes", "fail": "a private reason"})
		ok(err)
		<-time.After(status.FailingWarnAfter + time.Second)
		metrics := httptest.NewRecorder()
		m.metrics.Handler().ServeHTTP(metrics, httptest.NewRequest(nethttp.MethodGet, "/metrics", nil))
		told := fmt.Sprint(m.status.Notes(), metrics.Body)
		for _, want := range []string{
			"task 0 of connector a has made no progress", `millstream_connect_task_state{connector="a",state="RUNNING",task="0"} 1`,
			`millstream_connect_failing_seconds{connector="a",task="0"} 3`, "millstream_member_tasks 0",
		} {
			if !strings.Contains(told, want) || strings.Contains(told, "private") || len(m.status.Unready(ctx)) > 0 {
				t.Errorf("%s is not told so: %v, %v", want, m.status.Notes(), m.status.Unready(ctx))
			}
		}
		ok(m.Client().DeleteUser(ctx, "ann"))
		<-time.After(time.Minute)
		status, err := m.Connect().Status(ctx, caller.Who{}, "a")
		if status.Connector.State != report.Paused || !strings.Contains(status.Connector.Reason, "deleted") {
			t.Errorf("%+v, %v", status, err)
		}
	})
}
