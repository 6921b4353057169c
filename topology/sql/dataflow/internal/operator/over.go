package operator

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
)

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
	return o.compute(t, o.read(t, group, nil, 1, MaxChangeBytes))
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
			b, a := o.around(t, half)
			before, after = append(before, b...), append(after, a...)
		}
	}
	emitDifference(t, before, after)
}

// around applies an insert or a delete, and returns the results within Reach of its row before and after that. They depend on the
// rows within twice the reach.
func (o *Over) around(t *Task, c Change) (before, after []row.Row) {
	r := c.Row()
	o.group = o.Key.Append(o.group[:0], r)
	at := o.Order.entry([]byte{}, r, r).key
	lower, upper := o.read(t, o.group, at, -1, 2*o.Reach), o.read(t, o.group, at, 1, 2*o.Reach+1)
	slices.Reverse(lower)
	if o.Update(t, o.group, c); c.Old != nil {
		if len(upper) == 0 || !slices.Equal(upper[0], r) {
			return nil, nil // it has expired
		}
		upper = upper[1:]
	}
	without, with := o.compute(t, slices.Concat(lower, upper)), o.compute(t, slices.Concat(lower, []row.Row{r}, upper))
	from, to := max(len(lower)-o.Reach, 0), len(lower)+min(len(upper), o.Reach)
	switch {
	case t.Err != nil:
		return nil, nil
	case c.Old != nil:
		return with[from : to+1], without[from:to]
	}
	return without[from:to], with[from : to+1]
}
