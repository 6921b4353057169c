package statedb_test

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine/statedb"
	"github.com/millstream-io/millstream/tests/integration"
)

var behindSeeds = flag.Uint64("behind-seeds", 2, "how many seeds TestWriteBehind runs")

// logged is a database with its changelog. A mark is the number of changes that the rows have.
type logged struct {
	*testing.T
	options statedb.Options
	states  *statedb.States
	db      *statedb.DB
	log     [][]state.StateRow
	want    map[string]string
}

func newLogged(t *testing.T, replayBytes int64, faults statedb.Faults) *logged {
	faults.Alone = true
	l := &logged{T: t, options: statedb.Options{MemoryBytes: 8 << 20, ReplayBytes: replayBytes, Faults: &faults}, want: map[string]string{}}
	l.open(t.TempDir())
	return l
}

func (l *logged) check(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

func (l *logged) open(dir string) {
	l.options.Dir = dir
	states, err := statedb.OpenStates(l.options)
	l.check(err)
	l.Cleanup(func() { _ = states.Close() })
	db, err := states.Open("task")
	l.check(err)
	l.states, l.db = states, db.(*statedb.DB)
}

func (l *logged) write(rows []state.StateRow) {
	l.log = append(l.log, rows)
	for _, r := range rows {
		if l.want[string(r.Key)] = string(r.Value); r.Value == nil {
			delete(l.want, string(r.Key))
		}
	}
	l.apply(len(l.log))
}

func (l *logged) apply(n int) {
	l.check(l.db.ApplyBehind(l.log[n-1], fmt.Append(nil, n), fmt.Append(nil, " ", len(l.log))))
}

func (l *logged) crash() {
	var dir string
	l.db.BetweenWrites(func() { dir = crashed(l, l.states.Dir()) })
	l.check(l.states.Close())
	l.open(dir)
}

// marks returns the number of changes that all rows have, and the most that any has.
func (l *logged) marks() (saved, ahead int) {
	fields := strings.Fields(string(l.db.Mark()))
	saved, _ = strconv.Atoi(fields[0])
	ahead, _ = strconv.Atoi(fields[len(fields)-1])
	return saved, ahead
}

func (l *logged) replay() (replayed int64) {
	for n, _ := l.marks(); n < len(l.log); n++ {
		for _, r := range l.log[n] {
			replayed += int64(len(r.Key) + len(r.Value))
		}
		l.apply(n + 1)
	}
	return replayed
}

func (l *logged) rows(lo, hi []byte) map[string]string {
	got := map[string]string{}
	l.check(l.db.Range(lo, hi, false, func(key, value []byte) bool { got[string(key)] = string(value); return true }))
	return got
}

func randomKey(random *rand.Rand) []byte {
	return state.RowKey(nil, uint16(random.IntN(3)), fmt.Append(nil, random.IntN(1+random.IntN(6000))))
}

// randomChange has values that begin with its number.
func randomChange(random *rand.Rand, number int) (rows []state.StateRow) {
	for range random.IntN(1 + random.IntN(1000)) {
		r := state.StateRow{Key: randomKey(random)}
		if size := random.IntN(1000); size == 0 {
			r.Value = fmt.Appendf(nil, "%-70000d", number)
		} else if size < 900 {
			r.Value = fmt.Appendf(nil, "%-*d", size, number)
		}
		rows = append(rows, r)
	}
	return rows
}

// Goal: reads see every change, and after a crash a replay of at most ReplayBytes restores all. No row is ahead of what the mark admits.
// Method: random changes of more rows than fit, against a map. Without the replay, rows must differ.
func TestWriteBehind(t *testing.T) {
	integration.Slow(t)
	t.Parallel()
	neededReplay := false
	for seed := range *behindSeeds {
		random, l := rand.New(rand.NewPCG(seed, 0)), newLogged(t, 1<<(19+4*(seed%2)), noFaults)
		for step := 1; step <= 200; step++ {
			l.write(randomChange(random, step))
			switch choice := random.IntN(40); {
			case step%50 == 0:
				l.crash()
				left := l.rows(nil, nil)
				_, ahead := l.marks()
				for key, value := range left {
					if number, _ := strconv.Atoi(strings.TrimSpace(value)); number > ahead {
						t.Fatalf("seed %d: row %q is of change %d, and the mark is %s", seed, key, number, l.db.Mark())
					}
				}
				neededReplay = neededReplay || !maps.Equal(left, l.want)
				if replayed := l.replay(); replayed > l.options.ReplayBytes || !maps.Equal(l.rows(nil, nil), l.want) {
					t.Fatalf("seed %d, step %d: the rows differ, or %d replayed bytes are too many", seed, step, replayed)
				}
			case choice < 3:
				want := maps.Clone(l.want)
				maps.DeleteFunc(want, func(key, _ string) bool { return key[1] != 1 })
				if !maps.Equal(l.rows([]byte{0, 1}, []byte{0, 2}), want) {
					t.Fatalf("seed %d, step %d: a walk differs", seed, step)
				}
			case choice == 3:
				l.db.Evict()
			}
			for range 100 {
				key := randomKey(random)
				value, ok, err := l.db.Get(nil, key)
				if want, exists := l.want[string(key)]; err != nil || ok != exists || string(value) != want {
					t.Fatalf("seed %d, step %d: row %q is %.5q, not %.5q: %v", seed, step, key, value, want, err)
				}
			}
			if taken := l.states.InMemory()[0].CacheBytes; taken > l.options.MemoryBytes/2*9/8 {
				t.Fatalf("seed %d, step %d: the cache takes %d bytes", seed, step, taken)
			}
		}
	}
	if !neededReplay {
		t.Error("no crash has lost a row")
	}
}

// sameRows gives 100 rows of two stores one value.
func sameRows(number int) (rows []state.StateRow) {
	for i := range 100 {
		rows = append(rows, state.StateRow{Key: state.RowKey(nil, uint16(i%2), []byte{byte(i)}), Value: fmt.Appendf(nil, "%09d", number)})
	}
	return rows
}

// Goal: a walk sees one state, and no reader goes back in time. Method: each change gives all rows its number, during checkpoints.
func TestReadsBesideWriteBehind(t *testing.T) {
	integration.Slow(t)
	t.Parallel()
	l := newLogged(t, 32<<10, noFaults)
	var reader sync.WaitGroup
	var walks atomic.Int64
	reader.Go(func() {
		var last []byte
		for key := sameRows(0)[0].Key; walks.Add(1) < 30 && !t.Failed(); {
			for changes := 0; changes < 6 && !t.Failed(); {
				value, _, err := l.db.Get(nil, key)
				if changes += bytes.Compare(value, last); err != nil || bytes.Compare(value, last) < 0 {
					t.Errorf("%s follows %s: %v", value, last, err)
				}
				last = value
			}
			values := map[string]int{}
			err := l.db.Range(nil, nil, false, func(_, value []byte) bool { values[string(value)]++; return bytes.Compare(value, last) >= 0 })
			for _, rows := range values {
				if err != nil || rows != 100 {
					t.Errorf("after %s, a walk finds %v: %v", last, values, err)
				}
			}
		}
	})
	for n := 0; walks.Load() < 30 && !t.Failed(); n++ {
		l.write(sameRows(n))
	}
	reader.Wait()
}

// Goal: a stop and a rest leave nothing to replay, and a nearly full disk stops writes but no read. Method: unwritten rows before each.
func TestWriteBehindEnds(t *testing.T) {
	t.Parallel()
	var taken atomic.Int64
	for name, end := range map[string]func(*logged){
		"stop": func(l *logged) { l.check(l.db.Close()) },
		"rest": func(l *logged) {
			for m := l.states.InMemory()[0]; !m.AtRest || m.CacheBytes > 0; m = l.states.InMemory()[0] {
				l.states.Tend()
			}
		},
		"full disk": func(l *logged) {
			taken.Store(1<<30 - 80<<20)
			defer taken.Store(0)
			l.states.ForgetSpace()
			if err := l.db.ApplyBehind(sameRows(9), nil, nil); fault.CodeOf(err) != fault.DiskFull || !maps.Equal(l.rows(nil, nil), l.want) {
				t.Errorf("the rows differ, or a write gets %v", err)
			}
			l.states.Tend()
			l.db.AwaitCheckpoint()
		},
	} {
		l := newLogged(t, 0, statedb.Faults{Space: func() (int64, int64, error) { return 1<<30 - taken.Load(), 1 << 30, nil }})
		for n := range 3 {
			l.write(sameRows(n))
		}
		end(l)
		if l.crash(); string(l.db.Mark()) != "3" || !maps.Equal(l.rows(nil, nil), l.want) {
			t.Errorf("%s: the rows differ, or the mark is %q", name, l.db.Mark())
		}
	}
}

// Goal: nothing is written behind while that is not allowed. Method: the mark after a crash, either way.
func TestWriteBehindWaits(t *testing.T) {
	t.Parallel()
	for isAllowed, want := range map[bool]string{true: "1", false: "2"} {
		l := newLogged(t, 0, noFaults)
		l.options.MayWriteBehind = func() bool { return isAllowed }
		l.open(t.TempDir())
		l.write(sameRows(1))
		l.write(sameRows(2))
		if l.crash(); string(l.db.Mark()) != want {
			t.Errorf("allowed: %t, mark: %q", isAllowed, l.db.Mark())
		}
	}
}
