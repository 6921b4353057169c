package statedb_test

import (
	"errors"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine/statedb"
)

// BenchmarkCheckpoint changes two million short rows in a random order, and writes them to Badger.
func BenchmarkCheckpoint(b *testing.B) {
	const keys, rowsPerCommit = 2_000_000, 50_000
	rows := make([]state.StateRow, keys)
	for i, n := range rand.New(rand.NewPCG(1, 1)).Perm(keys) {
		rows[i] = state.StateRow{Key: state.RowKey(nil, 0, strconv.AppendInt(nil, int64(n), 10)), Value: make([]byte, 16)}
	}
	b.ReportAllocs()
	for b.Loop() {
		states, err := statedb.OpenStates(statedb.Options{Dir: b.TempDir(), MemoryBytes: 1 << 30})
		if err != nil {
			b.Fatal(err)
		}
		db, err := states.Open("task")
		if err != nil {
			b.Fatal(err)
		}
		err = db.Apply(nil, []byte("first"))
		for at := 0; at < keys && err == nil; at += rowsPerCommit {
			err = db.(*statedb.DB).ApplyBehind(rows[at:at+rowsPerCommit], []byte("mark"), nil)
		}
		if err := errors.Join(err, db.Apply(nil, []byte("last")), states.Close()); err != nil {
			b.Fatal(err)
		}
	}
}
