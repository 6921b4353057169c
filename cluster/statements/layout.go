package statements

import (
	"github.com/millstream-io/millstream/topology/sql/dataflow"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// layOut compiles a new query in the layout with which it has the state of a predecessor, or else in the newest that all nodes know.
func (r *resolver) layOut(q *dataflow.Query, n *candidate) error {
	newest := q.Layout
	if r.ports.KnowDatabaseTypes() != nil {
		newest = dataflow.FirstLayout
	}
	for _, old := range r.predecessors(syntax.Name{Text: q.Sink.Name}, r.insertInto, relationalPlanner) {
		stored, err := old.inflated()
		if err == nil && stored.Layout != newest && r.compileIn(stored.Layout, q, n) == nil && n.program.State == old.State {
			return nil
		}
	}
	return r.compileIn(newest, q, n)
}

func (r *resolver) compileIn(layout int, q *dataflow.Query, n *candidate) (err error) {
	q.Layout, q.OrdersLookups, q.OrdersMovedKeys = layout, false, false
	if n.program, err = compileDataflow(q, n.env, dataflowOptions(n.options())); err != nil {
		return err
	}
	if err := r.orderLookups(q, n); err != nil {
		return err
	}
	return r.orderMovedKeys(q, n)
}
