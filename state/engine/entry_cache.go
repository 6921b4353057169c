package engine

// Frame files bypass the page cache, so the store has a cache of its own for readers that are behind. It holds copies of the entries that
// leaders write, and of those that Prefetch has read and verified.
//
// An entry is found by its bucket and its position in the frame file, which a reader has from the index. The bytes at a position never
// change: a truncation writes to new positions, and a compaction, an erasure or a repair to a new bucket. So nothing has to be
// invalidated, and the cache cannot return what the file would not.
//
// The memory is outside Go's heap, where it would take as much again for garbage. It is taken, lent and evicted in chunks.

import (
	"container/list"
	"sync"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

const (
	chunkBytes  = 4 << 20 // larger entries are not cached
	leastChunks = 4       // a smaller cache would evict what a fetch has prefetched

	// slotBytes is what the heap needs to find one entry, with the garbage collector's headroom.
	slotBytes = 128
	// prefetchedPart is the part of a full cache that prefetched entries get. A long replay thus leaves most recent entries in memory.
	prefetchedPart = 4
	roomInterval   = 250 * time.Millisecond
)

// origin says how entries came into the cache.
type origin uint8

const (
	fromWrite origin = iota
	fromDisk         // for the first time: most are read only once, and a reused chunk costs less than a fresh one
	fromDiskAgain
	originCount
)

// entryCache is safe for concurrent use. A store without one has nil, on which the methods that a Store or a volume calls do nothing.
type entryCache struct {
	memory []byte // address space for all chunks
	unmap  func()
	most   int64                  // bytes
	room   func(held int64) int64 // see Options.EntryCacheRoom
	start  func(func())

	backlog writeBacklog

	mu      sync.Mutex
	allowed int64 // most, or less while memory is short
	files   map[string]*cachedFile
	chunks  []*chunk               // by place in memory; nil: vacant
	vacant  []int32                // places below len(chunks)
	queues  [originCount]list.List // of *chunk, the oldest first
	entries int
	pinned  int // chunks
	watch   *time.Timer
	closed  bool
}

// cachedFile is what the cache has of one bucket's frame file. It outlasts the closing and opening of the bucket.
type cachedFile struct {
	cache   *entryCache
	slots   map[int64]slot                // by position in the file
	fetched map[record.ReplicaID]askedFor // the indexes that Prefetch has read
	filling [originCount]*chunk
	dropped bool // it takes nothing more
}

// slot is where an entry is in the cache.
type slot struct{ place, from, size int32 }

// chunk holds entries of one file, or is a read buffer. Its fields are under entryCache.mu.
type chunk struct {
	cache     *entryCache
	place     int32
	file      *cachedFile // nil: it has no entries
	origin    origin
	queued    *list.Element // nil: it is evicted, and its last pin frees it
	positions []int64
	used      int // bytes
	unread    int // the bytes of its entries, less what readers have got
	pins      int
}

// newEntryCache returns nil if bytes are too few, or the system does without the cache. start runs a function on a goroutine.
func newEntryCache(bytes int64, room func(int64) int64, start func(func())) (*entryCache, error) {
	if bytes < leastChunks*chunkBytes {
		return nil, nil
	}
	memory, unmap, err := reserveMemory(bytes)
	if memory == nil {
		return nil, err
	}
	return &entryCache{memory: memory, unmap: unmap, most: bytes, allowed: bytes, room: room, start: start,
		files: map[string]*cachedFile{}}, nil
}

// file returns the part of the cache for the bucket in dir.
func (c *entryCache) file(dir string) *cachedFile {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.files[dir] == nil {
		c.files[dir] = &cachedFile{cache: c, fetched: map[record.ReplicaID]askedFor{}, dropped: c.closed}
	}
	return c.files[dir]
}

// remove forgets the bucket in dir. Another one may get its name.
func (c *entryCache) remove(dir string) {
	if c == nil {
		return
	}
	c.mu.Lock()
	f := c.files[dir]
	delete(c.files, dir)
	c.mu.Unlock()
	f.drop()
}

// drop frees the file's entries, and caches no more of them. f may be nil.
func (f *cachedFile) drop() {
	if f == nil {
		return
	}
	c := f.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	f.dropped, f.slots = true, nil
	for _, k := range c.chunks {
		if k != nil && k.file == f {
			c.evictLocked(k)
			c.freeLocked(k)
		}
	}
}

// put copies a verified frame that is at a position of the file, if there is room.
func (f *cachedFile) put(at int64, frame []byte, o origin) {
	k, from := f.reserve(len(frame), 1, o)
	if k == nil {
		return
	}
	copy(k.bytes()[from:], frame) // without the lock, since it may wait for the kernel to find a page
	c := f.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	f.addLocked(k, at, from, len(frame))
	k.unpinLocked()
	c.shrinkLocked()
}

// putStretch lets read fill the cache's own memory with a stretch, if there is room. read returns the values that it has verified.
func (f *cachedFile) putStretch(s stretch, read func(to []byte) []wantedValue) {
	size := int(s.end - s.at)
	k, from := f.reserve(size, frameBlock, s.wants[0].origin)
	if k == nil {
		return
	}
	verified := read(k.bytes()[from:][:size])
	c := f.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range verified {
		f.addLocked(k, w.at, from+int(w.at-s.at), w.size)
	}
	k.unpinLocked()
	c.shrinkLocked()
}

// addLocked shows readers an entry that is in a pinned chunk.
func (f *cachedFile) addLocked(k *chunk, at int64, from, size int) {
	if _, has := f.slots[at]; has || k.file != f {
		return
	}
	if f.slots == nil {
		f.slots = map[int64]slot{}
	}
	f.slots[at], k.positions = slot{k.place, int32(from), int32(size)}, append(k.positions, at)
	k.unread += size
	f.cache.entries++
}

// reserve returns a pinned chunk, and where it has n bytes for the caller, at a multiple of align; nil if there is no room.
func (f *cachedFile) reserve(n int, align int64, o origin) (k *chunk, from int) {
	c := f.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	if f.dropped || n > chunkBytes {
		return nil, 0
	}
	if k = f.filling[o]; k == nil || int(alignUp(int64(k.used), align))+n > chunkBytes {
		if k = c.takeLocked(); k == nil {
			return nil, 0
		}
		k.file, k.origin, k.queued, f.filling[o] = f, o, c.queues[o].PushBack(k), k
	}
	k.pinLocked()
	k.used = int(alignUp(int64(k.used), align)) + n
	return k, k.used - n
}

// lend gives the wanted values that the cache has their bytes, which the loan holds. f may be nil.
func (f *cachedFile) lend(wants []wantedValue, loan *state.Loan) { f.lendSome(wants, loan, false) }

// lendSome is lend. A lasting loan is kept for as long as a client likes, and its chunks cannot be evicted meanwhile. So it gets no
// further chunk once half of the cache is pinned; rest is the values from there on.
func (f *cachedFile) lendSome(wants []wantedValue, loan *state.Loan, lasting bool) (rest []wantedValue) {
	if f == nil {
		return nil
	}
	c := f.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	var last *chunk
	for i := range wants {
		s, ok := f.findLocked(wants[i])
		if !ok {
			continue
		}
		k := c.chunks[s.place]
		if k != last && lasting && int64(c.pinned)*chunkBytes >= c.allowed/lentPart {
			return wants[i:]
		}
		if k != last && loan.Add(k) {
			k.pinLocked()
		}
		k.unread -= int(s.size)
		last, wants[i].small = k, k.bytes()[s.from:][:s.size:s.size]
	}
	return nil
}

// value is lend for one large value. It returns nil if that is not cached.
func (f *cachedFile) value(r stored, loan *state.Loan) []byte {
	wants := []wantedValue{{at: r.at, size: r.size}}
	f.lend(wants, loan)
	return wants[0].small
}

func (f *cachedFile) findLocked(w wantedValue) (slot, bool) {
	s, ok := f.slots[w.at]
	return s, ok && w.small == nil && int(s.size) == w.size
}

// holds reports whether a frame is in the cache's memory, and therefore verified.
func (c *entryCache) holds(frame []byte) bool {
	return c != nil && uint64(address(frame)-address(c.memory)) < uint64(len(c.memory))
}

// close frees the memory, as soon as nothing is lent.
func (c *entryCache) close() {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return
	}
	c.backlog.take()
	if c.watch != nil {
		c.watch.Stop()
	}
	for _, f := range c.files {
		f.dropped, f.slots = true, nil
	}
	if c.closed = true; c.pinned == 0 {
		c.unmap()
	}
}
