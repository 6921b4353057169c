package remotelog

import (
	"container/list"
	"context"
	"time"
)

const (
	// minEntryBytes is the least that an entry counts for, which bounds the number of entries.
	minEntryBytes = 8 << 10
	// unreadGrace is how long a loaded part waits for its first reader before it makes room for other read-ahead.
	unreadGrace = 5 * time.Second
)

// entry is a part that is in memory or on its way there. The Reader's mutex guards it; only the window of its part changes, and
// its content is set once.
type entry struct {
	part
	content
	load *Load // nil once it is loaded

	awaited  bool // a reader had to wait for it
	finished bool // a reader has reached its end

	place *list.Element
	read  bool // place is in memoryCache.read
	used  time.Time
}

// allocation is the memory of the entries that one request has loaded. It counts in full until the last of them is removed.
type allocation struct {
	cost    int64
	entries int
}

func newEntry(p part) *entry {
	e := &entry{part: p, load: &Load{}}
	e.load.ended, e.load.end = context.WithCancel(context.Background())
	return e
}

func (e *entry) cost() int64 { return max(e.size, minEntryBytes) }

// memoryCache is an LRU cache that evicts the entries last which still wait for their first reader.
type memoryCache struct {
	limit   int64
	maxIdle time.Duration
	evicted func(*entry)

	entries      map[partID]*entry
	unread, read list.List // of loaded entries, oldest first
	bytes        int64     // of loaded entries
	ahead        int64     // of entries that are loading or unread
}

// hasRoom reports whether a load may start that nobody depends on.
func (c *memoryCache) hasRoom(size int64) bool { return c.ahead+size <= c.limit*3/4 }

// reserve adds an entry that is loading.
func (c *memoryCache) reserve(e *entry) {
	c.entries[e.id] = e
	c.ahead += e.cost()
}

// fill makes room for an entry that has been loaded. One that exceeds the limit by itself stays until the next.
func (c *memoryCache) fill(e *entry, now time.Time) {
	if e.memory == nil {
		e.memory = &allocation{cost: e.cost()}
	}
	if e.memory.entries++; e.memory.entries == 1 {
		c.bytes += e.memory.cost
	}
	for c.bytes > max(c.limit, e.memory.cost) {
		oldest := c.read.Front()
		if oldest == nil {
			oldest = c.unread.Front()
		}
		c.evict(oldest.Value.(*entry))
	}
	e.place, e.used = c.unread.PushBack(e), now
}

// touch marks a loaded entry as used.
func (c *memoryCache) touch(e *entry, now time.Time) {
	if e.used = now; e.read {
		c.read.MoveToBack(e.place)
		return
	}
	c.unread.Remove(e.place)
	c.ahead -= e.cost()
	e.place, e.read = c.read.PushBack(e), true
}

func (c *memoryCache) evict(e *entry) {
	c.remove(e)
	c.evicted(e)
}

func (c *memoryCache) remove(e *entry) {
	delete(c.entries, e.id)
	from := &c.read
	if !e.read {
		from = &c.unread
		c.ahead -= e.cost()
	}
	if e.place != nil {
		from.Remove(e.place)
		if e.memory.entries--; e.memory.entries == 0 {
			c.bytes -= e.memory.cost
		}
	}
}

// sweep drops what has been deleted or erased, and evicts what is idle.
func (c *memoryCache) sweep(now time.Time) {
	var evicted int64
	for _, e := range c.entries {
		switch idle := now.Sub(e.used); {
		case e.load != nil:
		case !e.origin.current():
			c.remove(e)
		case !e.read && idle >= unreadGrace:
			c.touch(e, now)
		case idle >= c.maxIdle && evicted < maxQueuedWriteBytes:
			evicted += max(e.size, minFileBytes)
			c.evict(e)
		}
	}
}
