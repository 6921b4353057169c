package statedb

// A database that rests empties its cache, but one busy key or timer keeps it awake. So its cache also gives up the rows that nobody
// reads. Once in each period, it notes where its ring ends. During the period after the next, it recycles the segments up to there,
// a few at each look. A row that was read moves to the end, and any other leaves.
//
// The sweep pauses under load: with millions of keys, each is idle for minutes, and most reads would miss.

const (
	idlePeriod = 120 // looks
	// busyReads between two looks would cost about 1 % of a core if they all missed.
	busyReads = 1000
	// leastSweptBytes is the size of a cache below which it is worth more to know all rows of a store.
	leastSweptBytes = 1 << 20
)

// idleSweep counts segments from the first that the cache ever had.
type idleSweep struct {
	looks       int
	until, next int64
	reads       int64 // at the last look
}

func (v *versions) dropIdleRows() {
	v.mu.Lock()
	defer v.mu.Unlock()
	c, s := v.cache, &v.sweep
	reads := v.hits + v.misses - s.reads
	if s.reads += reads; reads >= busyReads {
		return
	}
	if s.looks = (s.looks + 1) % idlePeriod; s.looks == 0 {
		s.until, s.next = s.next, c.recycled+int64(len(c.segments))
	}
	looksLeft := int64(idlePeriod - s.looks)
	for n := min((s.until-c.recycled+looksLeft-1)/looksLeft, mostShrunk); n > 0 && len(c.segments)*segmentBytes > leastSweptBytes; n-- {
		c.emptyOldest(unwritten|wasRead, false)
		c.index.shrink()
	}
}
