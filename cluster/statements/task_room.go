package statements

import (
	"github.com/millstream-io/millstream/cluster/internal/taskroom"
	"github.com/millstream-io/millstream/topology/plan"
)

// GraphsOf lists the topologies of the persistent queries, also of paused ones. e may be nil. It does not block. It is not a method,
// because Engine's methods are public API.
func GraphsOf(e *Engine) (all []*plan.Graph) {
	if e == nil {
		return nil
	}
	for _, graphs := range e.compiled.Load().writers {
		all = append(all, graphs...)
	}
	return all
}

// roomForTasks refuses a candidate whose tasks do not fit into memory beside those of the draft.
func (b *binder) roomForTasks(n *candidate, g *plan.Graph) error {
	if b.before != nil {
		return nil // a headless file comes from the operator, and its node must start
	}
	r := taskroom.Request{Graph: g, Apps: map[string]*plan.Graph{}, Topics: b.topics}
	for app, q := range b.draft.queries {
		r.Apps[app] = b.graphOf(q)
	}
	if old := b.draft.producerOf(n.Sink.Name); n.Beside && old != nil {
		r.Replaces = old.App
	}
	b.graphs[&n.query] = g
	return b.ports.TaskRoom.Check(r)
}

// graphOf returns nil for a query that has ended, or does not compile here.
func (b *binder) graphOf(q *query) *plan.Graph {
	if q.Ended {
		return nil
	}
	if g := b.graphs[q]; g != nil {
		return g
	}
	var p *program
	if h := b.engine.hosting(q); h != nil {
		p = h.plan
	} else {
		p, _ = b.engine.compileOne(q, &failures{}) // the reconciler reports the error
	}
	if p != nil {
		b.graphs[q] = p.Topology.Graph()
	}
	return b.graphs[q]
}
