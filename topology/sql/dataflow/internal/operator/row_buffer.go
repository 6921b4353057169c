package operator

import (
	"strings"
	"unsafe"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// RowBuffer is the memory of the rows that an operator emits one after another.
type RowBuffer struct{ values row.Row }

// Row returns a row whose values the caller must all set. With Task.ReusesRows it replaces the previous one.
func (b *RowBuffer) Row(t *Task, width int) row.Row {
	if !t.ReusesRows {
		return make(row.Row, width)
	}
	if b.values == nil || len(b.values) < width {
		b.values = make(row.Row, width)
	}
	return b.values[:width:width]
}

// Release drops the texts of the last row, which may be large.
func (b *RowBuffer) Release() { clear(b.values) }

// Encode is Change.Encode in the buffer.
func (b *RowBuffer) Encode(t *Task, c Change) row.Row {
	if c.Old == nil {
		return c.New
	}
	r := b.Row(t, len(c.Old)+len(c.New)+1+int(oneIf(c.New != nil)))
	rest := r[copy(r, c.Old):]
	clear(rest[copy(rest, c.New):])
	return r
}

// Unpack is row.Unpack for bytes that it must not retain. It copies them only from the first text on.
func Unpack(dst row.Row, b []byte) (row.Row, error) {
	for packed := unsafe.String(unsafe.SliceData(b), len(b)); packed != ""; {
		v, rest, ok := row.Next(packed)
		if !ok || v.Text != "" {
			return row.Unpack(dst, strings.Clone(packed))
		}
		dst, packed = append(dst, row.Value{Num: v.Num, Set: v.Set}), rest
	}
	return dst, nil
}
