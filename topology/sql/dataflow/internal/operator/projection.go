package operator

import (
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Projection computes exactly one row from each row. It is immutable.
type Projection struct {
	Width int
	// Fill sets all values of dst. After an error the row is left out.
	Fill func(dst, r row.Row) error
}

// Select returns the Projection of a select list. metered gives each row the budget of expr.Metered.
func Select(exprs []expr.Compiled, metered bool) Projection {
	return Projection{len(exprs), func(dst, r row.Row) error {
		if metered {
			r = expr.Metered(r)
		}
		var bytes int64
		for i := 0; i < len(exprs) && bytes <= expr.MaxRowBytes; i++ {
			dst[i] = exprs[i].Eval(r)
			bytes += exprs[i].ResultBytes(dst[i])
		}
		if bytes > expr.MaxRowBytes || expr.OverBudget(r) {
			clear(dst)
			return errWideRow
		}
		return nil
	}}
}

// Pick returns the Projection of some columns, in which -1 stands for a constant.
func Pick(columns []int, constant row.Value) Projection {
	return Projection{len(columns), func(dst, r row.Row) error {
		for i, column := range columns {
			if column < 0 {
				dst[i] = constant
			} else {
				dst[i] = r[column]
			}
		}
		return nil
	}}
}

// Map is the Projection as a Map.
func (p Projection) Map(r row.Row) (row.Row, error) { return p.into(make(row.Row, p.Width), r) }

// ReusingMap returns a Map for one task, each of whose results replaces the previous one.
func (p Projection) ReusingMap() Map {
	dst := make(row.Row, p.Width)
	return func(r row.Row) (row.Row, error) { return p.into(dst, r) }
}

// Operator returns the Projection as the operator of one task.
func (p Projection) Operator() Operator {
	var before, after RowBuffer
	return Func(func(t *Task, c Change) {
		if c.Old != nil {
			c.Old, _ = p.into(before.Row(t, p.Width), c.Old) // an error was reported when the row was added
		}
		if c.New != nil {
			c.New, t.Rejected = p.into(after.Row(t, p.Width), c.New)
		}
		t.Emit(c)
		before.Release()
		after.Release()
	})
}

func (p Projection) into(dst, r row.Row) (row.Row, error) {
	if err := p.Fill(dst, r); err != nil {
		return nil, err
	}
	return dst, nil
}
