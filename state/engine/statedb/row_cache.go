package statedb

import (
	"encoding/binary"
	"hash/maphash"
)

// segmentBytes is how much of a cache comes and goes at once.
const (
	segmentBytes   = 32 << 10
	cacheAlign     = 8 // of rows; the padding lets most values grow a little in place
	mostCachedRow  = segmentBytes / 4
	leastCacheSize = 2 * segmentBytes

	segmentPlaces = segmentBytes / cacheAlign
	mostSegments  = 1 << 32 / segmentPlaces
	mostRecycled  = 8 // segments that one put compacts before it gives one up
)

// rowCache keeps rows that were read last, as they are now, and keys that have no row. Rows stand one behind the other
// in segments without pointers, so that the collector has nothing to do. The oldest segment becomes the newest, and keeps only the
// rows that were read since its last turn (second chance). Its owner locks it.
type rowCache struct {
	most     int // bytes
	seed     maphash.Seed
	at       map[uint32]cachePlace // by hash of the key; of two keys with one hash, only one is cached
	segments [][]byte              // the oldest first
	first    cachePlace            // of the oldest
}

// cachePlace is where a row stands, in units of cacheAlign over all segments. It wraps around.
type cachePlace uint32

func newRowCache() *rowCache {
	return &rowCache{seed: maphash.MakeSeed(), at: map[uint32]cachePlace{}}
}

func (c *rowCache) hash(key []byte) uint32 { return uint32(maphash.Bytes(c.seed, key)) }

// find returns the row with the hash of key, or nil.
func (c *rowCache) find(key []byte) cachedRow {
	p, in := c.at[c.hash(key)]
	if !in {
		return nil
	}
	return firstCachedRow(c.segments[(p-c.first)/segmentPlaces][p%segmentPlaces*cacheAlign:])
}

// get returns the value of key, which is valid until the cache changes. known is false where the cache cannot
// tell, ok where there is no such row.
func (c *rowCache) get(key []byte) (value []byte, ok, known bool) {
	r := c.find(key)
	if r == nil || string(r.key()) != string(key) {
		return nil, false, false
	}
	r[readAt] = 1
	return r.value(), r[existsAt] == 1, true
}

// put keeps a row, or with ok false that there is none. A large one is only forgotten.
func (c *rowCache) put(key, value []byte, ok bool) {
	size := (cacheHeader + len(key) + len(value) + cacheAlign - 1) &^ (cacheAlign - 1)
	if size > mostCachedRow || c.most == 0 {
		delete(c.at, c.hash(key))
		return
	}
	for tries := 0; len(c.segments) == 0 || len(c.segments[len(c.segments)-1])+size > segmentBytes; tries++ {
		c.next(tries < mostRecycled)
	}
	r := c.add(c.hash(key), size)
	r.write(key, value, ok)
	r[readAt] = 0
}

// replace is put for a key that the cache knows of. Of what is only written, as in a restore, nobody may ever ask. A row that fits is
// overwritten, since a copy for each change would push rows out of a cache that has room for all.
func (c *rowCache) replace(key, value []byte, ok bool) {
	if r := c.find(key); cacheHeader+len(key)+len(value) <= len(r) {
		r.write(key, value, ok)
	} else if r != nil {
		c.put(key, value, ok)
	}
}

// add returns room for a row at the end of the newest segment.
func (c *rowCache) add(hash uint32, size int) cachedRow {
	last := len(c.segments) - 1
	b := c.segments[last]
	c.at[hash] = c.first + cachePlace(last)*segmentPlaces + cachePlace(len(b)/cacheAlign)
	c.segments[last] = b[:len(b)+size]
	return c.segments[last][len(b):]
}

// next begins a segment, in the memory of the oldest one where there is enough.
func (c *rowCache) next(keepRead bool) {
	c.shrink()
	if len(c.segments) == 0 || c.bytes()+segmentBytes <= c.most && len(c.segments) < mostSegments {
		c.segments = append(c.segments, make([]byte, 0, segmentBytes))
		return
	}
	c.segments = append(c.segments, c.segments[0][:0])
	c.drop(keepRead)
}

// drop forgets the oldest segment. With keepRead, its rows that were read move to the newest, which is empty and has its memory.
func (c *rowCache) drop(keepRead bool) {
	b, place := c.segments[0], c.first
	c.segments[0] = nil
	c.segments, c.first = c.segments[1:], c.first+segmentPlaces
	for len(b) > 0 {
		r := firstCachedRow(b)
		hash := c.hash(r.key())
		switch p, in := c.at[hash]; {
		case !in || p != place: // it was replaced
		case keepRead && r[readAt] == 1:
			r[readAt] = 0
			copy(c.add(hash, len(r)), r)
		default:
			delete(c.at, hash)
		}
		b, place = b[len(r):], place+cachePlace(len(r)/cacheAlign)
	}
}

func (c *rowCache) shrink() {
	for len(c.segments) > 0 && c.bytes() > c.most {
		c.drop(false)
	}
}

// resize gives back what is more than most bytes.
func (c *rowCache) resize(most int) {
	if c.most = most; most < leastCacheSize {
		c.most = 0
	}
	c.shrink()
	if len(c.segments) == 0 {
		c.at = map[uint32]cachePlace{} // a map keeps its memory otherwise
	}
}

// bytes is what the cache takes, about.
func (c *rowCache) bytes() int { return len(c.segments)*segmentBytes + len(c.at)*placeBytes }

// placeBytes is what an entry of the map takes, about.
const placeBytes = 16

// cachedRow is a row in a segment: size(2) | length of its key(2) | of its value(2) | exists(1) | was read(1) | key | value | padding.
type cachedRow []byte

const (
	existsAt    = 6
	readAt      = 7
	cacheHeader = 8
)

func firstCachedRow(b []byte) cachedRow { return b[:binary.LittleEndian.Uint16(b)] }

func (r cachedRow) key() []byte { return r[cacheHeader:][:binary.LittleEndian.Uint16(r[2:])] }

func (r cachedRow) value() []byte {
	return r[cacheHeader+len(r.key()):][:binary.LittleEndian.Uint16(r[4:])]
}

func (r cachedRow) write(key, value []byte, ok bool) {
	binary.LittleEndian.PutUint16(r, uint16(len(r)))
	binary.LittleEndian.PutUint16(r[2:], uint16(len(key)))
	binary.LittleEndian.PutUint16(r[4:], uint16(len(value)))
	if r[existsAt] = 0; ok {
		r[existsAt] = 1
	}
	copy(r.key(), key)
	copy(r.value(), value)
}
