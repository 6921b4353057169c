package statedb_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine/statedb"
	"github.com/millstream-io/millstream/state/statetest"
)

// Goal: no more databases have memory than MaxAwake, and none loses a row by that. Method: four take turns in the room of two.
func TestMaxAwake(t *testing.T) {
	t.Parallel()
	faults := alone()
	s, err := statedb.OpenStates(statedb.Options{Dir: t.TempDir(), MemoryBytes: 8 << 20, MaxAwake: 2, Faults: &faults})
	must(t, err)
	defer func() { must(t, s.Close()) }()
	wantTwoAwake := func() {
		t.Helper()
		awake := 0
		for _, m := range s.InMemory() {
			if !m.AtRest {
				awake++
			}
		}
		if awake != 2 {
			t.Fatalf("%d databases are awake", awake)
		}
	}
	dbs, models := make([]state.StateDB, 4), make([]statetest.Model, 4)
	for i := range dbs {
		dbs[i], err = s.Open(fmt.Sprint("app/0_", i))
		must(t, err)
	}
	wantTwoAwake()
	for turn, db := range slices.Repeat(dbs, 2) {
		mark := fmt.Sprint(turn)
		must(t, db.Apply(manyRows(20-turn, mark), []byte(mark)))
		models[turn%len(dbs)].Apply(manyRows(20-turn, mark), []byte(mark))
		wantTwoAwake()
	}
	for i, db := range dbs {
		must(t, statetest.Check(db, &models[i]))
	}
}
