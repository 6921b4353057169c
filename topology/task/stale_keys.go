package task

// A producer keeps the former partition count for a while after a growth. Nothing orders what it writes then with its later records in
// other partitions. A reader that keeps up gets them as they were written, but one with a backlog may not, and has to say so.

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/internal/partitioner"
)

const (
	// backlogAge is the age from which a record may have been overtaken.
	backlogAge = 2 * time.Second
	// leastFittingKeys distinct keys rule out most partitioners that fit by chance.
	leastFittingKeys = 4
)

// StaleKeys finds such records in one partition, after its topic has grown from one count to another. The zero value finds none.
type StaleKeys struct {
	Partition, From, To int

	keys               []uint32 // the hashes of the first ones
	ruledOut, hasMoved [len(partitioner.Hashes)]bool
}

// Finds takes the next record. It reports a key of the former count if each common partitioner that fits all keys so far has one.
func (s *StaleKeys) Finds(r *record.Record, now time.Time) bool {
	if s.Partition >= s.From || r.Key == nil {
		return false
	}
	if len(s.keys) < leastFittingKeys && !slices.Contains(s.keys, partitioner.Murmur2(r.Key)) {
		s.keys = append(s.keys, partitioner.Murmur2(r.Key))
	}
	fitting, moved, isLate := 0, 0, r.TimestampMs <= now.Add(-backlogAge).UnixMilli()
	for i, hashOf := range partitioner.Hashes {
		if s.ruledOut[i] {
			continue
		}
		if hash := hashOf(r.Key); hash%uint32(s.To) != uint32(s.Partition) {
			s.hasMoved[i], s.ruledOut[i] = s.hasMoved[i] || isLate, hash%uint32(s.From) != uint32(s.Partition)
		}
		if s.ruledOut[i] {
			continue
		}
		if fitting++; s.hasMoved[i] {
			moved++
		}
	}
	if len(s.keys) < leastFittingKeys || moved == 0 || moved < fitting {
		return false
	}
	clear(s.hasMoved[:])
	return true
}
