package expr

import (
	"context"

	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// MaxRowBytes bounds the total bytes that all expressions may build from one row.
const MaxRowBytes = 32 << 20

// WhyOverBudget is the reason that Scope.Failed gets for an expression that exceeds MaxRowBytes.
const WhyOverBudget = "the expressions build more than 32 MiB of one row"

// largeValueBytes is the size above which one result makes its row large, whether or not that is Metered.
const largeValueBytes = 1 << 20

// ForReader returns the context for a client that evaluates the expressions of a running query. The query's tasks never wait for it.
func ForReader(ctx context.Context) context.Context { return checkpoint.WithoutTurn(ctx) }

// meterText marks the extra value after a row that counts the bytes built. No other value is NULL and has a text.
const meterText = "\x00meter"

// Metered returns a copy of r whose evaluations share MaxRowBytes. The count is in the copy, so it is not safe for concurrent
// use.
func Metered(r row.Row) row.Row {
	return append(append(make(row.Row, 0, len(r)+1), r...), row.Value{Text: meterText})
}

// OverBudget reports whether an expression was NULL because the budget of a Metered row was used up.
func OverBudget(r row.Row) bool {
	m := meterOf(r)
	return m != nil && m.Num > MaxRowBytes
}

func meterOf(r row.Row) *row.Value {
	if last := len(r) - 1; last >= 0 && !r[last].Set && r[last].Text == meterText {
		return &r[last]
	}
	return nil
}

// BuiltBytes returns how much of its budget a Metered row has used, or 0 for another row.
func BuiltBytes(r row.Row) int64 {
	if m := meterOf(r); m != nil {
		return int64(m.Num)
	}
	return 0
}

// bindRoot binds a whole expression. If that alone could exceed the budget, it also meters the rows that its caller does not.
func (b *binder) bindRoot(e syntax.Expr) operand {
	x := b.bind(e)
	if eval := x.Eval; !x.bad() && b.builders*MaxResultBytes > MaxRowBytes {
		x.Eval = func(r row.Row) row.Value {
			if meterOf(r) == nil {
				r = Metered(r)
			}
			return eval(r)
		}
	}
	return x
}

// metered makes an expression count its results, if they can be large.
func (b *binder) metered(e syntax.Expr, c Compiled) Compiled {
	if c.bad() || c.Constant || c.Type.Kind != row.Varchar && c.Type.Kind != row.Bytes && c.Type.Kind != row.JSON && !c.Type.Nested() {
		return c
	}
	if b.builders++; b.scope.Builds != nil {
		b.scope.Builds()
	}
	eval, fail, tasks := b.scope.Workspace.counting(c.Eval), b.failure(e), b.scope.Tasks
	c.Eval = func(r row.Row) row.Value {
		m := meterOf(r)
		if m != nil && m.Num > MaxRowBytes { // counted where it happened
			return null
		}
		v := eval(r)
		if len(v.Text) > largeValueBytes {
			tasks.TakeTurn()
		}
		if m == nil {
			return v
		}
		if m.Num > MaxRowBytes {
			return null
		}
		before := m.Num
		m.Num += uint64(len(v.Text))
		if m.Num/checkpoint.LargeRowBytes > before/checkpoint.LargeRowBytes {
			tasks.TakeTurn()
		}
		if m.Num > MaxRowBytes {
			return fail(WhyOverBudget)
		}
		return v
	}
	return c
}
