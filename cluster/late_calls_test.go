//go:build node || integration

package cluster

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/task"
)

// latePorts delay writes, commits or trims, as a network may.
type latePorts struct {
	task.Ports
	holds func(what string) bool
	held  chan func()
}

func (p latePorts) Send(id task.ID, s task.Send, done func(task.Sent)) {
	p.late(s.Topic, func() { p.Ports.Send(id, s, done) })
}

func (p latePorts) Commit(id task.ID, c task.Commit, done func(task.Committed)) {
	p.late("commit", func() { p.Ports.Commit(id, c, done) })
}

func (p latePorts) Trim(id task.ID, t task.Trim) { p.late("trim", func() { p.Ports.Trim(id, t) }) }

func (p latePorts) late(what string, call func()) {
	if p.holds(what) {
		p.held <- call
	} else {
		call()
	}
}

// withLateCalls keeps back the calls of one kind that node 3 makes while holds is set.
func withLateCalls(t *testing.T, what string, f func(w *hosts, holds *atomic.Bool, held chan func())) {
	var holds atomic.Bool
	held := make(chan func(), 1000)
	withHosts(t, 1, func(w *hosts) { f(w, &holds, held) }, func(n int, c *Config) {
		c.taskPorts = func(p task.Ports) task.Ports {
			return latePorts{p, func(is string) bool { return n == 3 && is == what && holds.Load() }, held}
		}
	})
}

// Goal: what a node sent before it was cut off, and what arrives after its tasks have moved, is rejected and counted.
// Method: each kind of call is kept back until then. But for outputs the new owner is paused: they are rejected before it has
// written anything.
func TestLateCallsAreFenced(t *testing.T) {
	integration.Only(t)
	for name, c := range map[string]struct {
		what, call string
		first      bool // the task has made none before
	}{
		"output": {salesOut.Name, "write", false}, "changelog": {"app-last-changelog", "write", false},
		"commit": {"commit", "commit", false}, "first commit": {"commit", "commit", true}, "trim": {"trim", "trim", true},
	} {
		t.Run(name, func(t *testing.T) {
			withLateCalls(t, c.what, func(w *hosts, holds *atomic.Bool, held chan func()) {
				tasks := salesTasks
				if c.what == "trim" {
					tasks *= 2
					w.build(func(s salesStream) salesStream {
						topology.GroupBy(s, serde.String, func(k, _ string) string { return k }).Count(topology.KV("again", serde.String, serde.Int64))
						return s
					})
				}
				w.run(2, 3)
				if w.shared(0, tasks/2, tasks/2); !c.first {
					w.sell(1, "x")
					w.counted(w.member(1))
				}
				synctest.Wait()
				holds.Store(true)
				w.sell(1, "x")
				w.until("three calls", func() bool { return len(held) == 3 })
				w.ok(w.member(1).PauseApp(w.ctx, "app"))
				w.cut(3, true)
				w.until("the move", func() bool { return w.member(2).ListApps()[0].Running == tasks })
				if c.what == salesOut.Name {
					w.ok(w.member(1).ResumeApp(w.ctx, "app"))
					w.counted(w.member(1))
				}
				holds.Store(false)
				w.cut(3, false)
				w.until("its return", func() bool { return w.member(2).ListApps()[0].Tasks == tasks/2 })
				refused := func() float64 { return w.metric(3, `millstream_task_fenced_total{app="app",call="`+c.call) }
				before := refused() // the other calls that the earlier task attempts had in flight
				for range 3 {
					(<-held)()
				}
				w.until("three refusals", func() bool { return refused() >= before+3 })
			})
		})
	}
}

// Goal: when a host is lost, just the records since the last commits of its tasks are done again. Method: three records for each
// key: one that is committed, one whose commit the lost host does not get out, and one afterwards. Count how often each is seen.
func TestOnlyUncommittedIsRepeated(t *testing.T) {
	integration.Only(t)
	withLateCalls(t, "commit", func(w *hosts, holds *atomic.Bool, held chan func()) {
		w.build(func(s salesStream) salesStream {
			return s.Filter(func(k, v string) bool { fmt.Fprintf(&w.log, "seen %s %s\n", k, v); return true })
		})
		committed := func() bool {
			d, err := w.member(1).Client().DescribeApp(w.ctx, "app", false)
			return err == nil && d.LagRecords == 0
		}
		w.run(2, 3)
		w.shared(0, 3, 3)
		w.sell(1, "before")
		w.until("the first commits", committed)
		holds.Store(true)
		w.sell(1, "open")
		w.until("three commits", func() bool { return len(held) == 3 })
		was := w.table()
		w.cut(3, true)
		w.shared(0, 6, 0)
		w.sell(1, "after")
		w.until("the last commits", committed)
		for k := range salesKeys {
			want := map[string]int{"before": 1, "open": 1, "after": 1}
			if ownerOf(was, k) == 3 {
				want["open"] = 2
			}
			for v, times := range want {
				if n := w.logged(fmt.Sprintf("seen %d %s\n", k, v)); n != times {
					w.t.Errorf("key %d: %q was seen %d times, want %d", k, v, n, times)
				}
			}
		}
		holds.Store(false)
		w.cut(3, false)
		w.shared(0, 3, 3)
	})
}
