package operator

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// Change retracts Old and adds New. Either may be nil; a row without columns is empty, not nil.
type Change struct{ Old, New row.Row }

// Encode returns the change as one row, whose length tells its kind. An insert is the row itself, a delete has one more value, and
// an update has both rows and two more.
func (c Change) Encode() row.Row { return new(RowBuffer).Encode(&Task{}, c) }

// Decode is the inverse of Change.Encode for rows with width columns.
func Decode(r row.Row, width int) Change {
	switch len(r) {
	case width + 1:
		return Change{Old: r[:width:width]}
	case 2*width + 2:
		return Change{Old: r[:width:width], New: r[width : 2*width : 2*width]}
	}
	return Change{New: r}
}

// Row returns the new row, or the old one of a delete.
func (c Change) Row() row.Row {
	if c.New != nil {
		return c.New
	}
	return c.Old
}

// concat is slices.Concat, but never returns nil.
func concat(a, b row.Row) row.Row {
	return append(append(make(row.Row, 0, len(a)+len(b)), a...), b...)
}

// emitDifference emits the changes that turn one multiset of rows into another.
func emitDifference(t *Task, before, after []row.Row) {
	if len(before) > 1 || len(after) > 1 {
		before, after = withoutCommon(before, after)
	}
	for i := range max(len(before), len(after)) {
		var c Change
		if i < len(before) {
			c.Old = before[i]
		}
		if i < len(after) {
			c.New = after[i]
		}
		t.Emit(c)
	}
}

// withoutCommon removes the rows that both lists have.
func withoutCommon(a, b []row.Row) (onlyA, onlyB []row.Row) {
	for len(a) > 0 && len(b) > 0 && slices.Equal(a[0], b[0]) {
		a, b = a[1:], b[1:]
	}
	for len(a) > 0 && len(b) > 0 && slices.Equal(a[len(a)-1], b[len(b)-1]) {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	if len(a) == 0 || len(b) == 0 {
		return a, b
	}
	if len(a) <= fewRows {
		return withoutCommonOfFew(a, b)
	}
	unmatched, packed := make(map[string]int, len(a)), make([]string, len(a))
	for i, r := range a {
		packed[i] = row.Pack(r...).Text
		unmatched[packed[i]]++
	}
	var buf []byte
	for _, r := range b {
		if buf = row.AppendPacked(buf[:0], r...); unmatched[string(buf)] > 0 {
			unmatched[string(buf)]--
		} else {
			onlyB = append(onlyB, r)
		}
	}
	for i, r := range a {
		if unmatched[packed[i]] > 0 {
			unmatched[packed[i]]--
			onlyA = append(onlyA, r)
		}
	}
	return onlyA, onlyB
}

// fewRows are compared with each other faster than they are hashed.
const fewRows = 16

func withoutCommonOfFew(a, b []row.Row) (onlyA, onlyB []row.Row) {
	onlyA, onlyB = slices.Clone(a), make([]row.Row, 0, len(b))
	for _, r := range b {
		at := len(onlyA) - 1
		for at >= 0 && !slices.Equal(onlyA[at], r) {
			at--
		}
		if at < 0 {
			onlyB = append(onlyB, r)
		} else {
			onlyA = slices.Delete(onlyA, at, at+1)
		}
	}
	return onlyA, onlyB
}
