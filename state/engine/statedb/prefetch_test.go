package statedb_test

import (
	"strconv"
	"testing"

	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine/statedb"
)

// Goal: Prefetch declines while the cache is small, and takes any keys when it is large. Method: call it before and after 100,000 rows,
// through the interface by which a task finds it.
func TestPrefetch(t *testing.T) {
	l := &logged{T: t, options: statedb.Options{MemoryBytes: 64 << 20}, want: map[string]string{}}
	l.open(t.TempDir())
	db := state.StateDB(l.db).(interface{ Prefetch(keys [][]byte) bool })
	keys := [][]byte{nil}
	if db.Prefetch(keys) {
		t.Error("an empty cache is prefetched")
	}
	var rows []state.StateRow
	for i := range 100_000 {
		key := state.RowKey(nil, 0, strconv.AppendInt(nil, int64(i), 10))
		keys, rows = append(keys, key), append(rows, state.StateRow{Key: key, Value: key})
	}
	l.check(l.db.Apply(nil, []byte("first")))
	l.check(l.db.ApplyBehind(rows, []byte("second"), nil))
	if !db.Prefetch(keys) || !db.Prefetch(nil) {
		t.Error("a large cache is not prefetched")
	}
}
