package statedb

// The row cache has the newest value of some keys, or knows that they have none. Rows lie one after another in a ring of segments, and
// an open-addressing index finds them. Neither has pointers, so the garbage collector has nothing to scan.
//
// When it needs room, the oldest segment becomes the newest, and keeps only some of its rows:
//
//	unwritten rows, which Badger lacks    always
//	rows read since the last such turn    as a second chance
//	other rows that exist                 if the cache is not full, and only has too much garbage

import (
	"hash/maphash"
	"time"
)

// segmentBytes is how much of a cache comes and goes at once.
const (
	segmentBytes   = 32 << 10
	cacheAlign     = 8 // of rows; the padding lets most values grow a little in place
	mostCachedRow  = segmentBytes / 4
	leastCacheSize = 2 * segmentBytes

	segmentPlaces = segmentBytes / cacheAlign
	mostSegments  = 1 << 31 / segmentPlaces // half of the places, since unwritten rows may exceed the limit
	mostRecycled  = 8                       // segments that one put compacts before it gives rows up
	mostShrunk    = 512                     // segments that one resize gives up, since readers wait for it

	// leastGarbage is the room for replaced rows and missing keys, if that is more than half of the others.
	leastGarbage = 16 << 20
)

// rowCache is locked by its owner.
type rowCache struct {
	most     int // bytes
	seed     maphash.Seed
	index    cacheIndex
	segments [][]byte   // the oldest first
	first    cachePlace // of the oldest
	recycled int64      // segments before it

	liveBytes      int // of the rows that exist or are unwritten
	unwrittenBytes int
	stores         [storeGroups]cachedStore

	prefetched uint32 // only written, so that the compiler keeps the loads of prefetch
}

// storeGroups is how many stores of a task the cache tells apart. Further ones share an entry.
const storeGroups = 16

// cachedStore is what the cache knows of a store as a whole.
type cachedStore struct {
	isComplete bool      // the cache has all its rows
	queue      []uint32  // the hashes of its dirty rows, by their first change; some may have been written since
	dequeued   int64     // how many have left the queue
	walked     int       // for so many more calls of ApplyBehind, its rows are written at once
	awaited    time.Time // when a Range last had to write some
}

func storeGroup(key []byte) int {
	if len(key) < 2 {
		return storeGroups - 1
	}
	return int(key[1]) % storeGroups
}

// cachePlace is where a row stands, in units of cacheAlign over all segments. It wraps around.
type cachePlace uint32

func newRowCache() *rowCache { return &rowCache{seed: maphash.MakeSeed()} }

// hash is never 0.
func (c *rowCache) hash(key []byte) uint32 { return uint32(maphash.Bytes(c.seed, key)) | 1 }

func (c *rowCache) rowAt(p cachePlace) cachedRow {
	return firstCachedRow(c.segments[(p-c.first)/segmentPlaces][p%segmentPlaces*cacheAlign:])
}

// find returns the row of a key and its slot, or nil.
func (c *rowCache) find(hash uint32, key []byte) (cachedRow, int) {
	for slot := c.index.first(hash); slot >= 0; slot = c.index.after(slot, hash) {
		if r := c.rowAt(c.index.slots[slot].place); string(r.key()) == string(key) {
			return r, slot
		}
	}
	return nil, -1
}

// get returns the value of key, which is valid until the cache changes. known is false where the cache cannot
// tell, ok where there is no such row.
func (c *rowCache) get(key []byte) (value []byte, ok, known bool) {
	r, _ := c.find(c.hash(key), key)
	if r == nil {
		return nil, false, c.stores[storeGroup(key)].isComplete
	}
	r[flagsAt] |= wasRead
	return r.value(), r.is(exists), true
}

// put keeps what Badger has for a key, or with ok false that it has nothing.
func (c *rowCache) put(key, value []byte, ok bool) { c.set(key, value, existence(ok), true) }

// replace is put for a key that the cache knows of. Of what is only written, as in a restore, nobody may ever ask.
func (c *rowCache) replace(key, value []byte, ok bool) { c.set(key, value, existence(ok), false) }

// putDirty keeps a row that Badger lacks, even beyond the limit. It must not be larger than mostCachedRow.
func (c *rowCache) putDirty(key, value []byte, ok bool) { c.set(key, value, existence(ok)|dirty, true) }

// set overwrites a row that fits, since a copy for each change would push rows out of a cache that has room for all.
func (c *rowCache) set(key, value []byte, flags byte, adds bool) {
	hash, size, store := c.hash(key), cachedSize(key, value), &c.stores[storeGroup(key)]
	r, slot := c.find(hash, key)
	if flags&dirty != 0 && (r == nil || !r.is(dirty)) {
		store.queue = append(store.queue, hash)
	}
	if r != nil {
		flags |= r[flagsAt] & wasRead
		c.setFlags(r, replaced)
	}
	if size > len(r) {
		if r != nil {
			c.index.remove(slot)
		}
		isWanted := (adds || r != nil) && size <= mostCachedRow && c.most > 0
		if !isWanted && flags&dirty == 0 {
			store.isComplete = store.isComplete && flags&exists == 0
			return
		}
		if grows := r != nil && len(r.value()) > 0; grows {
			size = min(size+len(value)/4&^(cacheAlign-1), mostCachedRow)
		}
		c.makeRoom(size)
		var place cachePlace
		r, place = c.add(size)
		c.index.add(cacheSlot{hash, place})
	}
	r.write(key, value)
	c.setFlags(r, flags)
}

