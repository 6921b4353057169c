package operator

import "github.com/millstream-io/millstream/topology/sql/row"

// A Tick handles at most so many rows and bytes.
const (
	tickRows  = 1024
	tickBytes = 1 << 20
)

// ClockFilter is a comparison between a value of a row and a limit that grows with the clock, so its result changes at most once. It
// stores the rows for which that is still to come, ordered by the value.
type ClockFilter struct {
	Order Order
	Width int
	// Test evaluates the comparison at a time.
	Test func(r row.Row, nowMs int64) row.Value
	// Expires means that rows pass first and are retracted later. Otherwise they wait until they pass.
	Expires bool

	rows sortedRows
}

var onlyGroup = exactKey(nil, nil)

// Apply implements Operator. Whether an old row was emitted follows from whether it is stored, however the clock has moved.
func (f *ClockFilter) Apply(t *Task, c Change) {
	if c.Old != nil {
		f.rows.scratch = f.Order.entry(f.rows.scratch.key, c.Old, c.Old)
		if _, stored := f.rows.open(t, onlyGroup, 0).add(f.rows.scratch, -1); stored != f.Expires || !f.Order[0].Eval(c.Old).Set {
			c.Old = nil
		}
	}
	if c.New != nil {
		passes := f.Test(c.New, t.NowMs).True()
		if passes == f.Expires && f.Order[0].Eval(c.New).Set {
			f.rows.update(t, onlyGroup, f.Order, Change{New: c.New})
		}
		if !passes {
			c.New = nil
		}
	}
	t.Emit(c)
}

// Tick emits some of the changes that are due, and reports whether more may be.
func (f *ClockFilter) Tick(t *Task) (more bool) {
	var due rowList
	f.rows.open(t, onlyGroup, 0).each(func(e *entry) bool {
		r := t.unpack(e.packed(), f.Width)
		if f.Test(r, t.NowMs).True() == f.Expires {
			return false
		}
		for ; e.count > 0 && !more; e.count-- {
			more = !due.add(t, r) || len(due.rows) >= tickRows || due.bytes >= tickBytes
		}
		return !more
	})
	if t.TimeMs = t.NowMs; f.Expires {
		emitDifference(t, due.rows, nil)
	} else {
		emitDifference(t, nil, due.rows)
	}
	return more
}
