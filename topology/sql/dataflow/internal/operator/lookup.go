package operator

import "github.com/millstream-io/millstream/topology/sql/row"

// Index stores the right rows of a Lookup, which shares its store. It emits nothing.
type Index struct {
	Key Key

	rows  sortedRows
	group []byte
}

// Apply implements Operator.
func (x *Index) Apply(t *Task, c Change) {
	x.Key.Split(t, c, func(t *Task, c Change) {
		x.group = x.Key.Append(x.group[:0], c.Row())
		x.rows.update(t, x.group, nil, c)
	})
}

// Lookup joins each inserted left row with the rows that an Index has at that moment.
type Lookup struct {
	*Join

	rows  multiset
	group []byte
}

// Apply implements Operator.
func (l *Lookup) Apply(t *Task, c Change) {
	var matches int64
	if l.CanMatch(0, c.New) {
		l.group = l.Keys[0].Append(l.group[:0], c.New)
		l.rows.open(t, l.group, 0).each(func(e *entry) bool {
			if pair := concat(c.New, t.unpack(e.packed(), l.Widths[1])); l.Matches == nil || l.Matches(pair) {
				matches += e.count
				for n := e.count; n > 0 && l.emitsPairs(); n-- {
					t.Emit(Change{New: pair})
				}
			}
			return true
		})
	}
	if matches == 0 {
		t.Unmatched()
	}
	t.Emit(Change{New: l.unpairedRow(0, c.New, matches)})
}

// CanMatch reports whether the key of a row has no NULL that equals nothing.
func (j *Join) CanMatch(side int, r row.Row) bool {
	for i, column := range j.Keys[side].Columns {
		if !r[column].Set && !j.NullEqual[i] {
			return false
		}
	}
	return true
}

// Pair returns two rows side by side. One that is nil is padded with NULL.
func (j *Join) Pair(left, right row.Row) row.Row {
	both := make(row.Row, j.Widths[0]+j.Widths[1])
	copy(both, left)
	copy(both[j.Widths[0]:], right)
	return both
}
