package replica

// Each replica keeps its tail cache within a budget of its own, but also keeps its last batch whatever the size. So 600 partitions
// that each got a batch of 1 MiB would hold 600 MiB for ever. To bound the sum, replicas add up how much their caches grow. When the
// sum passes the limit, all caches are dropped and the count starts again. Busy partitions refill theirs, and idle ones hold nothing.
// A cache that has reached its usual size reports nothing, so the write path then touches no shared memory.

import (
	"sync"
	"sync/atomic"

	"github.com/millstream-io/millstream/partition"
)

// tailCaches bounds the tail caches of a node. It is safe for concurrent use.
type tailCaches struct {
	limit   int64
	bytes   atomic.Int64 // of growth since the caches were last told to drop
	holders sync.Map     // record.ReplicaID to the func(any) that posts to it
}

func (t *tailCaches) grow(bytes int) {
	// If the swap fails, another replica has added since, and that one tries.
	if sum := t.bytes.Add(int64(bytes)); sum > t.limit && t.bytes.CompareAndSwap(sum, 0) {
		for _, post := range t.holders.Range {
			post.(func(any))(partition.DropCache{})
		}
	}
}

// countTail reports a change of partition.Replica.CachePeak.
func (s *shell) countTail(peak int) {
	before := s.tailBytes
	s.tailBytes = peak
	switch {
	case peak > before:
		if before == 0 {
			s.tails.holders.Store(s.p.Config.ID, s.post)
		}
		s.tails.grow(peak - before)
	case peak == 0 && before > 0:
		s.tails.holders.Delete(s.p.Config.ID)
	}
}
