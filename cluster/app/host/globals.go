package host

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/global"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// startGlobals starts the actors of an application's global tables. If one fails, the application ends. The returned function
// stops them and waits until their state stores are closed.
func (h *Host) startGlobals(v *view) (stop func()) {
	var globalActors []actors.Ref
	ended := make(chan struct{}, len(v.graph.Globals))
	for _, s := range v.graph.Globals {
		log := h.c.Logger.With("app", v.graph.App, "store", s.Name, "topic", s.Node.Topic)
		// The number distinguishes it from the actor of an earlier Run, which may still be closing its state store.
		ref, err := h.c.System.Activate(global.KindName, fmt.Sprint(task.GlobalName(v.graph.App, s.Name), "/", h.activations.Add(1)), 1)
		if err != nil {
			h.tell(v, leave{err})
			break
		}
		globalActors = append(globalActors, ref)
		ref.Ask(h.c.Now().Add(forEver), h.keep(v, s, log), func(_ any, err error) {
			defer func() { ended <- struct{}{} }()
			switch {
			case err == nil:
			case v.ctx.Err() == nil:
				h.tell(v, leave{err})
			case !h.closing(): // the next open will detect any damage
				log.Warn("rows not closed in good order", "err", err)
			}
		})
	}
	v.globalActors.Store(&globalActors)
	v.tellGlobals(global.Changed{}) // the host actor could not notify them until now
	return func() {
		v.revoke()
		v.tellGlobals(global.Halt{})
		for range globalActors {
			<-ended
		}
	}
}

func (h *Host) keep(v *view, s *plan.Store, log *slog.Logger) global.Keep {
	return global.Keep{
		Config: task.GlobalConfig{
			App: v.graph.App, Store: s, Copy: v.globals[s.Name], States: h.c.States,
			Retried: func(err error) { log.Warn("global table tries again", "err", err) },
			Wiped:   func(why error) { log.Warn("global table given up: it is read anew", "err", why) },
		},
		Ports:      h.Ports(v.ctx, Placed{App: v.graph.App}),
		Partitions: func() int { return h.partitions(s.Node.Topic) },
	}
}

func (v *view) tellGlobals(m any) {
	if globalActors := v.globalActors.Load(); globalActors != nil {
		for _, ref := range *globalActors {
			ref.Tell(m)
		}
	}
}

// wipeFormerGlobals deletes the databases of global tables that the topology no longer keeps on disk.
func (h *Host) wipeFormerGlobals(g *plan.Graph, there []string) {
	for _, name := range there {
		if slices.ContainsFunc(g.Globals, func(s *plan.Store) bool { return !s.InMemory && task.GlobalName(g.App, s.Name) == name }) {
			continue
		}
		if err := h.c.States.Wipe(name); err != nil {
			h.c.Logger.Warn("rows of a former global table not deleted", "app", g.App, "rows", name, "err", err)
		}
	}
}

// globalConfigs returns the settings of a topic that is created for a global table. The topic keeps the newest value of every
// key.
func globalConfigs(g *plan.Graph, topic string) map[string]string {
	if !slices.Contains(g.GlobalTopics(), topic) {
		return nil
	}
	return map[string]string{keyCleanup: "compact"}
}

// globalView returns the rows of a global table, which are all in partition 0. Error: fault.TaskNotRunning.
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

// describeGlobals describes the global tables. With countRows it counts the rows that the local copies have so far.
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
