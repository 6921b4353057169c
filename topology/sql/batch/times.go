package batch

import (
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/micros"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// readTimes is read with the query's precision. The rows of a table may come from a state store, which has all their microseconds.
func (q *query) readTimes(r Request, emit sink) error {
	if q.scope.Times == expr.Micros || !r.Source.Table {
		return q.read(r, emit)
	}
	var slots []int
	for slot, field := range r.Fields {
		if field < len(r.Source.Columns) && micros.Any(r.Source.Columns[field].Type, micros.IsTime) {
			slots = append(slots, slot)
		}
	}
	if slots == nil {
		return q.read(r, emit)
	}
	var out row.Row
	return q.read(r, func(in row.Row) error {
		out = append(out[:0], in...)
		for _, slot := range slots {
			out[slot] = expr.Millis.Fit(r.Source.Columns[r.Fields[slot]].Type, in[slot])
		}
		return emit(out)
	})
}
