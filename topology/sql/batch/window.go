package batch

import (
	"cmp"
	"iter"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// WindowStarts yields the start of each tumbling or hopping window that contains a time, in ascending order.
func WindowStarts(w *rel.Window, ms int64) iter.Seq[int64] {
	return func(yield func(int64) bool) {
		advance := cmp.Or(w.AdvanceMs, w.SizeMs)
		sinceLast := ((ms%advance-w.OffsetMs%advance)%advance + advance) % advance
		if sinceLast >= w.SizeMs {
			return
		}
		for age := sinceLast + (w.SizeMs-1-sinceLast)/advance*advance; age >= 0; age -= advance {
			if !yield(saturatingAdd(ms, -age)) || row.IsInfinite(row.Timestamp, row.FromInt(ms)) {
				return
			}
		}
	}
}

func (q *query) window(n *rel.Node, op *rel.Window, at place) operator {
	out := make(row.Row, len(n.Columns))
	send := func(emit sink, r row.Row, start, end int64) error {
		return q.send(emit, append(append(out[:0], r...), row.FromInt(start), row.FromInt(end)))
	}
	if op.Session {
		return q.partitioned("SESSION", n.Inputs[0], at, op.PartitionBy, ascending([]int{op.Time}), func(rows []row.Row, emit sink) error {
			for len(rows) > 0 && rows[0][op.Time].Set { // NULLs are last
				count, start, end := firstSession(op, rows)
				for _, r := range rows[:count] {
					if err := send(emit, r, start, end); err != nil {
						return err
					}
				}
				rows = rows[count:]
			}
			return nil
		})
	}
	input := q.compile(n.Inputs[0], at)
	return func(emit sink) error {
		return input(func(r row.Row) error {
			if !r[op.Time].Set {
				return nil
			}
			for start := range WindowStarts(op, r[op.Time].Int()) {
				if start < 0 && q.scope.Dialect == syntax.KSQL && n.Columns[op.Time].Type.Kind == row.BigInt && r[op.Time].Int() >= 0 {
					continue // as in Kafka Streams, no window of a record starts before 1970
				}
				if err := send(emit, r, start, saturatingAdd(start, op.SizeMs)); err != nil {
					return err
				}
			}
			return nil
		})
	}
}

// firstSession returns the number of rows and the bounds of the first session in rows, which are ordered by time.
func firstSession(op *rel.Window, rows []row.Row) (count int, start, end int64) {
	start = rows[0][op.Time].Int()
	for end = start; count < len(rows); count++ {
		next := rows[count][op.Time]
		if !next.Set || next.Int() > saturatingAdd(end, op.SizeMs) {
			break
		}
		end = next.Int()
	}
	if !op.EndsAtLastRow {
		end = saturatingAdd(end, op.SizeMs)
	}
	return count, start, end
}
