package engine

import "sync"

// Written entries are copied into the cache beside the committer, so that no acknowledgement waits for a copy or a page fault.
const (
	leastBacklogBytes = 256 << 10 // less is not worth waking a goroutine, and the replicas still have it
	mostBacklogBytes  = 8 << 20   // entries beyond it are not cached
)

// writeBacklog is what waits to be copied. It has a lock of its own, because entryCache.mu is held while the kernel takes back the
// memory of a whole bucket.
type writeBacklog struct {
	mu      sync.Mutex
	frames  []writtenFrame
	bytes   int
	copying bool
}

type writtenFrame struct {
	file  *cachedFile
	at    int64
	frame []byte
}

// cacheGroup caches the entries of the group that was written last, for the replicas that asked for it.
func (b *frameBucket) cacheGroup(t *txn) {
	if b.cached == nil {
		return
	}
	c, at := b.cached.cache, b.lastValuesAt
	l := &c.backlog
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range t.rows {
		if !isLarge(len(r.value)) {
			continue
		}
		if keyKind(r.key) == kindEntry && !t.replicas[keyReplica(r.key)].uncached && l.bytes < mostBacklogBytes {
			l.frames, l.bytes = append(l.frames, writtenFrame{b.cached, at, r.value}), l.bytes+len(r.value)
		}
		at += int64(len(r.value))
	}
	if l.bytes >= leastBacklogBytes && !l.copying {
		l.copying = true
		c.start(c.copyBacklog)
	}
}

func (c *entryCache) copyBacklog() {
	for frames := c.backlog.take(); frames != nil; frames = c.backlog.take() {
		for _, w := range frames {
			w.file.put(w.at, w.frame, fromWrite)
		}
	}
}

func (l *writeBacklog) take() []writtenFrame {
	l.mu.Lock()
	defer l.mu.Unlock()
	frames := l.frames
	l.frames, l.bytes, l.copying = nil, 0, frames != nil
	return frames
}
