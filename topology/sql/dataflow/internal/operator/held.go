package operator

import (
	"errors"

	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// An operator calls the next one for each row that it emits, and holds its other rows meanwhile. So the rows of a chain are in memory
// together: 40 set-returning functions, each within its 32 MiB, would need 1,280 MiB.

// ErrHeld is the error of a task whose operators hold more than MaxChangeBytes together.
var ErrHeld = errors.New("nested set-returning functions and select lists hold more than 128 MiB for one change; " +
	"filter first, or split the query into several views")

// hold adds to Held, and fails the task if that is too much. The caller subtracts the bytes when it has emitted its rows.
func (t *Task) hold(bytes int) {
	if *t.Held <= checkpoint.LargeRowBytes && *t.Held+bytes > checkpoint.LargeRowBytes {
		t.Tasks.TakeTurn()
	}
	if *t.Held += bytes; *t.Held > MaxChangeBytes {
		t.Fail(ErrHeld)
	}
}

// emitHeld is emitDifference for rows that were built from an input row, with which they share their first texts.
func emitHeld(t *Task, shared int, before, after []row.Row) {
	bytes := 0
	for _, rows := range [...][]row.Row{before, after} {
		for _, r := range rows {
			bytes += valueBytes*len(r) + textBytes(r[min(shared, len(r)):])
		}
	}
	t.hold(bytes)
	emitDifference(t, before, after)
	*t.Held -= bytes
}

// Holding returns m as an operator that counts its computed columns in Task.Held. copied is -1 for those.
func (m Map) Holding(copied []int) Func {
	return func(t *Task, c Change) {
		c, bytes := m.change(t, c), 0
		for _, r := range [...]row.Row{c.Old, c.New} {
			for i := range r {
				if copied[i] < 0 {
					bytes += len(r[i].Text)
				}
			}
		}
		t.hold(bytes)
		t.Emit(c)
		*t.Held -= bytes
	}
}
