package task_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/task"
)

// pressures is a task.Watcher that keeps the backpressure of all Steps.
type pressures struct {
	seen map[task.Backpressure]bool
	last task.Backpressure
}

func (p *pressures) Counted(c *task.Counts) { p.seen[c.Backpressure], p.last = true, c.Backpressure }
func (*pressures) Tracing(time.Time) bool   { return false }
func (*pressures) Traced(*task.Trace)       {}

// Goal: a task says what it waits for, and nothing once it can continue. Method: no room for outputs, none for changed rows, and a
// table that is never known to be complete. tests/jobs provokes the other causes.
func TestBackpressure(t *testing.T) {
	joining := func(b *topology.Builder) {
		table := topology.From(b, topology.NewTopic("rows", serde.String, serde.Int64)).ToTable(highest)
		topology.JoinTable(topology.From(b, numbers), table, func(a, b int64) int64 { return a + b }, topology.TableFirst()).To(results)
	}
	for _, c := range []struct {
		want          task.Backpressure
		build         func(*topology.Builder)
		unsent, dirty int
		lasts         bool
	}{
		{build: keeping, lasts: true},
		{want: task.Backpressure{Cause: task.ByOutput, Topic: "results"}, build: keeping, unsent: 1},
		{want: task.Backpressure{Cause: task.ByCommit}, build: keeping, dirty: 1},
		{want: task.Backpressure{Cause: task.ByTable, Topic: "numbers"}, build: joining, lasts: true},
	} {
		w, p := newStateWorld(t, nil, c.build), &pressures{seen: map[task.Backpressure]bool{}}
		w.tune = func(cfg *task.Config) {
			cfg.MaxUnsentBytes, cfg.MaxDirtyBytes = c.unsent, c.dirty
			task.Watch(cfg, p)
		}
		for n := range 10 {
			w.put("numbers", fmt.Sprint(n), 1000, 1, 2)
		}
		w.start()
		w.advance(time.Second)
		if !p.seen[c.want] || (p.last == c.want) != c.lasts || c.want.Cause == task.NoBackpressure && len(p.seen) > 1 {
			t.Errorf("want %+v: saw %+v, and %+v last", c.want, p.seen, p.last)
		}
	}
}
