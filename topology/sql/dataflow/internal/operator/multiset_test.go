package operator

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// mapStore is a Store whose values all have the time 0.
type mapStore map[string][]byte

func (s mapStore) Get(key []byte) ([]byte, int64, bool, error) {
	value, ok := s[string(key)]
	return value, 0, ok, nil
}

func (s mapStore) Put(key, value []byte, _ int64) error {
	s[string(key)] = slices.Clone(value)
	return nil
}

func (s mapStore) Delete(key []byte) error {
	delete(s, string(key))
	return nil
}

func (s mapStore) Keys(lo, hi []byte, visit func([]byte) bool) error {
	for _, key := range slices.Sorted(maps.Keys(s)) {
		if key >= string(lo) && key < string(hi) && !visit([]byte(key)) {
			break
		}
	}
	return nil
}

// Goal: the tree is a sorted multiset at any height, and leaves no pages behind. Method: seeded changes against a sorted slice, with
// long common prefixes that make the tree deep.
func TestMultisetAgainstSlice(t *testing.T) {
	for seed, padding := range []int{0, 300, 3000} {
		random, store := rand.New(rand.NewPCG(uint64(seed), 0)), mapStore{}
		task := &Task{Store: store}
		m := new(multiset).open(task, []byte{0}, 0)
		var model []string
		for step := range 6000 {
			key := strings.Repeat("x", padding) + fmt.Sprint(random.IntN(2000))
			at, has := slices.BinarySearch(model, key)
			if random.IntN(3000) > step%3000 {
				m.add(entry{key: []byte(key)}, 1)
				model = slices.Insert(model, at, key)
			} else if _, ok := m.add(entry{key: []byte(key)}, -1); ok != has {
				t.Fatalf("seed %d, step %d: removed %t, want %t", seed, step, ok, has)
			} else if has {
				model = slices.Delete(model, at, at+1)
			}
			if step%500 != 499 {
				continue
			}
			lower := walked(m, key, -1)
			if slices.Reverse(lower); !slices.Equal(lower, model[:at]) || !slices.Equal(walked(m, key, 1), model[at:]) {
				t.Fatalf("seed %d, step %d: the rows differ", seed, step)
			}
		}
		m.each(func(e *entry) bool {
			e.count = 0
			return true
		})
		if task.Err != nil || len(store) > 0 {
			t.Fatalf("seed %d: %d pages are left, error %v", seed, len(store), task.Err)
		}
	}
}

func walked(m *multiset, from string, direction int) (all []string) {
	m.walk(0, 0, []byte(from), direction, func(e *entry) bool {
		all = append(all, slices.Repeat([]string{e.packed()}, int(e.count))...)
		return true
	})
	return all
}

// Goal: a log has all its rows, never rewrites a full page, and notices a missing one. Method: seeded rows of any size, some repeated.
func TestLogOnlyAppends(t *testing.T) {
	random, store, want, got := rand.New(rand.NewPCG(1, 0)), mapStore{}, map[string]int64{}, map[string]int64{}
	m := new(multiset).open(&Task{Store: store}, nil, 0)
	for range 1000 {
		key, before := strings.Repeat(fmt.Sprint(random.IntN(9)), []int{0, 1, 1, 1, 200, 2000}[random.IntN(6)]), maps.Clone(store)
		want[key]++
		m.appendToLog(entry{key: []byte(key)})
		for page, stored := range before {
			if page != string(m.pageKey(0)) && &store[page][0] != &stored[0] {
				t.Fatalf("page %x was rewritten", page)
			}
		}
	}
	count := func(e *entry) bool {
		got[e.packed()] += e.count
		return true
	}
	if m.eachInLog(count); !maps.Equal(got, want) || m.t.Err != nil {
		t.Fatalf("the rows differ, error %v", m.t.Err)
	}
	delete(store, string(m.pageKey(3)))
	if m.eachInLog(count); m.t.Err == nil {
		t.Error("a page is missing without an error")
	}
}

// Goal: a sweep reaches every group in bounded steps. Method: more groups than one step takes.
func TestSweepResumes(t *testing.T) {
	store := mapStore{}
	for i := range int64(sweepKeys + 10) {
		store[string(exactKey(nil, row.Row{row.FromInt(i)}))] = nil
	}
	task, s := &Task{Store: store, NowMs: 2}, Sweeper{TTLMs: 1}
	if !s.Step(task, nil) || len(store) != 10 || s.Step(task, nil) || len(store) != 0 {
		t.Fatalf("%d groups are left", len(store))
	}
}

// Goal: damaged pages cause neither a panic nor an endless walk. Method: arbitrary bytes as the root and as a child.
func FuzzPage(f *testing.F) {
	entries := []entry{{key: []byte("a"), count: 1}}
	f.Add((&page{height: 1, lastPage: 1, entries: entries}).encode(), (&page{entries: entries}).encode())
	f.Fuzz(func(_ *testing.T, root, child []byte) {
		m := new(multiset).open(&Task{Store: mapStore{"\x00\x00": root, "\x00\x01": child}}, nil, 0)
		m.add(entry{key: []byte("b")}, 1)
		m.each(func(e *entry) bool { return e.packed() != "z" })
		m.add(entry{key: []byte("a")}, -1)
		m.open(&Task{Store: mapStore{"\x00\x00": root, "\x00\x01": child}}, nil, 0).appendToLog(entry{key: []byte("a")})
		m.eachInLog(func(e *entry) bool { return e.packed() != "z" })
		_, _ = (&First{Width: 1}).Decode(root)
	})
}
