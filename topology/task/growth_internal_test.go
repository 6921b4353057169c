package task

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/internal/partitioner"
)

// warnsOfGrowth writes the same keys at each partition count of a topic, and reports whether the watch of any partition finds a moved one.
func warnsOfGrowth(place func(key []byte, count uint32) uint32, counts []uint32, keys, seed int, isRecorded bool) bool {
	partitions := counts[len(counts)-1]
	for p := range partitions {
		w := growthWatch{partition: p, partitions: partitions}
		var log [][]byte
		for _, count := range counts {
			for i := range keys {
				if key := fmt.Appendf(nil, "%d-user-%d", seed, i); place(key, count) == p {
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

// Goal: partitioners that keep their keys in place cause no warning. Method: some that resemble a growth, and one that outlasts it.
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
			if warnsOfGrowth(c.place, c.counts, 600, seed, seed%2 == 0) {
				t.Errorf("%s, seed %d: a needless warning", name, seed)
			}
		}
	}
}
