package batch

import (
	"cmp"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// frame is a compiled syntax.Frame.
type frame struct{ start, end frameBound }

type frameBound struct {
	syntax.Bound
	unit   string
	past   int // 1 for the end of a frame, which is exclusive
	offset expr.Compiled

	// For RANGE with an offset: precedes tests whether a value comes before the bound, given that value, the current one and the offset.
	key      rel.SortKey
	precedes expr.Compiled
}

func (x *expressions) frame(call *syntax.Call, order *keyEncoder) frame {
	f := syntax.Frame{Unit: "RANGE", Start: syntax.Bound{Side: -1}}
	if call.Over != nil && call.Over.Frame.Unit != "" {
		f = call.Over.Frame
	}
	bound := func(written syntax.Bound, past int) frameBound {
		b, compiler := frameBound{Bound: written, unit: f.Unit, past: past}, x.Compiler
		if b.Offset == nil {
			return b
		}
		var err error
		compiler.Scope.Dialect = cmp.Or(call.Dialect, x.Scope.Dialect)
		if b.offset, err = compiler.Expr(b.Offset); err == nil && f.Unit == "RANGE" {
			b.key, compiler.Scope.Failed = order.keys[0], nil
			b.precedes, err = compiler.Expr(b.rangeTest(order.columns[b.key.Column].Type))
		}
		x.q.fail(err)
		return b
	}
	return frame{bound(f.Start, 0), bound(f.End, 1)}
}

func (b *frameBound) rangeTest(t row.Type) syntax.Expr {
	if t.Kind == row.Time { // a frame does not wrap around midnight
		t = row.Of(row.Timestamp)
	}
	pos, compare, shift := b.Offset.Position(), "<=", "+"
	if b.key.Descending {
		compare = ">="
	}
	if (b.Side < 0) != b.key.Descending {
		shift = "-"
	}
	limit := &syntax.Binary{Pos: pos, Op: shift, X: &rel.Ref{Column: 1, Type: t}, Y: &rel.Ref{Column: 2, Type: b.offset.Type}}
	return &syntax.Binary{Pos: pos, Op: compare[:1+b.past], X: &rel.Ref{Type: t}, Y: limit}
}

// cursor returns the function that finds the frame [from, to) of each row in turn. Neither end ever moves back.
func (f *frame) cursor(p *partition) (func(current int) (from, to int), error) {
	start, err := f.start.cursor(p)
	if err != nil {
		return nil, err
	}
	end, err := f.end.cursor(p)
	return func(current int) (from, to int) {
		from = start(current)
		return from, max(from, end(current))
	}, err
}

func (b *frameBound) cursor(p *partition) (func(current int) int, error) {
	distance := b.Side * len(p.rows)
	if b.Offset != nil {
		offset := b.offset.Eval(p.metered(nil))
		switch {
		case !offset.Set:
			return nil, syntax.Codef("22004", b.Offset.Position(), "the offset of a frame must not be NULL")
		case isNegative(b.offset.Type, offset):
			return nil, syntax.Codef("22013", b.Offset.Position(), "the offset of a frame must not be negative")
		case b.unit == "RANGE":
			return b.rangeCursor(p, offset), nil
		}
		distance = b.Side * int(min(offset.Int(), int64(len(p.rows))))
	}
	if b.unit == "ROWS" {
		return func(current int) int { return min(max(current+distance+b.past, 0), len(p.rows)) }, nil
	}
	return func(current int) int { return p.starts[min(max(p.group[current]+distance+b.past, 0), len(p.starts)-1)] }, nil
}

func (b *frameBound) rangeCursor(p *partition, offset row.Value) func(current int) int {
	at, operands := 0, row.Row{{}, {}, offset}
	precedes := func(v row.Value) bool {
		if operands[0] = v; !v.Set {
			return b.key.NullsFirst
		}
		result := b.precedes.Eval(operands)
		return result.True() || !result.Set && b.Side > 0 // a bound that overflows is beyond all values
	}
	return func(current int) int {
		if operands[1] = p.rows[current][b.key.Column]; !operands[1].Set {
			return p.starts[p.group[current]+b.past]
		}
		for at < len(p.rows) && precedes(p.rows[at][b.key.Column]) {
			at++
		}
		return at
	}
}

func isNegative(t row.Type, v row.Value) bool {
	if t.Kind == row.Decimal || t.Kind == row.Numeric {
		return strings.HasPrefix(v.Text, "-")
	}
	return row.Compare(t, v, row.FromInt(0)) < 0
}
