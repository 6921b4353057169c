package real

import (
	"fmt"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

// at names a record.
type at struct {
	partition int32
	offset    int64
}

// journal is what was acknowledged: the checksum of the value at each offset.
type journal struct {
	mu     sync.Mutex
	values map[at]uint32
	twice  []at // acknowledged for two records: the first was lost, and the log does not show it
}

func (j *journal) add(where at, sum uint32) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.values == nil {
		j.values = map[at]uint32{}
	}
	if first, ok := j.values[where]; ok && first != sum {
		j.twice = append(j.twice, where)
	}
	j.values[where] = sum
}

func (j *journal) len() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return len(j.values)
}

// awaitMore waits until n more records have been acknowledged.
func (j *journal) awaitMore(t *testing.T, n int) {
	t.Helper()
	begin := j.len()
	harness.Await(t, limit, func() bool { return j.len() >= begin+n }, "%d more acknowledged records", n)
}

// awaitAll waits until n more records of every partition have been acknowledged.
func (j *journal) awaitAll(t *testing.T, n int) {
	t.Helper()
	count := func() (by [partitions]int) {
		j.mu.Lock()
		defer j.mu.Unlock()
		for where := range j.values {
			by[where.partition]++
		}
		return by
	}
	begin := count()
	harness.Await(t, limit, func() bool {
		now := count()
		for p := range now {
			if now[p] < begin[p]+n {
				return false
			}
		}
		return true
	}, "%d more acknowledged records of every partition", n)
}

// awaitQuiet waits until the member has ended.
func (j *journal) awaitQuiet(t *testing.T, s *harness.Server) {
	t.Helper()
	harness.Await(t, limit, func() bool { return !s.Running() }, "the end of the member")
}

// compare returns what the journal has and the log has not, or has otherwise.
func (j *journal) compare(found map[at]uint32) (faults []error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, where := range j.twice {
		faults = append(faults, fmt.Errorf("%d@%d was acknowledged for two records", where.partition, where.offset))
	}
	for where, sum := range j.values {
		switch got, ok := found[where]; {
		case !ok:
			faults = append(faults, fmt.Errorf("acknowledged record %d@%d is lost", where.partition, where.offset))
		case got != sum:
			faults = append(faults, fmt.Errorf("record %d@%d is not the acknowledged one", where.partition, where.offset))
		}
	}
	return faults
}

// Goal: a lost record is found when another one has taken its offset. Method: acknowledge both; the log has the second.
func TestJournalFindsOffsetGivenTwice(t *testing.T) {
	var acked journal
	acked.add(at{0, 0}, 1)
	acked.add(at{0, 0}, 2)
	if faults := acked.compare(map[at]uint32{{0, 0}: 2}); len(faults) != 1 {
		t.Errorf("faults: %v", faults)
	}
}
