package writeload

import (
	"fmt"
	"iter"
	"maps"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

// At names a record.
type At struct {
	Partition int32
	Offset    int64
}

// Journal is what was acknowledged: the checksum of the value at each offset. Its methods are safe for concurrent use.
type Journal struct {
	mu     sync.Mutex
	values map[At]uint32
	twice  []At // acknowledged for two records: the first was lost, and the log does not show it
}

// Add notes an acknowledgement.
func (j *Journal) Add(where At, sum uint32) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.values == nil {
		j.values = map[At]uint32{}
	}
	if first, ok := j.values[where]; ok && first != sum {
		j.twice = append(j.twice, where)
	}
	j.values[where] = sum
}

// Len is the number of acknowledged records.
func (j *Journal) Len() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return len(j.values)
}

// All yields each record's place and checksum. The journal is locked meanwhile.
func (j *Journal) All() iter.Seq2[At, uint32] {
	return func(yield func(At, uint32) bool) {
		j.mu.Lock()
		defer j.mu.Unlock()
		maps.All(j.values)(yield)
	}
}

// AwaitMore waits until n more records have been acknowledged.
func (j *Journal) AwaitMore(t *testing.T, n int) {
	t.Helper()
	begin := j.Len()
	harness.Await(t, limit, func() bool { return j.Len() >= begin+n }, "%d more acknowledged records", n)
}

// Compare returns what the journal has and the log has not, or has otherwise.
func (j *Journal) Compare(found map[At]uint32) (faults []error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, where := range j.twice {
		faults = append(faults, fmt.Errorf("%d@%d was acknowledged for two records", where.Partition, where.Offset))
	}
	for where, sum := range j.values {
		switch got, ok := found[where]; {
		case !ok:
			faults = append(faults, fmt.Errorf("acknowledged record %d@%d is lost", where.Partition, where.Offset))
		case got != sum:
			faults = append(faults, fmt.Errorf("record %d@%d is not the acknowledged one", where.Partition, where.Offset))
		}
	}
	return faults
}
