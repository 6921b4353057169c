package legacy

import (
	"context"
	"errors"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// maxRecordBytes bounds what one record may write to topics and state stores. Overlapping windows and joins multiply a row.
const maxRecordBytes = 128 << 20

var errWideRow = errors.New(expr.WhyOverBudget + "; select fewer or shorter texts")

// mayExceed reports whether the query has enough expressions to exceed the budget of a row.
func (q *query) mayExceed() bool { return q.builders*expr.MaxResultBytes > expr.MaxRowBytes }

// meter gives a row its budget. Every row of a join passes here, so it also ends an interrupted task.
func (q *query) meter(r row.Row) row.Row {
	checkpoint.Check(q.tasks.Check).Poll()
	if !q.mayExceed() {
		return r
	}
	return expr.Metered(r)
}

// passesWhere evaluates WHERE. A row that exceeds the budget is an error, since it is unknown whether it would have passed.
func (q *query) passesWhere(r row.Row) (bool, error) {
	if q.where == nil {
		return true, nil
	}
	r = q.meter(r)
	kept := q.where.Eval(r).True()
	if expr.OverBudget(r) {
		return false, errWideRow
	}
	return kept, nil
}

// filtered adds the node of WHERE to a stream.
func (p *planner) filtered(s stream, keep func(key, row.Row) bool) stream {
	if !p.mayExceed() {
		return s.Filter(keep)
	}
	return topology.TryFilter(s, func(_ context.Context, r record) (bool, error) { return p.passesWhere(r.Value) })
}

// project evaluates the items of SELECT. A column that is selected many times costs nothing here, but does when the row is written.
func (q *query) project(r row.Row) (row.Row, error) {
	r = q.meter(r)
	out, bytes := evaluate(q.outputs, r), 0
	for i := range out {
		bytes += len(out[i].Text)
	}
	if bytes > expr.MaxRowBytes || expr.OverBudget(r) {
		return nil, errWideRow
	}
	return out, nil
}

// projected adds the node of SELECT.
func (p *planner) projected(s stream) stream {
	return topology.TryMapValues(s, func(_ context.Context, r record) (row.Row, error) { return p.project(r.Value) })
}
