package topology

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/topology/plan"
)

// keySet is a runtime with one store, whose rows have no values.
type keySet struct {
	plan.Runtime
	keys  map[string]bool
	walks int
}

func (s *keySet) Rows(*plan.Store) (plan.Rows, error)  { return s, nil }
func (s *keySet) Get(key []byte) ([]byte, bool, error) { return nil, s.keys[string(key)], nil }
func (s *keySet) Put(key, _ []byte) error              { s.keys[string(key)] = true; return nil }
func (s *keySet) Delete(key []byte) error              { delete(s.keys, string(key)); return nil }

func (s *keySet) Range(lo, hi []byte, _ bool, visit func(key, _ []byte) bool) error {
	s.walks++
	for _, key := range slices.Sorted(maps.Keys(s.keys)) {
		if key >= string(lo) && key < string(hi) && !visit([]byte(key), nil) {
			break
		}
	}
	return nil
}

// Goal: an agenda always takes its first stored entry, with few walks. Method: seeded changes that fill and drain it in turns.
func TestAgendaHead(t *testing.T) {
	rng, rows := rand.New(rand.NewPCG(1, 1)), &keySet{keys: map[string]bool{}}
	a, taken := newAgenda(&instance{rt: rows}, &plan.Store{}, 't'), 0
	for step := range 20_000 {
		var err error
		switch ms, isFilling := rng.Int64N(1000), step/1000%2 == 0; {
		case isFilling == (rng.IntN(5) > 0):
			err = a.add(ms, nil)
		case rng.IntN(5) == 0:
			err = a.remove(ms, nil)
		default:
			stored, ok := slices.Collect(maps.Keys(rows.keys)), false
			if ms, _, ok, err = a.take(1000); ok != (len(stored) > 0) || ok && string(a.keyOf(ms, nil)) != slices.Min(stored) {
				t.Fatalf("step %d takes %d (%t) of %d entries", step, ms, ok, len(stored))
			}
			taken++
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if rows.walks < 10 || rows.walks > taken/20 {
		t.Errorf("%d walks for %d entries", rows.walks, taken)
	}
}
