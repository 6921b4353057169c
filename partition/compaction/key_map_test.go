package compaction

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
)

// Goal: the map knows what a Go map knows, refuses new keys when it is full and only then, and stays within
// its memory. Method: random keys and offsets into maps of many sizes; then on beyond the bound.
func TestKeyMap(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, most := range []int{1, 2, 3, 5, 511, 513, 1500, 4096} {
		m, model := newKeyMap(most), map[keyHash]record.Offset{}
		put := func(beyond bool) {
			h, o := hashKey([]byte(strconv.Itoa(rng.IntN(3*most)))), record.Offset(rng.Int64N(1000))
			before := len(m.slots)
			known, there := model[h]
			if fits := there || len(model) < most || beyond; m.put(h, o, beyond) != fits {
				t.Fatalf("room for %d: %d in it, key known %t, taken %t", most, len(model), there, !fits)
			} else if fits {
				model[h] = max(known, o)
			}
			grew := len(m.slots) > before
			if size := len(m.slots); !beyond && grew && (size+before)*24 > most*BytesPerKey+100 {
				t.Fatalf("room for %d: grew from %d to %d places", most, before, size)
			}
		}
		for range 10 * most {
			put(false)
		}
		for range most {
			put(true)
		}
		for i := range 3 * most {
			h := hashKey([]byte(strconv.Itoa(i)))
			want, there := model[h]
			if got, known := m.newest(h); known != there || known && got != want {
				t.Fatalf("room for %d: key %d is at %d, known %t; want %d, %t", most, i, got, known, want, there)
			}
		}
		if m.used != len(model) {
			t.Fatalf("room for %d: %d keys, want %d", most, m.used, len(model))
		}
	}
}

// Goal: keys whose places are at the end of the array go on at its start. Method: hashes that all fall on
// the last place.
func TestKeyMapWrapsAround(t *testing.T) {
	m := newKeyMap(100)
	var hashes []keyHash
	for n := 0; len(hashes) < 100; n++ {
		if h := hashKey([]byte(strconv.Itoa(n))); m.find(h) == &m.slots[len(m.slots)-1] {
			hashes = append(hashes, h)
		}
	}
	for i, h := range hashes {
		if !m.put(h, record.Offset(i), false) {
			t.Fatal("no room")
		}
	}
	for i, h := range hashes {
		if o, ok := m.newest(h); !ok || o != record.Offset(i) {
			t.Fatalf("key %d is at %d, %t", i, o, ok)
		}
	}
}

// Goal: keys that differ only in their length, or in their last byte, stay apart. Method: zeros, around the length that is not hashed.
func TestSimilarKeysStayApart(t *testing.T) {
	seen := map[keyHash]bool{hashKey([]byte{}): true}
	for zeros := range 2 * len(keyHash{}) {
		for last := range 256 {
			h := hashKey(append(make([]byte, zeros), byte(last)))
			if seen[h] {
				t.Fatalf("%d zeros and then %d are taken for another key", zeros, last)
			}
			seen[h] = true
		}
	}
}
