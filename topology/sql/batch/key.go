package batch

import (
	"reflect"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/sortkey"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// keyEncoder encodes columns of a row so that the bytes compare as the values do.
type keyEncoder struct {
	q       *query
	columns []row.Column
	keys    []rel.SortKey
	buffer  []byte

	ordered int               // how many of the last keys are sorted by; the others are only equated
	checks  []func(row.Value) // see expr.Scope.Uses
}

func (q *query) groupKey(columns []row.Column, indexes []int) *keyEncoder {
	return &keyEncoder{q: q, columns: columns, keys: ascending(indexes)}
}

// wholeRowKey encodes all columns.
func (q *query) wholeRowKey(columns []row.Column) *keyEncoder {
	k := &keyEncoder{q: q, columns: columns}
	for i := range columns {
		k.keys = append(k.keys, rel.SortKey{Column: i})
	}
	return k
}

func ascending(columns []int) []rel.SortKey {
	keys := make([]rel.SortKey, len(columns))
	for i, column := range columns {
		keys[i].Column = column
	}
	return keys
}

// of returns the key of r, which is valid until the next call. A key that is too large is empty, and fails the query.
func (k *keyEncoder) of(r row.Row) []byte {
	bytes := 0
	for _, by := range k.keys {
		bytes += len(r[by.Column].Text)
	}
	if !k.q.fitsEncoded("a key", int64(bytes)) {
		return nil
	}
	k.check(r)
	key := slices.Grow(k.buffer[:0], bytes)
	for _, by := range k.keys {
		key = sortkey.Append(key, k.columns[by.Column].Type, r[by.Column], sortkey.Order{Descending: by.Descending, NullsFirst: by.NullsFirst})
	}
	if cap(key) <= maxBufferBytes {
		k.buffer = key
	}
	return key
}

// forEquality is of for keys that are never sorted. A single short text without rules needs no encoding.
func (k *keyEncoder) forEquality(r row.Row) []byte {
	if len(k.keys) != 1 {
		return k.of(r)
	}
	t, v := &k.columns[k.keys[0].Column].Type, &r[k.keys[0].Column]
	if isPlainText := t.Kind == row.Varchar && t.Rules == nil && v.Set; !isPlainText || len(v.Text) > maxPlainKeyBytes {
		return k.of(r)
	}
	k.check(r)
	k.buffer = append(append(k.buffer[:0], 0), v.Text...) // no sort key starts with 0
	return k.buffer
}

const maxPlainKeyBytes = 256

// check warns of the values of r that may be compared differently in their database.
func (k *keyEncoder) check(r row.Row) {
	for i := len(k.checks); i < len(k.keys); i++ {
		use := dbtype.Equality
		if i >= len(k.keys)-k.ordered {
			use = dbtype.Order
		}
		k.checks = append(k.checks, k.q.scope.Uses(syntax.Pos{}, k.columns[k.keys[i].Column].Type, use))
	}
	for i, by := range k.keys {
		if check := k.checks[i]; check != nil {
			check(r[by.Column])
		}
	}
}

// equal reports whether two rows have the same key.
func (k *keyEncoder) equal(a, b row.Row) bool {
	for _, by := range k.keys {
		if u, v := a[by.Column], b[by.Column]; u != v && (u.Set != v.Set || row.Compare(k.columns[by.Column].Type, u, v) != 0) {
			return false
		}
	}
	return true
}

func anyNull(r row.Row, columns []int) bool {
	for _, column := range columns {
		if !r[column].Set {
			return true
		}
	}
	return false
}

// hashTable is a map that counts its memory, and keeps the order of insertion.
type hashTable[V any] struct {
	account *Account
	index   map[string]*V
	values  []*V
}

func newHashTable[V any](account *Account) *hashTable[V] {
	return &hashTable[V]{account: account, index: map[string]*V{}}
}

// find returns nil for an unknown key.
func (h *hashTable[V]) find(key []byte) *V { return h.index[string(key)] }

// insert returns the value of a key, which starts as zero.
func (h *hashTable[V]) insert(key []byte) (v *V, isNew bool, err error) {
	if v = h.index[string(key)]; v != nil {
		return v, false, nil
	}
	v = new(V)
	h.index[string(key)], h.values = v, append(h.values, v)
	return v, true, h.account.Grow(entryBytes + int64(len(key)) + int64(reflect.TypeFor[V]().Size()))
}
