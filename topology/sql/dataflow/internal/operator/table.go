package operator

import "github.com/millstream-io/millstream/topology/sql/row"

// Table turns the records of a table's topic into changes, by storing the row of each Task.Key. A change without New deletes.
type Table struct {
	Width int
	// Origin is the column with the record's partition, or -1. Producers with different partitioners put one key into several
	// partitions, and only the timestamps order those.
	Origin int
	// Tombstones passes on the deletion of a row that is not stored, as ksqlDB does. Only a sink can take that.
	Tombstones bool

	key []byte
}

// TableKey builds in buf the store key of a Task.Key.
func TableKey(buf []byte, key string) []byte { return sealKey(append(append(buf[:0], 0), key...), 0) }

// Apply implements Operator.
func (o *Table) Apply(t *Task, c Change) {
	o.key = TableKey(o.key, t.Key)
	old, ms := t.GetRow(o.key, o.Width)
	switch {
	case o.Origin >= 0 && old != nil && old[o.Origin] != c.Row()[o.Origin] && t.TimeMs < ms:
		return
	case c.New != nil:
		t.PutRow(o.key, c.New)
	case old != nil:
		t.Delete(o.key)
	case o.Tombstones:
		old = c.Old
	}
	t.Emit(Change{Old: old, New: c.New})
}

// Values emits constant rows once, in partition 0, and ignores its input.
type Values struct {
	Rows     []row.Row
	Computed []Map
}

// Apply implements Operator.
func (Values) Apply(*Task, Change) {}

// Start implements Starter.
func (v Values) Start(t *Task) {
	key := exactKey(nil, nil)
	if _, _, done := t.Get(key); done || t.Partition != 0 {
		return
	}
	t.Put(key, []byte{})
	for _, r := range v.Rows {
		t.Emit(Change{New: concat(r, nil)})
	}
	for _, compute := range v.Computed {
		r, err := compute(nil)
		t.Fail(err)
		t.Emit(Change{New: r})
	}
}
