package index

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Cache stores the blocks that are not in memory; a state.StateDB implements it. It may lose everything, be stale, or belong to
// another topic.
type Cache interface {
	Get(dst, key []byte) (value []byte, ok bool, err error)
	Apply(rows []state.StateRow, mark []byte) error
	Mark() []byte
	Close() error
}

const (
	smallBlocks      = 4        // a stream with at most this many blocks opens no cache
	leastBlockBytes  = 32 << 10 // minimum charge for a block in memory, which bounds their number
	maxUncachedBytes = 1 << 30  // of blocks that the cache has not taken
	maxWriteBytes    = 4 << 20  // of one Apply, and a block more
	maxDeletes       = 4096     // of one Apply
)

// blockCache holds the facts of the sealed blocks, in memory or in the Cache.
type blockCache struct {
	cache Cache
	mark  mark
	begin record.Offset // where the index began to see the log
	tried bool          // Load has opened the cache, or could not

	loaded        []*block // in memory and in the cache
	loadedBytes   int
	uncached      []*block // in memory only, oldest first
	uncachedBytes int
	dead          []record.Offset // blocks to delete from the cache

	clock     uint64
	lastFacts int // how many facts the last block had
	buffer    []byte
}

// Load takes the records from End to the end of its block from the cache, as Add does, and reports whether the cache had them. If
// not, they have to come from the log; later blocks may be there again, so call Load before each read.
func (x *Index) Load(now time.Time) bool {
	h, o := &x.blockCache, &x.options
	base := x.end - x.end%blockOffsets
	if x.err != nil || base+blockOffsets > o.End || o.End-h.begin <= smallBlocks*blockOffsets {
		return false
	}
	if !h.tried {
		h.tried = true
		x.openCache()
	}
	if h.cache == nil || base < h.mark.low || base >= h.mark.end {
		return false
	}
	facts, err := x.fetch(base)
	if err != nil && !errors.Is(err, errNoBlock) {
		x.lose(err)
	}
	if err != nil || base+record.Offset(facts.begin) > x.end {
		return false
	}
	x.sealBefore(x.end)
	whole := x.open == nil
	x.replay(now.UnixMilli(), base, facts)
	if x.open != nil {
		x.open.cached = whole
	}
	x.Advance(base + blockOffsets)
	x.sealBefore(x.end)
	return x.err == nil
}

// LoadEnd is the End that a Load would lead to.
func (x *Index) LoadEnd() record.Offset { return x.end - x.end%blockOffsets + blockOffsets }

func (x *Index) replay(nowMs int64, base record.Offset, facts *facts) {
	rest := facts.list[facts.from(int(x.end-base)):]
	for _, f := range rest {
		more := &extra{}
		if f.flags&hasExtra != 0 {
			more = &facts.extras[f.extra]
		}
		x.name = append(x.name[:0], facts.names[f.slot]...)
		x.admit(nowMs, base+record.Offset(f.at), x.name, f, more)
	}
	if len(rest) > 0 {
		x.open.lastID = facts.lastID
		if x.end > x.saved.through {
			x.lastID = facts.lastID
		}
	}
}

// Close closes the cache, if one is open. The index is not to be used afterwards.
func (x *Index) Close() error {
	cache := x.blockCache.cache
	x.blockCache.cache, x.options.Open = nil, nil
	if cache == nil {
		return nil
	}
	return cache.Close()
}

// openCache opens the cache if it can, and wipes one that is damaged or not of this log.
func (x *Index) openCache() {
	h, o := &x.blockCache, &x.options
	if h.cache != nil || o.Open == nil {
		return
	}
	h.mark = mark{topic: o.Topic, prefix: o.Prefix, low: nowhere}
	if cache, err := o.Open(false); err == nil {
		m, ok := decodeMark(cache.Mark())
		switch {
		case ok && m.topic == o.Topic && m.prefix == o.Prefix && m.end <= o.End:
			h.cache, h.mark = cache, m
			return
		case cache.Mark() == nil:
			h.cache = cache
			return
		}
		_ = cache.Close() // it is wiped next
	}
	if cache, err := o.Open(true); err == nil {
		h.cache = cache
	}
}

// lose fails the index, and leaves an empty cache for the next one.
func (x *Index) lose(err error) {
	if x.err != nil {
		return
	}
	x.err = fmt.Errorf("read the cache of a stream's index: %w", err)
	open := x.options.Open
	_ = x.Close() // the first error is the one to report
	if open == nil || errors.Is(err, fault.Closing) {
		return
	}
	if cache, err := open(true); err == nil {
		_ = cache.Close() // nothing was written
	}
}

var errNoBlock = fault.New(fault.CorruptRecord, "a block is missing or damaged")

