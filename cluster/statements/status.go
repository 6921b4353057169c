package statements

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
)

// The states of a persistent query; see QueryReport.
const (
	Running    = "RUNNING"
	Paused     = "PAUSED"
	Starting   = "STARTING"
	CatchingUp = "CATCHING_UP"
	Failing    = "ERROR"
)

// transitionTimeout is how long a statement waits for queries to start or stop.
const transitionTimeout = 15 * time.Second

// stateOf returns the state of a query, with the reason. h may be nil; r is the nodes' report on its application.
func stateOf(q *query, h *hosted, r app.Report) (state, why string) {
	if why, stopped := strings.CutPrefix(q.Paused, stoppedPrefix); stopped {
		return Failing, why
	}
	if q.Paused != "" {
		return Paused, q.Paused
	}
	if h == nil {
		return Starting, ""
	}
	if why := h.held.Load(); why != nil {
		return Paused, *why
	}
	if why := h.crashLoopReason.Load(); why != nil && *why != "" {
		if slices.ContainsFunc(r.Tasks, func(t app.Task) bool { return t.State == app.TaskRunning }) {
			return Running, "on other nodes only: " + *why
		}
		return Paused, *why
	}
	if h.outgrown() {
		return Starting, ""
	}
	if why := h.lastError.Load(); why != nil {
		return Failing, *why
	}
	if q.Takeover.holds() {
		return q.Takeover.state()
	}
	if why := h.waits.Load(); why != nil {
		return Starting, *why
	}
	for _, t := range r.Tasks {
		if t.State == app.TaskFailed || t.State == app.TaskRestarting && t.Error != "" {
			return Failing, fmt.Sprintf("task %s is %s: %s", t.Task, t.State, t.Error)
		}
	}
	switch {
	case r.Paused && q.Materialized:
		return Paused, "as application " + q.App + "; resume that, or if a source has got more partitions, finish any upgrade and wait"
	case r.Paused:
		return Paused, "as application " + q.App + "; resume that, or if a source has got more partitions, create the query again"
	case !h.runs() || len(r.Tasks) == 0 || slices.ContainsFunc(r.Tasks, func(t app.Task) bool { return t.State != app.TaskRunning }):
		return Starting, ""
	case q.catchingUp():
		return CatchingUp, ""
	}
	return Running, ""
}

func (q *query) catchingUp() bool { return q.Beside || q.Filling || q.Trails }

func reportOf(d app.Description) app.Report {
	r := app.Report{Name: d.Name, Paused: d.State == app.Paused}
	for _, t := range d.Tasks {
		r.Tasks = append(r.Tasks, t.Task)
	}
	return r
}

// settled reports whether all tasks of an application exist, run the same topology, and have committed an offset for each input
// that starts at the latest record.
func settled(d app.Description, g *plan.Graph) bool {
	tasks := 0
	for _, sub := range d.Subs {
		tasks += sub.Tasks
	}
	if len(d.Tasks) < tasks || slices.ContainsFunc(d.Hosts, func(h app.Host) bool { return h.Fingerprint != d.Hosts[0].Fingerprint }) {
		return false
	}
	for _, t := range d.Tasks {
		if t.State != app.TaskRunning || len(t.Inputs) == 0 {
			return false
		}
		for _, in := range t.Inputs {
			latest := slices.ContainsFunc(g.Nodes, func(n *plan.Node) bool { return n.Topic == in.Topic && n.Start == plan.StartLatest })
			if latest && in.Committed < 0 {
				return false
			}
		}
	}
	return true
}

// poll calls done until it returns true, and returns false if ctx ends first.
func poll(ctx context.Context, done func() bool) bool {
	policy := backoff.Policy{Min: time.Millisecond, Max: 100 * time.Millisecond}
	return backoff.Retry(ctx, policy, func() (bool, error) { return !done(), nil }) == nil
}

// awaitStart waits until a query runs, and otherwise returns a note.
func (e *Engine) awaitStart(ctx context.Context, name string) (notes []string) {
	poll(ctx, func() bool {
		c, _ := e.catalog()
		q := c.queries[name]
		if notes = nil; q == nil || q.Ended {
			return true
		}
		h := e.hosting(q)
		var d app.Description
		if h != nil && h.runs() {
			d, _ = e.ports.Port.DescribeApp(ctx, engineCaller, name, false) // after an error, d has no tasks
		}
		switch state, why := stateOf(q, h, reportOf(d)); state {
		case Failing, Paused:
			notes = []string{fmt.Sprintf("query %s is %s: %s", q.ID, state, why)}
			return true
		case Starting:
			if why != "" {
				notes = []string{fmt.Sprintf("query %s is still starting: %s", q.ID, why)}
				return false
			}
		case Running, CatchingUp:
			if settled(d, h.plan.Topology.Graph()) {
				h.forgetReport() // it may say that the query is starting
				return true
			}
		}
		notes = []string{fmt.Sprintf("query %s is still starting; SHOW QUERIES tells when it runs", q.ID)}
		return false
	})
	return notes
}

// awaitStop waits until no node runs an application, and otherwise returns a note.
func (e *Engine) awaitStop(ctx context.Context, name string) []string {
	if poll(ctx, func() bool {
		_, err := e.ports.Port.App(engineCaller, name)
		return errors.Is(err, fault.UnknownApp)
	}) {
		return nil
	}
	return []string{fmt.Sprintf("application %s has not stopped on all nodes yet", name)}
}
