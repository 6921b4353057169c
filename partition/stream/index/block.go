package index

import (
	"math/bits"
	"slices"
	"sort"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// blockOffsets is how many offsets a block is for. It is part of the cache's format.
const blockOffsets = 4096

// block is the summary of blockOffsets offsets, which is always in memory.
type block struct {
	base  record.Offset
	live  bitmap
	count int // of bits in live
	maxMs int64
	dueMs int64    // no time to live in it ends earlier
	timed bool     // some record has a time to live, whether or not it is honored
	bloom []uint64 // a Bloom filter of its subjects; nil while it is open

	lapsed *bitmap // those of live that wait for a marker; nil until one does

	*facts        // nil if only the cache has the facts
	cached bool   // the cache has the facts
	used   uint64 // when the facts were last used
}

// facts is the metadata of all records of a block that the log had, removed or not, from an offset on.
type facts struct {
	serial uint64 // unique within the index
	begin  int    // records before this index in the block are unknown
	list   []fact
	extras []extra
	names  []string
	lastID string // of the last in list

	subjects []*subject // by slot, as far as they were looked up; one without records may be out of date
	bytes    int        // of memory, once they are complete
}

func (b *block) has(o record.Offset) bool { return b.live.has(int(o - b.base)) }

// blockFrom returns the index of the first block that ends after an offset.
func (x *Index) blockFrom(o record.Offset) int {
	n := len(x.blocks)
	if n == 0 || o < x.blocks[0].base+blockOffsets {
		return 0
	}
	if i := (o - x.blocks[0].base) / blockOffsets; i < record.Offset(n) && x.blocks[i].base <= o {
		return int(i) // no block before it is missing
	}
	return sort.Search(n, func(i int) bool { return x.blocks[i].base+blockOffsets > o })
}

// blockOf returns the block of an offset, or nil.
func (x *Index) blockOf(o record.Offset) *block {
	if i := x.blockFrom(o); i < len(x.blocks) && x.blocks[i].base <= o {
		return x.blocks[i]
	}
	return nil
}

// openAt returns the open block, which is that of an offset, or begins it.
func (x *Index) openAt(o record.Offset) *block {
	if x.open == nil {
		base := o - o%blockOffsets
		x.blockCache.clock++
		x.open = &block{base: base, maxMs: -never, dueMs: never, facts: &facts{
			serial: x.blockCache.clock, begin: int(max(x.blockCache.begin, base) - base), list: make([]fact, 0, x.blockCache.lastFacts),
		}}
		x.blocks = append(x.blocks, x.open)
	}
	return x.open
}

func (b *block) append(f fact, more *extra, s *subject) {
	if s.in != b.base+blockOffsets {
		s.in, s.slot = b.base+blockOffsets, uint16(len(b.names))
		b.names, b.subjects = append(b.names, s.name), append(b.subjects, s)
	}
	f.slot = s.slot
	if f.flags&hasExtra != 0 {
		f.extra = uint16(len(b.extras))
		b.extras = append(b.extras, *more)
	}
	b.list = append(b.list, f)
	b.maxMs = max(b.maxMs, f.ms)
}

// sealBefore closes the open block if it ends at an offset or earlier.
func (x *Index) sealBefore(o record.Offset) {
	b := x.open
	if b == nil || o < b.base+blockOffsets {
		return
	}
	x.open, x.blockCache.lastFacts = nil, len(b.list)
	for _, s := range b.subjects {
		x.subjects.release(s)
	}
	if b.count == 0 {
		x.drop(b)
		return
	}
	b.bloom = make([]uint64, min(1<<bits.Len(uint(len(b.names)/6)), maxBloomWords))
	for _, name := range b.names {
		b.addToBloom(hashOf(name))
	}
	if x.subjects.blind {
		clear(b.subjects) // one for each record, which weigh does not count
	}
	x.storeSealed(b)
}

// drop forgets a block that is not open and has no record left.
func (x *Index) drop(b *block) {
	if i := x.blockFrom(b.base); i == 0 {
		x.blocks[0], x.blocks = nil, x.blocks[1:]
	} else {
		x.blocks = slices.Delete(x.blocks, i, i+1)
	}
	x.blockCache.discard(b)
}

// maxBloomWords limits a Bloom filter to half a byte per record.
const maxBloomWords = 256

// probe returns the word of the Bloom filter for a hash, and a mask of three bits in it.
func (b *block) probe(hash uint64) (word *uint64, mask uint64) {
	return &b.bloom[(hash>>32)&uint64(len(b.bloom)-1)], 1<<(hash&63) | 1<<(hash>>6&63) | 1<<(hash>>12&63)
}

func (b *block) addToBloom(hash uint64) {
	word, mask := b.probe(hash)
	*word |= mask
}

// mayHave reports whether a subject with one of the hashes may be in the block. Nil stands for any.
func (b *block) mayHave(hashes []uint64) bool {
	if hashes == nil || b.bloom == nil {
		return true
	}
	for _, hash := range hashes {
		if word, mask := b.probe(hash); *word&mask == mask {
			return true
		}
	}
	return false
}

// hashOf is FNV-1a, mixed so that all bits depend on the last byte.
func hashOf(name string) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(name) {
		h = (h ^ uint64(name[i])) * 1099511628211
	}
	h = (h ^ h>>32) * 0x9e3779b97f4a7c15
	return h ^ h>>29
}

// from returns the index in list of the first record at or after an index in the block.
func (c *facts) from(at int) int {
	if len(c.list) == 0 {
		return 0
	}
	if i := at - int(c.list[0].at); i >= 0 && i < len(c.list) && int(c.list[i].at) == at {
		return i
	}
	return sort.Search(len(c.list), func(i int) bool { return int(c.list[i].at) >= at })
}

func (c *facts) entry(base record.Offset, f *fact) Entry {
	name := c.names[f.slot]
	e := Entry{
		Offset: base + record.Offset(f.at), Subject: name, Bytes: len(name) + int(f.size), Stored: f.stored(name),
		Time: time.UnixMilli(f.ms),
	}
	if f.flags&hasDelay != 0 {
		e.NotBefore = time.UnixMilli(later(f.ms, c.extras[f.extra].delayMs))
	}
	return e
}

// weigh estimates the memory of complete facts.
func (c *facts) weigh() {
	c.bytes = 24*cap(c.list) + 40*cap(c.extras) + 24*cap(c.names)
	for _, name := range c.names {
		c.bytes += len(name)
	}
}

// bitmap has a bit for each offset of a block.
type bitmap [blockOffsets / 64]uint64

func (m *bitmap) has(at int) bool { return m[at>>6]&(1<<(at&63)) != 0 }
func (m *bitmap) set(at int)      { m[at>>6] |= 1 << (at & 63) }
func (m *bitmap) clear(at int)    { m[at>>6] &^= 1 << (at & 63) }

// next returns the first bit from at on that is set, or blockOffsets.
func (m *bitmap) next(at int) int {
	for ; at < blockOffsets; at = at&^63 + 64 {
		if w := m[at>>6] >> (at & 63); w != 0 {
			return at + bits.TrailingZeros64(w)
		}
	}
	return blockOffsets
}

func (m *bitmap) countFrom(at int) (n int) {
	for ; at < blockOffsets; at = at&^63 + 64 {
		n += bits.OnesCount64(m[at>>6] >> (at & 63))
	}
	return n
}
