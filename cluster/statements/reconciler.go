package statements

import (
	"context"
	"fmt"
	"runtime/debug"

	"github.com/millstream-io/millstream/cluster/internal/reconcile"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql"
)

// reconcilerKind is the kind of the actor that makes the queries running on this node match the catalog.
const reconcilerKind = "sql"

// compiled is one catalog as this node has compiled it. It is immutable.
type compiled struct {
	catalog *catalog
	hosted  map[string]*hosted       // by application
	writers map[string][]*plan.Graph // by the topic that they write
}

func (e *Engine) newReconciler() *reconcile.Reconciler {
	return reconcile.New(reconcile.Config{
		System: e.ports.System, Kind: reconcilerKind, Desired: e.desiredRuns,
		Changed: func() <-chan struct{} {
			_, changed := e.ports.Definitions(definitionKind)
			return changed
		},
	})
}

// desiredRuns publishes the compiled queries, and returns those that are authorized and not paused, by application. Compiling calls
// user-defined formats, and takes long for a large catalog.
func (e *Engine) desiredRuns() map[string]reconcile.Job {
	c, _ := e.catalog()
	all, jobs := e.compiled.Load(), map[string]reconcile.Job{}
	if all.catalog != c || all.outgrown() {
		all = e.compileAll(c)
	}
	for app, h := range all.hosted {
		if q := c.queries[app]; h.plan != nil && e.permitted(q, h) && q.Paused == "" && !q.Takeover.holds() {
			jobs[app] = reconcile.Job{Key: h, Run: func(ctx context.Context) { e.keepRunning(ctx, q, h) }}
		}
	}
	e.compiled.Store(all)
	return jobs
}

// compileAll compiles the queries that are new or changed, and keeps the others as they are published.
func (e *Engine) compileAll(c *catalog) *compiled {
	if err := c.unreadable(); err != nil {
		e.ports.Logger.Warn("definitions of sql are left out", "err", err)
	}
	all := map[string]*hosted{}
	for _, q := range c.live(anyQuery) {
		all[q.App] = e.hosting(q)
		if all[q.App] != nil && !all[q.App].outgrown() {
			continue
		}
		h := &hosted{recipe: q.recipe, failures: &failures{}}
		var err error
		h.plan, err = e.compileOne(q, h.failures)
		if err != nil {
			why := fmt.Sprintf("this node cannot compile it: %v", err)
			h.plan = nil
			h.lastError.Store(&why)
			if e.ctx.Err() == nil { // otherwise Stop has interrupted it
				e.ports.Logger.Error("query does not compile", "query", q.ID, "app", q.App, "err", err)
			}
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
	env := sql.Env{Formats: e.formats, Functions: e.config.Functions, Failed: e.onFailure(q.App, f), Interrupted: e.ctx.Err}
	return q.compile(env, e.cluster(q.App))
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
