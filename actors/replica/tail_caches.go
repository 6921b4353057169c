package replica

// The replicas whose tail caches are in use get equal shares of one budget. When more of them come, all trim their caches.
//
// Each replica keeps its tail cache within its share, but also keeps its last batch whatever the size. So 600 partitions
// that each got a batch of 1 MiB would hold 600 MiB for ever. To bound the sum, replicas add up how much their caches grow. When the
// sum passes the limit, all caches are dropped and the count starts again. Busy partitions refill theirs, and idle ones hold nothing.
// A cache that has reached its usual size reports nothing, so the write path then changes no shared memory.

import (
	"math/bits"
	"sync"
	"sync/atomic"

	"github.com/millstream-io/millstream/partition"
)

// The bounds of one replica's share. With less, a follower that is two batches behind would be served from the store.
const (
	mostTailShare  = 4 << 20
	leastTailShare = 64 << 10
	mostSharers    = 512 // with a small budget, the least share is this part of it
)

// tailCaches bounds the tail caches of a node. It is safe for concurrent use.
type tailCaches struct {
	limit   int64
	bytes   atomic.Int64 // of growth since the caches were last told to drop
	holders sync.Map     // record.ReplicaID to the func(any) that posts to it

	shared  int64        // see Limits.SharedTailBytes
	sharers atomic.Int64 // replicas whose caches have outgrown the least share
}

func (t *tailCaches) leastShare() int { return int(min(t.shared/mostSharers, leastTailShare)) }

// share is the budget of each of n sharers. n is rounded up to three significant bits, so that the share seldom changes.
func (t *tailCaches) share(n int64) int {
	step := int64(1) << max(bits.Len64(uint64(n))-3, 0)
	n = max((n+step-1)&^(step-1), 1)
	return max(int(min(t.shared/n, mostTailShare)), t.leastShare())
}

// countSharer takes a change of a replica's peak.
func (t *tailCaches) countSharer(before, peak int) {
	switch least := t.leastShare(); {
	case before <= least && peak > least:
		if n := t.sharers.Add(1); t.share(n) < t.share(n-1) {
			t.tellAll(partition.TrimCache{})
		}
	case before > least && peak <= least:
		t.sharers.Add(-1)
	}
}

func (t *tailCaches) tellAll(in partition.Input) {
	for _, post := range t.holders.Range {
		post.(func(any))(in)
	}
}

func (t *tailCaches) grow(bytes int) {
	// If the swap fails, another replica has added since, and that one tries.
	if sum := t.bytes.Add(int64(bytes)); sum > t.limit && t.bytes.CompareAndSwap(sum, 0) {
		t.tellAll(partition.DropCache{})
	}
}

// countTail reports a change of partition.Replica.CachePeak.
func (s *shell) countTail(peak int) {
	before := s.tailBytes
	s.tailBytes = peak
	s.tails.countSharer(before, peak)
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