// setFlags keeps the sums of bytes right.
func (c *rowCache) setFlags(r cachedRow, flags byte) {
	c.count(r, -len(r))
	r[flagsAt] = flags
	c.count(r, len(r))
}

func (c *rowCache) count(r cachedRow, bytes int) {
	if r.is(exists | unwritten) {
		c.liveBytes += bytes
	}
	if r.is(unwritten) {
		c.unwrittenBytes += bytes
	}
}

// add returns room for a row at the end of the newest segment.
func (c *rowCache) add(size int) (cachedRow, cachePlace) {
	last := len(c.segments) - 1
	b := c.segments[last]
	c.segments[last] = b[:len(b)+size]
	return c.segments[last][len(b):], c.first + cachePlace(last)*segmentPlaces + cachePlace(len(b)/cacheAlign)
}

func (c *rowCache) hasRoom(size int) bool {
	return len(c.segments) > 0 && len(c.segments[len(c.segments)-1])+size <= segmentBytes
}

// makeRoom exceeds the limit if it finds nothing but unwritten rows. Later calls make up for that.
func (c *rowCache) makeRoom(size int) {
	for tries := 0; !c.hasRoom(size); tries++ {
		isFull := c.bytes()+segmentBytes > c.most
		hasGarbage := len(c.segments)*segmentBytes-c.liveBytes > max(c.liveBytes/2, leastGarbage)
		switch {
		case len(c.segments) > 1 && isFull && tries < mostRecycled:
			c.recycle(unwritten | wasRead)
		case len(c.segments) > 1 && isFull && tries < 4*mostRecycled:
			c.recycle(unwritten)
		case hasGarbage && tries < mostRecycled:
			c.recycle(unwritten | wasRead | exists)
		default:
			c.segments = append(c.segments, make([]byte, 0, segmentBytes))
		}
	}
}

// recycle empties the oldest segment, and moves its rows with one of some flags to the end. Its memory is used again if those
// rows need it, or if the limit allows.
func (c *rowCache) recycle(kept byte) { c.emptyOldest(kept, c.bytes() <= c.most) }

func (c *rowCache) emptyOldest(kept byte, keepsMemory bool) {
	rest, memory, from := c.segments[0], c.segments[0][:0], c.first
	c.segments[0] = nil
	c.segments, c.first, c.recycled = c.segments[1:], c.first+segmentPlaces, c.recycled+1
	if keepsMemory {
		c.segments = append(c.segments, memory)
	}
	for len(rest) > 0 {
		r := firstCachedRow(rest)
		switch {
		case r.is(replaced):
		case r.is(kept):
			if !c.hasRoom(len(r)) {
				c.segments = append(c.segments, memory)
			}
			moved, to := c.add(len(r))
			c.index.slots[c.slotOf(r, from)].place = to
			r[flagsAt] &^= wasRead
			copy(moved, r)
		default:
			store := &c.stores[storeGroup(r.key())]
			store.isComplete = store.isComplete && !r.is(exists)
			c.index.remove(c.slotOf(r, from))
			c.count(r, -len(r))
		}
		rest, from = rest[len(r):], from+cachePlace(len(r)/cacheAlign)
	}
}

func (c *rowCache) slotOf(r cachedRow, place cachePlace) int {
	hash := c.hash(r.key())
	slot := c.index.first(hash)
	for c.index.slots[slot].place != place {
		slot = c.index.after(slot, hash)
	}
	return slot
}

// resize gives back what is more than most bytes, except for unwritten rows.
func (c *rowCache) resize(most int) {
	if c.most = int(min(int64(most), mostSegments*segmentBytes)); most < leastCacheSize {
		c.most = 0
	}
	if c.most == 0 && c.unwrittenBytes == 0 {
		for i := range c.stores {
			c.stores[i].isComplete = c.stores[i].isComplete && c.liveBytes == 0
		}
		c.recycled += int64(len(c.segments))
		c.index, c.segments, c.liveBytes = cacheIndex{}, nil, 0
	}
	for n := min(len(c.segments), mostShrunk); n > 0 && c.bytes() > c.most && c.mayKeep(0); n-- {
		c.recycle(unwritten)
		c.index.shrink()
	}
}

// mayKeep reports whether so many more unwritten bytes leave room for the index, and for rows that can be given up.
func (c *rowCache) mayKeep(bytes int) bool {
	return c.unwrittenBytes+bytes <= c.most/5*3
}

// bytes is what the cache takes, about.
func (c *rowCache) bytes() int {
	n := len(c.segments)*segmentBytes + len(c.index.slots)*slotBytes
	for i := range c.stores {
		n += 4 * cap(c.stores[i].queue)
	}
	return n
}
