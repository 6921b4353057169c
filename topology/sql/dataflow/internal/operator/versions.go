package operator

import (
	"encoding/binary"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// Versions turns the records of a table into all versions of its rows. Its input is as that of Table. A version has two more columns:
// the time from which it is valid, and that of the key's next record, or NULL. A record replaces one with the same key and time.
type Versions struct {
	Width int // of the input

	records multiset
	group   []byte
}

// version is a record of a key. The zero version stands for none.
type version struct {
	time row.Value
	row  row.Row // nil for a deletion
}

// until returns the output row of v.
func (v version) until(next version) row.Row {
	if v.row == nil {
		return nil
	}
	return concat(v.row, row.Row{v.time, next.time})
}

// Entries start with their time, with this bit flipped so that they sort by it.
const signBit = 1 << 63

// Apply implements Operator.
func (o *Versions) Apply(t *Task, c Change) {
	o.group = TableKey(o.group, t.Key)
	key, added := binary.BigEndian.AppendUint64(nil, uint64(t.TimeMs)^signBit), version{row.FromInt(t.TimeMs), c.New}
	var previous, replaced, next version
	o.records.open(t, o.group, 0).walk(0, 0, key, -1, func(e *entry) bool {
		previous = o.decode(t, e)
		return false
	})
	o.records.walk(0, 0, key, 1, func(e *entry) bool {
		if next = o.decode(t, e); next.time == added.time {
			replaced, next, e.count = next, version{}, 0
		}
		return !next.time.Set
	})
	e := entry{key: key, rowAt: len(key)}
	if c.New != nil {
		e.key = row.AppendPacked(key, row.Pack(c.New...))
	}
	if o.records.add(e, 1); !replaced.time.Set {
		t.Emit(Change{Old: previous.until(next), New: previous.until(added)})
	}
	t.Emit(Change{Old: replaced.until(next), New: added.until(next)})
}

func (o *Versions) decode(t *Task, e *entry) version {
	v := version{time: row.FromInt(int64(binary.BigEndian.Uint64(e.key) ^ signBit))}
	if packed, _, ok := row.Next(e.packed()); ok {
		v.row = t.unpack(packed.Text, o.Width)
	}
	return v
}
