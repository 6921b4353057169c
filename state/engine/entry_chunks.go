package engine

import "time"

// EntryCacheBytes is how much of Options.EntryCache is in use.
func (s *Store) EntryCacheBytes() int64 {
	if s.cache == nil {
		return 0
	}
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	return s.cache.heldLocked()
}

func (c *entryCache) heldLocked() int64 {
	return int64(len(c.chunks)-len(c.vacant))*chunkBytes + int64(c.entries)*slotBytes
}

// takeLocked returns an empty chunk: one that has served its reader, a new one if the cache may grow, or else the oldest. It returns
// nil if all are pinned.
func (c *entryCache) takeLocked() *chunk {
	if c.closed {
		return nil
	}
	c.watchLocked()
	for e := c.queues[fromDisk].Front(); e != nil; e = e.Next() {
		if k := e.Value.(*chunk); k.file != nil && k.pins == 0 && k.unread <= 0 {
			c.evictLocked(k)
			return k
		}
	}
	k := &chunk{cache: c}
	switch n := len(c.vacant); {
	case c.heldLocked()+chunkBytes > c.allowed:
		if k = c.oldestLocked(); k != nil {
			c.evictLocked(k)
		}
		return k
	case n > 0:
		k.place, c.vacant = c.vacant[n-1], c.vacant[:n-1]
	default:
		k.place, c.chunks = int32(len(c.chunks)), append(c.chunks, nil)
	}
	c.chunks[k.place] = k
	return k
}

// oldestLocked returns the chunk to evict next, or nil.
func (c *entryCache) oldestLocked() *chunk {
	order := [...]origin{fromWrite, fromDiskAgain, fromDisk}
	once, again := c.queues[fromDisk].Len(), c.queues[fromDiskAgain].Len()
	if int64(once+again)*chunkBytes > max(c.allowed/prefetchedPart, min(c.allowed/4*3, 2*prefetchBytes)) {
		if order = [...]origin{fromDisk, fromDiskAgain, fromWrite}; again > once {
			order = [...]origin{fromDiskAgain, fromDisk, fromWrite}
		}
	}
	for _, o := range order {
		for e := c.queues[o].Front(); e != nil; e = e.Next() {
			if k := e.Value.(*chunk); k.pins == 0 {
				return k
			}
		}
	}
	return nil
}

// evictLocked hides a chunk from readers. Its bytes stay as they are.
func (c *entryCache) evictLocked(k *chunk) {
	if f := k.file; f != nil {
		for _, at := range k.positions {
			delete(f.slots, at)
		}
		if len(f.slots) == 0 {
			f.slots = nil // a map does not shrink
		}
		if f.filling[k.origin] == k {
			f.filling[k.origin] = nil
		}
	}
	c.queues[k.origin].Remove(k.queued)
	c.entries -= len(k.positions)
	k.file, k.queued, k.positions, k.used, k.unread = nil, nil, nil, 0, 0
}

// freeLocked returns the memory of an evicted chunk to the system, unless it is pinned.
func (c *entryCache) freeLocked(k *chunk) {
	if k.pins == 0 && k.queued == nil && !c.closed {
		releaseMemory(k.bytes())
		c.chunks[k.place], c.vacant = nil, append(c.vacant, k.place)
	}
}

func (c *entryCache) shrinkLocked() {
	for !c.closed && c.heldLocked() > c.allowed {
		k := c.oldestLocked()
		if k == nil {
			return
		}
		c.evictLocked(k)
		c.freeLocked(k)
	}
}

func (c *entryCache) fitLocked() {
	c.allowed = min(c.most, max(0, c.room(c.heldLocked())))
	c.shrinkLocked()
}

// watchLocked keeps allowed up to date from now on.
func (c *entryCache) watchLocked() {
	if c.watch == nil && c.room != nil && !c.closed {
		c.fitLocked()
		c.watch = time.AfterFunc(roomInterval, c.watchRoom)
	}
}

// watchRoom gives memory back that others need. It repeats while the cache has any.
func (c *entryCache) watchRoom() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.fitLocked(); c.closed || c.heldLocked() == 0 {
		c.watch = nil
	} else {
		c.watch.Reset(roomInterval)
	}
}

// buffer returns a chunk to read the file into, which the caller releases; nil if the cache has no room for n bytes of the file.
// Released buffers wait at the front of their queue, so they are found again, and evicted first.
func (f *cachedFile) buffer(n int64) *chunk {
	if f == nil {
		return nil
	}
	c := f.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.watchLocked(); f.dropped || n+int64(c.pinned+2)*chunkBytes > c.allowed/4*3 {
		return nil
	}
	queue := &c.queues[fromDisk]
	for e := queue.Front(); e != nil && e.Value.(*chunk).file == nil; e = e.Next() {
		if k := e.Value.(*chunk); k.pins == 0 {
			k.pinLocked()
			return k
		}
	}
	k := c.takeLocked()
	if k != nil {
		k.origin, k.queued = fromDisk, queue.PushFront(k)
		k.pinLocked()
	}
	return k
}

func (k *chunk) bytes() []byte {
	return k.cache.memory[int(k.place)*chunkBytes:][:chunkBytes:chunkBytes]
}

func (k *chunk) pinLocked() {
	if k.pins++; k.pins == 1 {
		k.cache.pinned++
	}
}

func (k *chunk) unpinLocked() {
	must(k.pins > 0, "a chunk is released more often than it was pinned")
	if k.pins--; k.pins > 0 {
		return
	}
	c := k.cache
	c.freeLocked(k)
	if c.pinned--; c.closed && c.pinned == 0 {
		c.unmap()
	}
}

// Release implements state.Hold.
func (k *chunk) Release() {
	k.cache.mu.Lock()
	defer k.cache.mu.Unlock()
	k.unpinLocked()
}
