package operator

import (
	"errors"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var (
	errWideRow = errors.New(expr.WhyOverBudget + "; select fewer or shorter texts")
	errLongSet = errors.New("set-returning functions build more than 32 MiB of rows from one row; filter such rows out first")
)

// Map computes at most one row from a row; nil drops it. After an error the row is left out.
type Map func(row.Row) (row.Row, error)

// Project returns the Map of a select list; see Select.
func Project(exprs []expr.Compiled, metered bool) Map { return Select(exprs, metered).Map }

// Filter returns the Map of a condition.
func Filter(condition expr.Compiled, metered bool) Map {
	return func(r row.Row) (row.Row, error) {
		in := r
		if metered {
			in = expr.Metered(r)
		}
		switch kept := condition.Eval(in).True(); {
		case expr.OverBudget(in):
			return nil, errWideRow
		case !kept:
			return nil, nil
		}
		return r, nil
	}
}

// Apply implements Operator.
func (m Map) Apply(t *Task, c Change) { t.Emit(m.change(t, c)) }

func (m Map) change(t *Task, c Change) Change {
	if c.Old != nil {
		c.Old, _ = m(c.Old) // an error was reported when the row was added
	}
	if c.New != nil {
		c.New, t.Rejected = m(c.New)
	}
	return c
}

// Rows is the Map as a FlatMap.
func (m Map) Rows(r row.Row) ([]row.Row, error) {
	out, err := m(r)
	if out == nil {
		return nil, err
	}
	return []row.Row{out}, nil
}

// FlatMap computes any number of rows from a row.
type FlatMap func(row.Row) ([]row.Row, error)

// Unnest returns the FlatMap of a rel.Unnest whose output has width columns.
func Unnest(sets []expr.Set, width int, ordinality, outer bool) FlatMap {
	return func(r row.Row) (all []row.Row, err error) {
		in, open := expr.Metered(r), make([]func(row.Row) bool, len(sets))
		for i, s := range sets {
			open[i] = s.Open(in)
		}
		for bytes := 0; bytes <= expr.MaxRowBytes && !expr.OverBudget(in); {
			out, more := make(row.Row, width), false
			rest := out[copy(out, r):]
			for i, s := range sets {
				if open[i] != nil && open[i](rest) {
					more = true
				} else {
					open[i] = nil
					clear(rest[:len(s.Columns)])
				}
				rest = rest[len(s.Columns):]
			}
			switch {
			case !more && outer && len(all) == 0:
				return []row.Row{out}, nil
			case !more:
				return all, nil
			case ordinality:
				rest[0] = row.FromInt(int64(len(all) + 1))
			}
			all, bytes = append(all, out), bytes+valueBytes*width+textBytes(out[len(r):])
		}
		return nil, errLongSet
	}
}

// Apply implements Operator.
func (m FlatMap) Apply(t *Task, c Change) {
	var before, after []row.Row
	if c.Old != nil {
		before, _ = m(c.Old) // an error was reported when the row was added
	}
	if c.New != nil {
		after, t.Rejected = m(c.New)
	}
	emitHeld(t, len(c.Row()), before, after)
}

// Memo runs a FlatMap that may give another result each time. It stores the results of each row, to retract exactly those.
type Memo struct {
	Map   FlatMap
	Width int // of the output

	results multiset
	group   []byte
}

// Apply implements Operator.
func (m *Memo) Apply(t *Task, c Change) {
	var before, after []row.Row
	if c.Old != nil {
		m.group = exactKey(m.group, c.Old)
		m.results.open(t, m.group, 0).each(func(e *entry) bool {
			for _, packed := range row.FromText(e.packed()).Parts() {
				before = append(before, t.unpack(packed.Text, m.Width))
			}
			e.count--
			return false
		})
	}
	if c.New != nil {
		after, t.Rejected = m.Map(c.New)
		var e entry
		for _, r := range after {
			e.key = row.AppendPacked(e.key, row.Pack(r...))
		}
		m.group = exactKey(m.group, c.New)
		m.results.open(t, m.group, 0).add(e, 1)
	}
	emitHeld(t, len(c.Row()), before, after)
}
