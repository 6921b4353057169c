package sql

import (
	"context"
	"errors"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// maxRecordBytes is how much one record may write to topics and stores: windows that overlap, and joins, multiply a row.
const maxRecordBytes = 128 << 20

var errWideRow = errors.New(expr.WhyOverBudget + "; select fewer or shorter texts")

// meter gives a row its budget, unless the query has too few expressions to exceed that.
func (q *query) meter(r row.Row) row.Row {
	if q.builders*expr.MaxResultBytes <= expr.MaxRowBytes {
		return r
	}
	return expr.Metered(r)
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
