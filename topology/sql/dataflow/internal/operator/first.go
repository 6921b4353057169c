package operator

import (
	"bytes"
	"encoding/binary"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// First is a Rank that keeps one row of each group of inserts. It stores the length of the row's sort key, that key, and the row.
type First struct {
	Order    Order
	Width    int // of the input
	Numbered bool

	scratch entry
	value   []byte
}

// Update implements Grouped.
func (f *First) Update(t *Task, group []byte, c Change) {
	f.scratch = f.Order.entry(f.scratch.key, c.New, c.New)
	if stored, _, ok := t.Get(group); ok && bytes.Compare(storedFirst(t, stored).key, f.scratch.key) <= 0 {
		return
	}
	f.value = append(binary.AppendUvarint(f.value[:0], uint64(f.scratch.rowAt)), f.scratch.key...)
	t.Put(group, f.value)
}

// Results implements Grouped.
func (f *First) Results(t *Task, group []byte) []row.Row {
	stored, _, ok := t.Get(group)
	if !ok {
		return nil
	}
	return []row.Row{f.result(t, stored)}
}

// Decode returns the result of a stored group. It is safe for concurrent use. Error: row.ErrDamaged.
func (f *First) Decode(stored []byte) (row.Row, error) {
	var t Task
	r := f.result(&t, stored)
	return r, t.Err
}

func (f *First) result(t *Task, stored []byte) row.Row {
	e, r := storedFirst(t, stored), make(row.Row, f.Width+int(oneIf(f.Numbered)))
	if t.unpackInto(r[:f.Width], e.key[e.rowAt:]); f.Numbered {
		r[f.Width] = row.FromInt(1)
	}
	return r
}

func storedFirst(t *Task, stored []byte) entry {
	r := varints{rest: stored}
	rowAt := r.next()
	if r.damaged || rowAt > int64(len(r.rest)) {
		t.Fail(row.ErrDamaged)
		return entry{}
	}
	return entry{key: r.rest, rowAt: int(rowAt)}
}
