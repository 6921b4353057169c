package statements

import (
	"context"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// columns returns those that the rows have.
func (l *loadRun) columns() (columns []row.Column) {
	for _, at := range l.places {
		columns = append(columns, l.into.Columns[at].Column)
	}
	return columns
}

// receive waits for the data, and then binds the statement again: meanwhile anything may have happened to the table and to the user.
func (l *loadRun) receive(ctx context.Context, e *Engine, r Request) error {
	if l.Receive == nil {
		return nil
	}
	announced, notes := l.columns(), l.step.result.Notes
	if err := l.Receive(announced); err != nil {
		return err
	}
	if err := l.bind(ctx, e, r); err != nil {
		return err
	}
	if !slices.EqualFunc(announced, l.columns(), func(a, b row.Column) bool { return a.Name == b.Name && a.Type.Identical(b.Type) }) {
		return withState(serializationFailure, fault.New(fault.ConditionFailed, "nothing is written: the columns of %s have changed while "+
			"the data arrived", called(l.into)).WithHint("check that the data fits the new columns, and run the statement again"))
	}
	// Only the first binding tells of a source that it has declared.
	later := slices.DeleteFunc(l.step.result.Notes, func(note string) bool { return slices.Contains(notes, note) })
	l.step.result.Notes = slices.Concat(notes, later)
	return nil
}
