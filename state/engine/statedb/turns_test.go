package statedb

import (
	"fmt"
	"testing"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/millstream-io/millstream/state"
)

func openWithTurns(t *testing.T, turns int) *DB {
	t.Helper()
	s, err := OpenStates(Options{Dir: t.TempDir(), MemoryBytes: leastMemoryBytes, MaxCompacting: turns, Faults: &Faults{Alone: true}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	db, err := s.Open("app/0_0")
	if err != nil {
		t.Fatal(err)
	}
	return db.(*DB)
}

func applyBytes(t *testing.T, d *DB, size int) {
	t.Helper()
	var rows []state.StateRow
	for i := range size >> 10 {
		rows = append(rows, state.StateRow{Key: fmt.Append(nil, "\x00\x01key", i), Value: make([]byte, 1<<10)})
	}
	if err := d.Apply(rows, nil); err != nil {
		t.Error(err)
	}
}

func awaitFact(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for tick, limit := time.Tick(time.Millisecond), time.After(time.Minute); !holds(); {
		select {
		case <-tick:
		case <-limit:
			t.Fatalf("it never happened that %s", what)
		}
	}
}

// Goal: only a write that fills a memtable waits for a turn, and the turn comes back. Method: the test holds the only one.
func TestLargeWritesTakeTurns(t *testing.T) {
	t.Parallel()
	d := openWithTurns(t, 1)
	all := &d.of.turns
	all.taken <- struct{}{}
	applyBytes(t, d, 1<<10)
	written := make(chan struct{})
	go func() {
		defer close(written)
		applyBytes(t, d, 2*leastMemTable)
	}()
	awaitFact(t, "the large write waits", func() bool { return all.waiting.Load() == 1 })
	if n := d.counts.Applies.Load(); n != 1 {
		t.Errorf("%d writes were applied without a turn", n)
	}
	<-all.taken
	<-written
	awaitFact(t, "the turn ends", func() bool { return len(all.taken) == 0 })
}

// Goal: an urgent database needs no turn. Method: the test holds the only one, so a wait would never end.
func TestUrgentWritesTakeNoTurn(t *testing.T) {
	t.Parallel()
	d := openWithTurns(t, 1)
	d.of.o.UrgentPrefix = "app/"
	d.of.turns.taken <- struct{}{}
	applyBytes(t, d, 2*leastMemTable)
}

// Goal: the buffers of Badger's table builders are found and freed. Method: fill one memtable, so that one table is built.
func TestBuildersAreReleased(t *testing.T) {
	t.Parallel()
	d := openWithTurns(t, 0)
	applyBytes(t, d, 3*leastMemTable/2)
	awaitFact(t, "a buffer is released", func() bool { return d.releaseBuilders() >= leastMemTable/2 })
	if again := d.releaseBuilders(); again != 0 {
		t.Errorf("%d bytes were kept", again)
	}
}

// Goal: a turn lasts while any level but the last is full.
func TestFullLevels(t *testing.T) {
	t.Parallel()
	full, roomy := badger.LevelInfo{Size: 10, TargetSize: 10}, badger.LevelInfo{Size: 9, TargetSize: 10}
	for _, c := range []struct {
		levels []badger.LevelInfo
		want   bool
	}{
		{[]badger.LevelInfo{{}, roomy, full}, false},
		{[]badger.LevelInfo{{Score: 1}, roomy, roomy}, true},
		{[]badger.LevelInfo{{}, full, roomy}, true},
	} {
		if got := hasFullLevel(c.levels); got != c.want {
			t.Errorf("%+v: got %v", c.levels, got)
		}
	}
}
