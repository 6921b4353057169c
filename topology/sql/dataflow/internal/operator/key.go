package operator

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/sortkey"
)

// Key is a list of columns by which rows are grouped, with NULL equal to NULL. It is immutable.
type Key struct {
	Columns []int
	Types   []row.Type
	// Bounds is how many leading columns are bounds of a time window. A store key has only the first, as a prefix.
	Bounds    int
	canonical []func(row.Value) row.Value
}

// NewKey returns the key that consists of some of the columns.
func NewKey(all []row.Column, columns []int) Key {
	k := Key{Columns: columns}
	for _, c := range columns {
		k.Types, k.canonical = append(k.Types, all[c].Type), append(k.canonical, expr.Canonical(all[c].Type))
	}
	return k
}

func (k *Key) value(r row.Row, i int) row.Value {
	v := r[k.Columns[i]]
	if k.canonical[i] != nil && v.Set {
		return k.canonical[i](v)
	}
	return v
}

// Values appends the key's values in a form in which equal values have equal bytes.
func (k *Key) Values(dst, r row.Row) row.Row {
	for i := range k.Columns {
		dst = append(dst, k.value(r, i))
	}
	return dst
}

// HasNull reports whether a value of the key is NULL.
func (k *Key) HasNull(r row.Row) bool {
	for _, c := range k.Columns {
		if !r[c].Set {
			return true
		}
	}
	return false
}

// Moves reports whether a change is an update that changes the key.
func (k *Key) Moves(c Change) bool {
	if c.Old == nil || c.New == nil {
		return false
	}
	for i := range k.Columns {
		if k.value(c.Old, i) != k.value(c.New, i) {
			return true
		}
	}
	return false
}

// Split calls apply with the change, or with a delete and an insert if it changes the key.
func (k *Key) Split(t *Task, c Change, apply func(*Task, Change)) {
	if k.Moves(c) {
		apply(t, Change{Old: c.Old})
		c.Old = nil
	}
	apply(t, c)
}

// Append appends the store key of a row's group. All state of the group is stored under keys that start with it.
func (k *Key) Append(dst []byte, r row.Row) []byte {
	if k.Bounds > 0 {
		dst = binary.BigEndian.AppendUint64(dst, r[k.Columns[0]].Num)
	}
	start := len(dst)
	dst = append(dst, 0)
	for i := k.Bounds; i < len(k.Columns); i++ {
		dst = row.AppendPacked(dst, k.value(r, i))
	}
	return sealKey(dst, start)
}

// A group's store key is a length and that many bytes. Stores limit the size of keys, so a long one is replaced by hashedKey and
// its SHA-256.
const hashedKey = 0xf0

// sealKey completes the store key whose bytes follow a placeholder at dst[start].
func sealKey(dst []byte, start int) []byte {
	if n := len(dst) - start - 1; n < hashedKey {
		dst[start] = byte(n)
		return dst
	}
	sum := sha256.Sum256(dst[start+1:])
	return append(append(dst[:start], hashedKey), sum[:]...)
}

// groupOf returns the group's store key with which a key starts.
func groupOf(key []byte) []byte {
	n := int(key[0])
	if n == hashedKey {
		n = sha256.Size
	}
	return key[:min(1+n, len(key))]
}

// exactKey builds in buf a store key that only identical rows share.
func exactKey(buf []byte, r row.Row) []byte {
	return sealKey(row.AppendPacked(append(buf[:0], 0), r...), 0)
}

// Order is a sort order of rows.
type Order []expr.SortTerm

// NewOrder returns the order by some of the columns.
func NewOrder(all []row.Column, keys []rel.SortKey) (o Order) {
	for _, k := range keys {
		o = append(o, expr.SortTerm{Compiled: expr.Column(k.Column, all[k.Column].Type), Descending: k.Descending, NullsFirst: k.NullsFirst})
	}
	return o
}

// entry builds in buf the entry that holds payload and sorts as r does. The payload breaks ties, so that no result depends on the
// order of arrival.
func (o Order) entry(buf []byte, r, payload row.Row) entry {
	buf = buf[:0]
	for i := range o {
		buf = sortkey.Append(buf, o[i].Type, o[i].Eval(r), sortkey.Order{Descending: o[i].Descending, NullsFirst: o[i].NullsFirst})
	}
	return entry{rowAt: len(buf), key: row.AppendPacked(buf, payload...)}
}
