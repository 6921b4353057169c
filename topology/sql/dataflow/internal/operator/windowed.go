package operator

import (
	"encoding/binary"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Windowed adds each row to the groups of its windows that are still open. The store keys of a window begin with its
// bound, so they form one range. A new group sets a timer for the time at which its window closes, and the timer deletes
// that range.
//
// Example: tumbling windows of 60 s with 5 s of grace have an OpenMs of 65,000. A row at 61 s goes into the window that
// starts at 60 s, and sets its timer for 125 s. When the task's event time reaches 125 s, the window is deleted. Its
// results stay in the output, or with Final are emitted only now. A row at 119 s that arrives after that is late.
//
// Special cases:
//   - With hopping windows a row can be late for some windows, and still enters the others. It counts as late once. A
//     record of a Combiner counts for each row that it stands for.
//   - A row whose time is NULL has no window, and is dropped.
//   - With Batched, a closed window is deleted only after the next Flush, which reads its groups to emit their last changes.
//   - With Retained there is no timer. The window takes no more rows, but pull queries can read it until the store drops it.

// Timers is the event-time timers of an operator; see topology.Timers.
type Timers interface {
	Set(ms int64, name string) error
	Reached(ms int64) bool
}

// Timed is an Operator that sets timers.
type Timed interface {
	Fire(t *Task, ms int64, name string)
}

// windowBytes is the size of the time with which the store keys of a window start.
const windowBytes = 8

// Windowed is an Aggregate of inserts whose first column is a bound of a time window; see Key.Bounds. A window takes no more rows once
// it has closed, and its state is deleted without retracting its results.
type Windowed struct {
	Aggregate *Aggregate
	Batched   *Batched // around Aggregate; nil: each change is emitted at once

	// Window, if set, means that input rows lack their window's start and end. They have their time in place of those, or with
	// RecordTime nothing.
	Window     *rel.Window
	RecordTime bool
	// Since1970 leaves out the windows that start earlier, as Kafka Streams does.
	Since1970 bool
	// OpenMs is the time from the first column until the window closes.
	OpenMs int64
	// Final emits a window's results only when it closes.
	Final bool
	// Retained leaves it to the store to delete closed windows.
	Retained bool

	closed []string // windows to delete after the next Flush
	row    row.Row
	late   bool // a window of the current row has closed
}

// Apply implements Operator.
func (w *Windowed) Apply(t *Task, c Change) {
	w.late = false
	switch {
	case w.Window == nil:
		w.add(t, c.New)
	case w.Since1970 && t.TimeMs < 0:
		t.Skip("time before 1970")
	case w.RecordTime:
		w.assign(t, t.TimeMs, c.New)
	case c.New[0].Set:
		w.assign(t, c.New[0].Int(), c.New[1:])
	}
	if w.late {
		for range w.Aggregate.rowsOf(c.New) {
			t.Late()
		}
	}
}

// assign adds a row to each window of a time, with the start and the end as two more leading columns.
func (w *Windowed) assign(t *Task, ms int64, r row.Row) {
	w.row = append(append(w.row[:0], row.Value{}, row.Value{}), r...)
	for start := range batch.WindowStarts(w.Window, ms) {
		if start >= 0 || !w.Since1970 {
			w.row[0] = row.FromInt(start)
			w.row[1] = row.FromInt(start + w.Window.SizeMs)
			w.add(t, w.row)
		}
	}
}

func (w *Windowed) add(t *Task, r row.Row) {
	a := w.Aggregate
	closeMs := r[0].Int() + w.OpenMs
	timeMs := t.TimeMs
	switch {
	case t.Timers.Reached(closeMs):
		w.late = true
		return
	case w.Final:
		a.group = a.Key.Append(a.group[:0], r)
		a.Update(t, a.group, Change{New: r})
	case w.Batched != nil:
		w.Batched.apply(t, Change{New: r})
	default:
		a.apply(t, Change{New: r})
	}
	// Loading a group raises the time to that of the group, which must not reach the row's next window.
	t.TimeMs = timeMs
	if needsTimer := a.created && !w.Retained; needsTimer { // all groups of a window set the same one
		t.Fail(t.Timers.Set(closeMs, string(binary.BigEndian.AppendUint64(nil, r[0].Num))))
	}
}

// Fire implements Timed.
func (w *Windowed) Fire(t *Task, _ int64, window string) {
	if w.Batched != nil { // it may have results to emit
		w.closed = append(w.closed, window)
		return
	}
	w.close(t, window)
}

// Flush implements Flusher.
func (w *Windowed) Flush(t *Task) {
	if w.Batched != nil {
		w.Batched.Flush(t)
	}
	for _, window := range w.closed {
		w.close(t, window)
	}
	w.closed = w.closed[:0]
}

// close deletes a window, in steps because a write during a scan is expensive. A group's key precedes those of its values.
func (w *Windowed) close(t *Task, window string) {
	from := []byte(window)
	to := append([]byte(window), hashedKey+1) // no group's key starts with a byte above hashedKey
	for t.Err == nil {
		var keys [][]byte
		t.Fail(t.Store.Keys(from, to, func(key []byte) bool {
			keys = append(keys, slices.Clone(key))
			return len(keys) < sweepKeys
		}))
		for _, key := range keys {
			t.TimeMs = 0 // Results raises it to the time of the group's latest row
			if w.Final && IsGroup(key[windowBytes:]) {
				emitDifference(t, nil, w.Aggregate.Results(t, key))
			}
			t.Delete(key)
		}
		if len(keys) < sweepKeys {
			return
		}
		from = keys[len(keys)-1]
	}
}

// IsGroup reports whether a store key, without its window, is that of a group and not of one of the group's values.
func IsGroup(key []byte) bool {
	return len(key) > 0 && key[0] <= hashedKey && len(groupOf(key)) == len(key)
}
