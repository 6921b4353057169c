package memory

// Recent batches are in two places. Each replica has its newest ones on the heap, for followers and for readers that keep up. The log
// store's entry cache has those before them, outside the heap. Like the page cache, it takes only memory that nothing else uses, so the
// other shares do not shrink for it.

import (
	"runtime"
	"runtime/metrics"
)

const (
	// LeastTailShare is the least value of Settings.TailCache.
	LeastTailShare = 64 << 10

	// tailOverhead is the memory for each byte of a replica's tail cache: it frees batches when they are half of its size, and the garbage
	// collector doubles the sum.
	tailOverhead = 3

	// Unless a setting says otherwise, the entry cache may have a quarter of what a budget has above smallNode. Even with a full heap, that
	// fits into the quarter of a container that is not Go's.
	smallNode      = 512 * mib
	entryCachePart = 4

	// The log store has no entry cache below this size, or on another system.
	leastEntryCache = 16 * mib
	hasEntryCache   = runtime.GOOS == "linux"
)

// divideRecent sets the sizes of the two caches.
func (p *Plan) divideRecent(s Settings) {
	p.Tails = p.TailCache
	switch {
	case s.TailCache != 0:
		p.Tails = min(s.TailCache/tailOverhead, DefaultTailCacheBytes)
		p.EntryCache = min(s.TailCache-tailOverhead*p.Tails, p.Limit) / mib * mib
	case s.IsBudget:
		p.EntryCache = max(0, min(p.Limit, Capacity(0))-smallNode) / entryCachePart
	}
	if !hasEntryCache || p.EntryCache < leastEntryCache {
		p.EntryCache = 0
	}
}

// RecentBatches bounds the tail caches of all replicas, in bytes. It is above Tails, because a replica keeps its last batch even if that
// exceeds its share.
func (p Plan) RecentBatches() int64 { return 2*p.Tails + p.Limit/16 }

// EntryCacheRoom is how many bytes the entry cache may have now, if it holds so many.
func (p Plan) EntryCacheRoom(held int64) int64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return p.roomBeside(int64(samples[0].Value.Uint64()-samples[1].Value.Uint64()), held+machineAvailable(), machineMemory())
}

// roomBeside leaves an eighth of the limit free beside what Go uses, and an eighth of the machine beside what all its processes use.
func (p Plan) roomBeside(usedByGo, available, machine int64) int64 {
	return max(0, min(p.Limit-p.Limit/8-usedByGo, available-machine/8))
}