func (x *Index) fetch(base record.Offset) (*facts, error) {
	value, ok, err := x.blockCache.cache.Get(x.blockCache.buffer[:0], blockKey(base))
	if err != nil {
		return nil, err
	}
	if ok {
		x.blockCache.buffer = value
		if facts, ok := decodeFacts(base, value); ok {
			return facts, nil
		}
	}
	return nil, errNoBlock
}

// factsOf returns the facts of a block; nil only with Err.
func (x *Index) factsOf(b *block) *facts {
	h := &x.blockCache
	h.clock++
	b.used = h.clock
	if b.facts != nil || h.cache == nil {
		return b.facts
	}
	facts, err := x.fetch(b.base)
	if err == nil && !facts.cover(&b.live) {
		err = errNoBlock
	}
	if err != nil {
		x.lose(err)
		return nil
	}
	facts.serial, facts.subjects = h.clock, make([]*subject, len(facts.names))
	facts.weigh()
	b.facts = facts
	h.hold(b, x.options.MemoryBytes)
	return facts
}

// cover reports whether there is a fact for each bit.
func (c *facts) cover(live *bitmap) bool {
	rest := *live
	for i := range c.list {
		rest.clear(int(c.list[i].at))
	}
	return rest == bitmap{}
}

// hold counts a cached block as loaded, and evicts the least recently used blocks from memory. Two always stay: the one being
// read, and the one from which limits remove records.
func (h *blockCache) hold(b *block, most int) {
	h.loaded = append(h.loaded, b)
	h.loadedBytes += max(b.bytes, leastBlockBytes)
	for h.loadedBytes > most && len(h.loaded) > 2 {
		h.unload(slices.MinFunc(h.loaded, func(a, b *block) int { return cmp.Compare(a.used, b.used) }))
	}
}

func (h *blockCache) unload(b *block) {
	if i := slices.Index(h.loaded, b); i >= 0 {
		h.loaded = slices.Delete(h.loaded, i, i+1)
		h.loadedBytes -= max(b.bytes, leastBlockBytes)
		b.facts = nil
	}
}

// discard forgets the facts of a block without records.
func (h *blockCache) discard(b *block) {
	if b.cached {
		h.unload(b)
		h.dead = append(h.dead, b.base)
	} else if i := slices.Index(h.uncached, b); i >= 0 {
		h.uncached = slices.Delete(h.uncached, i, i+1)
		h.uncachedBytes -= b.bytes
	}
}

// storeSealed stores a block that has just been sealed. A block that the cache rejects stays in memory, and is retried with the
// next block.
func (x *Index) storeSealed(b *block) {
	h := &x.blockCache
	b.weigh()
	h.clock++
	b.used = h.clock
	if b.cached {
		h.hold(b, x.options.MemoryBytes)
		return
	}
	h.uncached = append(h.uncached, b)
	h.uncachedBytes += b.bytes
	if len(h.uncached) > smallBlocks {
		x.openCache()
	}
	var err error
	for h.cache != nil && len(h.uncached) > 0 && err == nil {
		err = x.write()
	}
	switch {
	case errors.Is(err, fault.CorruptRecord):
		x.lose(err)
	case h.uncachedBytes > maxUncachedBytes && x.err == nil:
		x.err = fault.New(fault.DiskFull, "the index of the stream has %d MiB in memory that no state database takes",
			h.uncachedBytes>>20).WithHint("make room on the node's disk, or keep fewer records in the topic")
	}
}

// write stores the oldest uncached blocks in the cache, and deletes some obsolete ones.
func (x *Index) write() error {
	h := &x.blockCache
	m, dead := h.mark, h.dead[:min(len(h.dead), maxDeletes)]
	var rows []state.StateRow
	for _, base := range dead {
		rows = append(rows, state.StateRow{Key: blockKey(base)})
	}
	for ; m.low < min(m.end, x.first-x.first%blockOffsets) && len(rows) < maxDeletes; m.low += blockOffsets { // of earlier incarnations
		rows = append(rows, state.StateRow{Key: blockKey(m.low)})
	}
	if m.low >= m.end {
		m.low = nowhere
	}
	n := 0
	for size := 0; n < len(h.uncached) && size < maxWriteBytes; n++ {
		b := h.uncached[n]
		h.buffer = b.encode(h.buffer[:0], b.base)
		rows = append(rows, state.StateRow{Key: blockKey(b.base), Value: bytes.Clone(h.buffer)})
		m.low, m.end = min(m.low, b.base), max(m.end, b.base+blockOffsets)
		size += len(h.buffer)
	}
	if err := h.cache.Apply(rows, m.encode()); err != nil {
		return err
	}
	h.mark, h.dead = m, h.dead[len(dead):]
	for _, b := range h.uncached[:n] {
		b.cached = true
		h.uncachedBytes -= b.bytes
		h.hold(b, x.options.MemoryBytes)
	}
	h.uncached = slices.Delete(h.uncached, 0, n)
	return nil
}
