package mutation

// The WHERE of a load stands between the two steps of Complete: it sees a row's defaults, and precedes its constraints.

import (
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Default evaluates the default of a column, which is NULL if it has none.
func (t *Target) Default(column int) (row.Value, error) {
	if value := t.defaults[column]; value != nil {
		return value()
	}
	return row.Value{}, nil
}

// Filter compiles a condition on the columns. The function reports whether it is true for a row, and false with an error.
func (t *Target) Filter(condition string, dialect syntax.Dialect) (func(row.Row) (bool, error), error) {
	var holds expr.Compiled
	err := expr.Interruptible(func() (err error) {
		holds, err = t.compile("WHERE", condition, dialect)
		return err
	})
	return func(r row.Row) (bool, error) {
		t.failure = nil
		passes := holds.Eval(r).True() && t.failure == nil
		if !passes { // Encode does this for the others
			t.scope.Workspace.Reset()
		}
		return passes, t.failure
	}, err
}
