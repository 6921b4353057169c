package statements

// A running query reads the states of actors in the format of its plan, and an application may come back with another serde. Each node
// keeps asking for the serdes that queries depend on, so that the status needs no request.

import (
	"context"

	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
)

// watchSerdes runs until Stop.
func (e *Engine) watchSerdes() {
	e.watch(func() (again bool, _ error) {
		for _, q := range e.read.Load().live(anyQuery) {
			again = e.renewSerdes(e.ctx, q) || again
		}
		return again, nil
	})
}

// renewSerdes reports whether a query reads states. It blocks.
func (e *Engine) renewSerdes(ctx context.Context, q *query) (readsStates bool) {
	for _, in := range q.Inputs {
		if sqlsource.HasActorStates(in) && q.reads(in.Name) {
			e.reportedSerde(ctx, in.Topic)
			readsStates = true
		}
	}
	return readsStates
}

// misreadStates describes an input whose application has last reported another format than the query's, or returns "".
func (e *Engine) misreadStates(q *query) string {
	for _, in := range q.Inputs {
		if !sqlsource.HasActorStates(in) || in.ValueFormat == actorBytes || !q.reads(in.Name) {
			continue
		}
		last, _ := e.serdes.Load(in.Topic)
		if report, _ := last.(serdeReport); report.format() != "" && report.format() != in.ValueFormat {
			return "topic " + in.Topic + " has the format " + report.format() + ", not " + in.ValueFormat +
				"; drop the view or query, and create it again"
		}
	}
	return ""
}
