package operator

import "github.com/millstream-io/millstream/topology/sql/row"

// A ClockFilter follows a condition such as t > now() - INTERVAL '1 hour' without testing all rows again. The limit only
// grows, so it passes the stored values in ascending order. Tick therefore tests from the lowest value, and stops at the
// first row whose result has not changed. A row whose result has changed is emitted or retracted, and leaves the store.
//
// Example: with that condition, a row with t = 10:00 that arrives at 10:20 is emitted and stored. The first Tick from
// 11:00 on retracts it. With t <= now() - INTERVAL '1 hour', the row is only stored, and that Tick emits it.
//
// Special cases:
//   - A row whose result is final on arrival is not stored.
//   - A row whose value is NULL never passes, and is not stored either.
//   - A retraction is not tested against the clock, since a Tick may still be due for its row. It is passed on if the row
//     is in the output: with Expires if it is stored, and otherwise if it is not.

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

// Apply implements Operator.
func (f *ClockFilter) Apply(t *Task, c Change) {
	if c.Old != nil {
		f.rows.scratch = f.Order.entry(f.rows.scratch.key, c.Old, c.Old)
		_, wasStored := f.rows.open(t, onlyGroup, 0).add(f.rows.scratch, -1)
		if inOutput := wasStored == f.Expires && f.hasValue(c.Old); !inOutput {
			c.Old = nil
		}
	}
	if c.New != nil {
		passes := f.Test(c.New, t.NowMs).True()
		if f.willChange(passes) && f.hasValue(c.New) {
			f.rows.update(t, onlyGroup, f.Order, Change{New: c.New})
		}
		if !passes {
			c.New = nil
		}
	}
	t.Emit(c)
}

// willChange reports whether a result of Test is the one from before the limit has reached the row's value.
func (f *ClockFilter) willChange(passes bool) bool { return passes == f.Expires }

func (f *ClockFilter) hasValue(r row.Row) bool { return f.Order[0].Eval(r).Set }

// Tick emits some of the changes that are due, and reports whether more may be.
func (f *ClockFilter) Tick(t *Task) (more bool) {
	var due rowList
	f.rows.open(t, onlyGroup, 0).each(func(e *entry) bool {
		r := t.unpack(e.packed(), f.Width)
		if f.willChange(f.Test(r, t.NowMs).True()) {
			return false
		}
		for ; e.count > 0 && !more; e.count-- {
			more = !due.add(t, r) || len(due.rows) >= tickRows || due.bytes >= tickBytes
		}
		return !more
	})
	t.TimeMs = t.NowMs // no record has caused these changes
	if f.Expires {
		emitDifference(t, due.rows, nil)
	} else {
		emitDifference(t, nil, due.rows)
	}
	return more
}
