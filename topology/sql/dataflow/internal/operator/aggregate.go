package operator

import (
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// Aggregate is GROUP BY. It stores for each group its number of rows, its values and the state of the calls.
type Aggregate struct {
	Key         Key
	Accumulator *Accumulator
	// Always means that there is no GROUP BY, and a result even without rows. Partition 0 has it.
	Always  bool
	Metered bool // see expr.Metered
	// Outputs picks the output columns from the values of the key and the results of the calls.
	Outputs []int
	// Upserts omits the old result for an insert, since the reader replaces results by their key.
	Upserts bool
	// Canonical shows a group by its canonical values, such as 0 for -0, instead of by those of its first row.
	Canonical bool
	// Combined means that the input is the output of a Combiner.
	Combined bool

	stored, results, partial row.Row
	group                    []byte
	created                  bool // the last change has found no rows in its group
}

func (a *Aggregate) stateAt() int { return 1 + len(a.Key.Columns) }

// load reads a group into a.stored, which is all NULL if the group does not exist.
func (a *Aggregate) load(t *Task, group []byte) (exists bool) {
	width := a.stateAt() + a.Accumulator.Width
	if value, ms, ok := t.Get(group); ok {
		if !t.Expires {
			t.TimeMs = max(t.TimeMs, ms)
		}
		var err error
		if a.stored, err = Unpack(a.stored[:0], value); err == nil && len(a.stored) == width {
			return true
		}
		t.Fail(row.ErrDamaged)
	}
	a.stored = append(a.stored[:0], make(row.Row, width)...)
	return false
}

// change applies a change to the loaded group, and stores that.
func (a *Aggregate) change(t *Task, group []byte, c Change) (exists bool) {
	if a.created = a.stored[0].Int() == 0; a.created {
		if c.Old != nil {
			t.Skip(WhyUnknown)
		}
		for i, column := range a.Key.Columns {
			if a.stored[1+i] = c.Row()[column]; a.Canonical {
				a.stored[1+i] = a.Key.value(c.Row(), i)
			}
		}
	} else if c.Old != nil {
		a.add(t, group, c.Old, -1)
	}
	if c.New != nil {
		a.add(t, group, c.New, 1)
	}
	if exists = a.Always || a.stored[0].Int() > 0; exists {
		t.PutRow(group, a.stored)
	} else {
		t.Delete(group)
	}
	return exists
}

func (a *Aggregate) add(t *Task, group []byte, r row.Row, delta int64) {
	if a.Combined && r[len(r)-1].Set {
		a.merge(t, r[len(r)-1].Text)
		return
	}
	if a.Metered {
		r = expr.Metered(r)
	}
	a.stored[0] = row.FromInt(a.stored[0].Int() + delta)
	a.Accumulator.Add(t, group, a.stored[a.stateAt():], r, delta)
}

// rowsOf returns how many rows an input row stands for.
func (a *Aggregate) rowsOf(r row.Row) int64 {
	if !a.Combined {
		return 1
	}
	count, _, _ := row.Next(r[len(r)-1].Text)
	return max(count.Int(), 1)
}

// merge adds a group of a Combiner to the loaded one.
func (a *Aggregate) merge(t *Task, packed string) {
	var err error
	if a.partial, err = row.Unpack(a.partial[:0], packed); err != nil || len(a.partial) != 1+a.Accumulator.Width {
		t.Fail(row.ErrDamaged)
		return
	}
	a.stored[0] = row.FromInt(a.stored[0].Int() + a.partial[0].Int())
	a.Accumulator.merge(a.stored[a.stateAt():], a.partial[1:])
}

func (a *Aggregate) result(t *Task, group []byte) row.Row {
	a.results = a.Accumulator.Results(append(a.results[:0], a.stored[1:a.stateAt()]...), t, group, a.stored[a.stateAt():])
	return source.Pick(a.results, a.Outputs)
}

// Decode returns the result of a stored group, unless the Accumulator ReadsValues. It is safe for concurrent use. Error: row.ErrDamaged.
func (a *Aggregate) Decode(stored []byte) (row.Row, error) {
	var t Task
	reader := Aggregate{Key: a.Key, Accumulator: a.Accumulator, Outputs: a.Outputs}
	reader.stored = t.unpack(string(stored), a.stateAt()+a.Accumulator.Width)
	return reader.result(&t, nil), t.Err
}

// Start implements Starter.
func (a *Aggregate) Start(t *Task) {
	if !a.Always || t.Partition != 0 {
		return
	}
	if group := a.Key.Append(nil, nil); !a.load(t, group) {
		t.PutRow(group, a.stored)
		t.Emit(Change{New: a.result(t, group)})
	}
}

// Apply implements Operator.
func (a *Aggregate) Apply(t *Task, c Change) { a.Key.Split(t, c, a.apply) }

func (a *Aggregate) apply(t *Task, c Change) {
	var out Change
	timeMs := t.TimeMs
	if a.group = a.Key.Append(a.group[:0], c.Row()); a.load(t, a.group) && (!a.Upserts || c.Old != nil) {
		out.Old = a.result(t, a.group)
	}
	if a.change(t, a.group, c) {
		out.New = a.result(t, a.group)
	}
	t.Emit(out)
	t.TimeMs = timeMs
}

// Update implements Grouped.
func (a *Aggregate) Update(t *Task, group []byte, c Change) {
	a.load(t, group)
	a.change(t, group, c)
}

// resultsThenUpdate is Results and Update with one read.
func (a *Aggregate) resultsThenUpdate(t *Task, group []byte, c Change) []row.Row {
	before := a.Results(t, group)
	a.change(t, group, c)
	return before
}

// Results implements Grouped.
func (a *Aggregate) Results(t *Task, group []byte) []row.Row {
	if !a.load(t, group) {
		return nil
	}
	return []row.Row{a.result(t, group)}
}
