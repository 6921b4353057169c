package operator

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// Over stores all rows of each partition in their order, and lets Compute evaluate the window functions over a slice of
// them. If no result depends on a row further than Reach away, a change affects only the results within Reach of its row,
// and those depend only on the rows within twice the reach. So Apply reads these rows, computes them once with the changed
// row and once without, and emits the difference.
//
// Example: LAG(v) has a Reach of 1. A partition has the rows 10, 20, 40 and 50, and 30 is inserted.
//
//	without 30  (20, 10)            (40, 20)
//	with 30     (20, 10)  (30, 20)  (40, 30)
//
// (20, 10) is in both and is not emitted. The rows 10 and 50 are read only as neighbours. Their own results are not
// compared, since Compute has not seen all that those depend on.
//
// Special cases:
//   - An update is a delete and then an insert, which may be in different partitions. One difference covers both, so a
//     result that the delete changes and the insert restores is not emitted.
//   - The delete of a row that is not stored, because it has expired, is counted and emits nothing.
//   - Reading or computing more than MaxChangeBytes of rows fails the task.

// Over computes window functions over rows that change or arrive in any order. As a Grouped it recomputes a whole partition. As an
// Operator it recomputes only the neighbours of a changed row, which needs Reach.
type Over struct {
	Key   Key
	Order Order
	Width int // of the input
	// Compute returns the results of the calls for each row of a sorted partition.
	Compute func([]row.Row) ([]row.Row, error)
	// Reach is the most rows before or after its own that a result depends on.
	Reach int

	rows  sortedRows
	group []byte
}

// Update implements Grouped.
func (o *Over) Update(t *Task, group []byte, c Change) { o.rows.update(t, group, o.Order, c) }

// Results implements Grouped.
func (o *Over) Results(t *Task, group []byte) []row.Row {
	const allRows = MaxChangeBytes // no list of rows can be that long
	return o.compute(t, o.read(t, group, nil, 1, allRows))
}

// read returns at most limit rows; see multiset.walk.
func (o *Over) read(t *Task, group, from []byte, direction, limit int) []row.Row {
	var list rowList
	o.rows.open(t, group, 0).walk(0, 0, from, direction, func(e *entry) bool {
		r := t.unpack(e.packed(), o.Width)
		for range e.count {
			if len(list.rows) == limit || !list.add(t, r) {
				return false
			}
		}
		return true
	})
	return list.rows
}

// compute returns the rows with their results appended.
func (o *Over) compute(t *Task, rows []row.Row) []row.Row {
	if len(rows) == 0 || t.Err != nil {
		return nil
	}
	results, err := o.Compute(rows)
	t.Fail(err)
	var out rowList
	for i, result := range results {
		if !out.add(t, concat(rows[i], result)) {
			break
		}
	}
	return out.rows
}

// Apply implements Operator.
func (o *Over) Apply(t *Task, c Change) {
	var before, after []row.Row
	for _, half := range [...]Change{{Old: c.Old}, {New: c.New}} {
		if half.Row() != nil {
			halfBefore, halfAfter := o.around(t, half)
			before = append(before, halfBefore...)
			after = append(after, halfAfter...)
		}
	}
	emitDifference(t, before, after)
}

// around applies an insert or a delete, and returns the results within Reach of its row before and after that.
func (o *Over) around(t *Task, c Change) (before, after []row.Row) {
	r := c.Row()
	o.group = o.Key.Append(o.group[:0], r)
	at := o.Order.entry([]byte{}, r, r).key // never nil, which walk would take for no start
	lower := o.read(t, o.group, at, -1, 2*o.Reach)
	upper := o.read(t, o.group, at, 1, 2*o.Reach+1) // for a delete, the first is the row itself
	slices.Reverse(lower)
	o.Update(t, o.group, c)
	if c.Old != nil {
		if wasStored := len(upper) > 0 && slices.Equal(upper[0], r); !wasStored {
			return nil, nil
		}
		upper = upper[1:]
	}
	without := o.compute(t, slices.Concat(lower, upper))
	with := o.compute(t, slices.Concat(lower, []row.Row{r}, upper))
	// The neighbours within Reach are without[from:to].
	from := max(len(lower)-o.Reach, 0)
	to := len(lower) + min(len(upper), o.Reach)
	switch {
	case t.Err != nil:
		return nil, nil
	case c.Old != nil:
		return with[from : to+1], without[from:to]
	}
	return without[from:to], with[from : to+1]
}
