package statements

import (
	"context"
	"fmt"
	"maps"
	"math"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql"
)

// The actor kind of the reconciler, and the name of its one activation.
const (
	reconcilerKind = "sql"
	reconcilerName = "reconciler"
)

// reconcilerRestarts never gives up: no other node can start and stop the queries of this node.
var reconcilerRestarts = supervise.Policy{
	Restarts: math.MaxInt, Within: 10 * time.Minute, Pause: 100 * time.Millisecond, MaxPause: 30 * time.Second, Jitter: 0.2,
}

// reconciler is the actor that makes the queries running on this node match the catalog. Each pass compares the whole desired state
// with the whole actual state, so a new incarnation needs no history. The actual state is Engine.active, which outlives a crash:
// queries keep running while the reconciler restarts.
type reconciler struct {
	e       *Engine
	stepper *actors.Stepper[reconcile, desired]
}

// reconcile requests a pass, because the metadata has changed or a run has ended. Requests that arrive during a pass share the next.
type reconcile struct{}

// compiled is one catalog as this node has compiled it. It is immutable.
type compiled struct {
	catalog *catalog
	hosted  map[string]*hosted       // by application
	writers map[string][]*plan.Graph // by the topic that they write
}

// desired is the result of a pass.
type desired struct {
	*compiled
	runnable map[string]*hosted // by application: compiled, authorized and not paused
}

// run is the goroutine that keeps a query running.
type run struct {
	of     *hosted
	cancel context.CancelFunc
	done   atomic.Bool
}

func (e *Engine) newReconciler(actors.Identity) actors.Actor {
	r := &reconciler{e: e}
	r.stepper = actors.NewStepper(actors.Steps[reconcile, desired]{
		Receive: r.receive, Step: r.findDesired, Apply: r.apply,
		OnPanic: func(reason any, stack []byte) error {
			return fmt.Errorf("panic while reconciling queries: %v\n%s", reason, stack)
		},
		Close: func() error { return nil }, // a pass holds nothing open
	})
	return r.stepper
}

// forwardChanges sends the reconciler a message for each version of the metadata, until Stop. A message that is dropped during a
// restart does no harm, because every incarnation begins with a pass.
func (e *Engine) forwardChanges(to actors.Ref) {
	for {
		_, changed := e.ports.Definitions(definitionKind)
		to.Tell(reconcile{})
		select {
		case <-changed:
		case <-e.life.Done():
			return
		}
	}
}

func (r *reconciler) receive(c actors.Context, m any) {
	switch m.(type) {
	case actors.Started, reconcile:
		r.stepper.Push(reconcile{})
	default:
		c.Unknown(m)
	}
}

// findDesired runs on the pool: compiling calls user-defined formats, and takes long for a large catalog.
func (r *reconciler) findDesired(_ time.Time, _ []reconcile, d *desired) error {
	c, _ := r.e.catalog()
	d.compiled, d.runnable = r.e.compiled.Load(), map[string]*hosted{}
	if d.catalog != c {
		d.compiled = r.e.compileAll(c)
	}
	for app, h := range d.hosted {
		if q := c.queries[app]; h.plan != nil && r.e.permitted(q, h) && q.Paused == "" {
			d.runnable[app] = h
		}
	}
	return nil
}

// apply publishes the compiled queries, then stops and starts runs.
func (r *reconciler) apply(c actors.Context, d desired, err error) {
	if err != nil {
		c.Fail(err)
		return
	}
	e := r.e
	e.compiled.Store(d.compiled)
	maps.DeleteFunc(e.active, func(_ string, r *run) bool { return r.done.Load() })
	stop, start := planRuns(e.active, d.runnable)
	for _, app := range stop {
		e.active[app].cancel()
	}
	for _, app := range start {
		if e.life.Err() == nil {
			e.active[app] = e.startRun(d.catalog.queries[app], d.runnable[app], c.Self())
		}
	}
}

// planRuns decides which applications to stop and which to start. It is pure. A query whose plan has changed is only stopped: it
// starts in a later pass, after its old run has ended, because an application cannot run twice on a node.
func planRuns(active map[string]*run, runnable map[string]*hosted) (stop, start []string) {
	for _, app := range slices.Sorted(maps.Keys(active)) {
		if runnable[app] != active[app].of {
			stop = append(stop, app)
		}
	}
	for _, app := range slices.Sorted(maps.Keys(runnable)) {
		if active[app] == nil {
			start = append(start, app)
		}
	}
	return stop, start
}

// startRun gives a query a goroutine and not a worker of the pool, because Ports.Run blocks for as long as the query runs.
func (e *Engine) startRun(q *query, h *hosted, reconciler actors.Ref) *run {
	ctx, cancel := context.WithCancel(e.life)
	r := &run{of: h, cancel: cancel}
	e.runs.Go(func() {
		defer cancel()
		e.keepRunning(ctx, q, h)
		r.done.Store(true)
		reconciler.Tell(reconcile{})
	})
	return r
}

// compileAll compiles the queries that are new or changed, and keeps the others as they are published.
func (e *Engine) compileAll(c *catalog) *compiled {
	if err := c.unreadable(); err != nil {
		e.ports.Logger.Warn("definitions of sql are left out", "err", err)
	}
	all := map[string]*hosted{}
	for _, q := range c.live(anyQuery) {
		all[q.App] = e.hosting(q)
		if all[q.App] != nil {
			continue
		}
		h := &hosted{recipe: q.recipe, failures: &failures{}}
		var err error
		h.plan, err = e.compileOne(q, h.failures)
		if err != nil {
			why := fmt.Sprintf("this node cannot compile it: %v", err)
			h.plan = nil
			h.lastError.Store(&why)
			e.ports.Logger.Error("query does not compile", "query", q.ID, "app", q.App, "err", err)
		}
		all[q.App] = h
	}
	writers := map[string][]*plan.Graph{}
	for _, q := range c.live(func(q *query) bool { return all[q.App].plan != nil }) {
		writers[q.Sink.Topic] = append(writers[q.Sink.Topic], all[q.App].plan.Topology.Graph())
	}
	return &compiled{catalog: c, hosted: all, writers: writers}
}

// compileOne turns a panic, for example of a user-defined format, into the error of that query. Otherwise every pass would fail, and no
// other query could start or stop.
func (e *Engine) compileOne(q *query, f *failures) (_ *program, err error) {
	defer func() {
		if reason := recover(); reason != nil {
			e.ports.Logger.Error("panic while compiling a query", "query", q.ID, "app", q.App, "panic", reason, "stack", string(debug.Stack()))
			err = fmt.Errorf("panic: %v", reason)
		}
	}()
	return q.compile(sql.Env{Formats: e.formats, Functions: e.config.Functions, Failed: f.count})
}

// permitted reports whether a query's owner has all required permissions, and records the one that is missing.
func (e *Engine) permitted(q *query, h *hosted) bool {
	for _, r := range permissionsToRun(q, h.plan.Topology.Graph()) {
		if err := e.ports.Allows(q.owner, r.op, topicNamed(r.topic)); err != nil {
			why := "until its owner has the permission again: " + err.Error()
			if h.held.Swap(&why) == nil {
				e.ports.Logger.Warn("query paused: its owner lacks a permission", "query", q.ID, "app", q.App, "user", q.owner.Name, "err", err)
			}
			return false
		}
	}
	if h.held.Swap(nil) != nil {
		e.ports.Logger.Info("query has its permissions again", "query", q.ID, "app", q.App, "user", q.owner.Name)
	}
	return true
}
