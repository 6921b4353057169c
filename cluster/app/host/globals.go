package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// topicPause is the time between two looks for the topic of a global table that is not there yet.
const topicPause = 10 * time.Millisecond

// beside runs work on a goroutine of its own for as long as an application is here; an error ends the application. It returns what
// waits for the end, which the end of view.ctx brings about.
func (h *Host) beside(v *view, work func() error) (wait func()) {
	over := make(chan struct{})
	go func() {
		defer close(over)
		if err := work(); err != nil {
			h.tell(v, leave{err})
		}
	}()
	return func() { <-over }
}

// accompany keeps the copies of an application's global tables, and watches a bounded run. It returns what ends that, and waits until
// the rows are closed.
func (h *Host) accompany(v *view) (stop func()) {
	var waits []func()
	if v.graph.Bounded {
		waits = append(waits, h.beside(v, func() error { return h.watchRun(v) }))
	}
	for _, s := range v.graph.Globals {
		waits = append(waits, h.beside(v, func() error { return h.keepGlobal(v, s) }))
	}
	return func() {
		v.revoke()
		for _, wait := range waits {
			wait()
		}
	}
}

// keepGlobal carries out what a task.Global wants. It blocks on the disk.
func (h *Host) keepGlobal(v *view, s *plan.Store) error {
	log := h.c.Logger.With("app", v.graph.App, "store", s.Name, "topic", s.Node.Topic)
	g := task.NewGlobal(task.GlobalConfig{
		App: v.graph.App, Store: s, Copy: v.globals[s.Name], States: h.c.States,
		Retried: func(err error) { log.Warn("global table tries again", "err", err) },
		Wiped:   func(why error) { log.Warn("global table given up: it is read anew", "err", why) },
	})
	ports, answers := h.Ports(v.ctx, Placed{App: v.graph.App}), make(chan task.Input, task.MaxGlobalRequests)
	deliver := func(in task.Input) {
		if answers <- in; v.ctx.Err() != nil {
			discard(answers)
		}
	}
	alarm := time.NewTimer(0)
	defer alarm.Stop()
	defer discard(answers)
	defer func() {
		if err := g.Close(); err != nil { // whoever opens them next finds what is wrong
			log.Warn("rows not closed in good order", "err", err)
		}
	}()
	for partitions := 0; ; {
		var in task.Input = task.Tick{}
		if is := h.partitions(s.Node.Topic); is != partitions {
			partitions, in = is, task.Described{Partitions: is}
		} else {
			select {
			case in = <-answers:
			case <-alarm.C:
			case <-v.ctx.Done():
				return nil
			}
		}
		e, err := g.Step(h.c.Now(), in)
		if err != nil {
			return err
		}
		e.Carry(ports, v.graph.App, deliver)
		if partitions == 0 {
			alarm.Reset(topicPause)
		} else if !e.Wake.IsZero() {
			alarm.Reset(e.Wake.Sub(h.c.Now()))
		}
	}
}

// discard gives back the bytes of answers that nobody takes any more.
func discard(answers chan task.Input) {
	for {
		select {
		case in := <-answers:
			task.Discard(in)
		default:
			return
		}
	}
}

// globalsOf names the databases of global tables that an application has here. It blocks on the disk.
func (h *Host) globalsOf(name string) (all []string, err error) {
	states, err := h.c.States.List()
	for _, s := range states {
		if of, _, ok := task.ParseGlobalName(s.Task); ok && of == name {
			all = append(all, s.Task)
		}
	}
	return all, err
}

// wipeFormerGlobals deletes the rows of global tables that a topology no longer keeps on the disk.
func (h *Host) wipeFormerGlobals(g *plan.Graph) {
	all, err := h.globalsOf(g.App)
	for _, name := range all {
		if !slices.ContainsFunc(g.Globals, func(s *plan.Store) bool { return !s.InMemory && task.GlobalName(g.App, s.Name) == name }) {
			err = errors.Join(err, h.c.States.Wipe(name))
		}
	}
	if err != nil {
		h.c.Logger.Warn("rows of former global tables not deleted", "app", g.App, "err", err)
	}
}

// globalConfigs are those of a topic that is made for a global table: it keeps the newest value of every key.
func globalConfigs(g *plan.Graph, topic string) map[string]string {
	if !slices.Contains(g.GlobalTopics(), topic) {
		return nil
	}
	return map[string]string{keyCleanup: "compact"}
}

// globalView is the rows of a global table, which are all in partition 0. Error: fault.TaskNotRunning.
func (t *queried) globalView() (*task.View, error) {
	if rows := t.app.globals[t.store.Name].View(); rows != nil {
		return rows, nil
	}
	return nil, t.globalNotRead()
}

func (t *queried) globalNotRead() error {
	r := t.app.globals[t.store.Name].Loaded()
	return fault.New(fault.TaskNotRunning, "global table %q of %q is being read from topic %s, %d offsets are left",
		t.store.Name, t.app.graph.App, t.store.Node.Topic, r.End-r.Next).WithHint("ask again in a moment")
}

// describeGlobals tells of the global tables; with countRows of the copies here, as far as they have been read.
func (v *view) describeGlobals(ctx context.Context, countRows bool) (all []app.Store, err error) {
	for _, s := range v.graph.Globals {
		d := describeStore(s)
		d.Kind, d.Changelog = plan.GlobalKind, s.Node.Topic
		if rows := v.globals[s.Name].View(); countRows && rows != nil {
			if d.Rows, d.Bytes, err = countIn(ctx, rows, s); err != nil {
				return nil, fmt.Errorf("count the rows of %s: %w", s.Node, err)
			}
		}
		all = append(all, d)
	}
	return all, nil
}
