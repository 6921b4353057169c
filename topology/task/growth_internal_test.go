package task

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/internal/partitioner"
)

// warnsOfGrowth writes the same keys at each partition count of a topic, and reports whether the watch of any partition finds a moved one.
func warnsOfGrowth(place func(key []byte, count uint32) uint32, counts []uint32, keys, seed int, isRecorded bool) bool {
	return warnsOfKeys(func(i int) []byte { return fmt.Appendf(nil, "%d-user-%d", seed, i) }, place, counts, keys, isRecorded)
}

func warnsOfKeys(keyOf func(int) []byte, place func(key []byte, count uint32) uint32, counts []uint32, keys int, isRecorded bool) bool {
	partitions := counts[len(counts)-1]
	for p := range partitions {
		w := growthWatch{partition: p, partitions: partitions}
		var log [][]byte
		for _, count := range counts {
			for i := range keys {
				if key := keyOf(i); place(key, count) == p {
					log = append(log, key)
				}
			}
			if w.end = record.Offset(len(log)); isRecorded && count < partitions && len(log) > 0 {
				if w.grownAt = w.end; w.grownFrom == 0 {
					w.grownFrom = count
				}
			}
		}
		for at, key := range append(log, nil) {
			if w.add(record.Offset(at), key) > 0 {
				return true
			}
		}
	}
	return false
}

// Goal: the keys that a common partitioner has moved are found, and no others. Method: growths, with and without their record.
func TestGrowthWithCommonPartitioners(t *testing.T) {
	for i, hash := range partitioner.Hashes {
		place := func(key []byte, count uint32) uint32 { return hash(key) % count }
		for seed := range 5 {
			for _, counts := range [][]uint32{{1, 2}, {2, 3}, {2, 4}, {3, 4, 12}, {2, 2}, {6, 6}} {
				for _, c := range []struct {
					keys       int
					isRecorded bool
				}{{600, false}, {600, true}, {12, true}} {
					if got := warnsOfGrowth(place, counts, c.keys, seed, c.isRecorded); got != (counts[0] < counts[1]) {
						t.Errorf("partitioner %d, seed %d, counts %v, %+v: warns: %t", i, seed, counts, c, got)
					}
				}
			}
		}
	}
}

// Goal: partitioners that keep their keys in place cause no warning, unless a growth is recorded.
// Method: some that resemble a growth, and one that outlasts it.
func TestGrowthWithStablePartitioners(t *testing.T) {
	for name, c := range map[string]struct {
		place  func(key []byte, count uint32) uint32
		counts []uint32
	}{
		"own hash":        {func(key []byte, _ uint32) uint32 { return uint32(sha256.Sum256(key)[0] % 2) }, []uint32{2, 4}},
		"spare partition": {func(key []byte, n uint32) uint32 { return partitioner.Murmur2(key) % (n - 1) }, []uint32{4, 4}},
		"half of them":    {func(key []byte, n uint32) uint32 { return partitioner.Murmur2(key) % (n / 2) }, []uint32{4, 4}},
		"only the first":  {func([]byte, uint32) uint32 { return 0 }, []uint32{2, 2}},
		"exceptions": {func(key []byte, n uint32) uint32 {
			if sha256.Sum256(key)[0] < 5 {
				return 0
			}
			return partitioner.Murmur2(key) % n
		}, []uint32{3, 3}},
	} {
		for seed := range 40 {
			if warnsOfGrowth(c.place, c.counts, 600, seed, false) {
				t.Errorf("%s, seed %d: a needless warning", name, seed)
			}
		}
	}
}

// Goal: a recorded growth causes a warning also if no partitioner explains the keys. Method: a custom hash, and mixed clients.
func TestGrowthWithUnknownPartitioners(t *testing.T) {
	for name, place := range map[string]func([]byte, uint32) uint32{
		"custom": func(key []byte, n uint32) uint32 { return uint32(sha256.Sum256(key)[0]) % n },
		"mixed":  func(key []byte, n uint32) uint32 { return partitioner.Hashes[sha256.Sum256(key)[0]%3](key) % n },
	} {
		for seed := range 20 {
			if !warnsOfGrowth(place, []uint32{3, 4}, 20+30*seed, seed, true) {
				t.Errorf("%s, seed %d: no warning", name, seed)
			}
		}
	}
}

// Goal: successive integers, whose hashes have patterns, neither feign a growth nor hide one. Method: ranges of ids, placed by their
// remainder without a growth, and by each common partitioner with one.
func TestGrowthWithIntegerKeys(t *testing.T) {
	byRemainder := func(key []byte, n uint32) uint32 { return uint32(binary.BigEndian.Uint64(key)) % n }
	for from := 0; from < 1200; from += 37 {
		keyOf := func(i int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(from+i)) }
		for _, n := range []uint32{2, 3, 4, 8} {
			for keys := 300; keys < 1100; keys += 100 {
				if warnsOfKeys(keyOf, byRemainder, []uint32{n}, keys, false) {
					t.Errorf("%d ids from %d in %d partitions: a needless warning", keys, from, n)
				}
			}
			for i, hash := range partitioner.Hashes {
				if !warnsOfKeys(keyOf, func(key []byte, n uint32) uint32 { return hash(key) % n }, []uint32{n / 2, n}, 600, false) {
					t.Errorf("partitioner %d, ids from %d, grown to %d: no warning", i, from, n)
				}
			}
		}
	}
}
