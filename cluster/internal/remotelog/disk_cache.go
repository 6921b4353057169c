package remotelog

import (
	"container/list"
	"context"
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// minFileBytes is the least that a file counts for, which bounds the number of files.
	minFileBytes = 64 << 10
	// maxQueuedWriteBytes bounds the chunks that wait to be written. Further ones are not cached.
	maxQueuedWriteBytes = 16 << 20
	// finishedBytesPerSweep limits the writing of chunks that were read to their end: a scan must not take the disk from the log.
	finishedBytesPerSweep = 32 << 20
	// reserveBytes of the volume stay free for the log. Below that the cache shrinks.
	reserveBytes = 1 << 30
)

// diskCache keeps chunks that have left the memory, one in each file. It is an LRU cache that lasts as long as the process, so nothing
// is synced, and neither a torn file nor a record that was erased while the node was down can come back. Its failures cost only requests.
type diskCache struct {
	c         Config
	writes    chan *entry
	queued    atomic.Int64 // bytes in writes
	allowance atomic.Int64 // what is left of finishedBytesPerSweep
	bytes     atomic.Int64

	mu    sync.Mutex
	files map[partID]*cachedFile // only run changes the map, and so reads it without the mutex
	order list.List              // least recently used first

	lastName int64 // this and failing belong to run
	failing  bool
}

type cachedFile struct {
	id      partID
	origin  origin
	path    string
	cost    int64
	place   *list.Element
	invalid atomic.Bool // it could not be read or verified
}

func newDiskCache(c Config) *diskCache {
	d := &diskCache{c: c, writes: make(chan *entry, maxQueuedWriteBytes/minFileBytes), files: map[partID]*cachedFile{}}
	d.allowance.Store(finishedBytesPerSweep)
	return d
}

// find returns the file of a chunk, or nil. It does not block.
func (d *diskCache) find(id partID) *cachedFile {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.files[id]
	if f == nil || f.invalid.Load() {
		return nil
	}
	d.order.MoveToBack(f.place)
	return f
}

// offer has a chunk written, if the disk keeps up. It does not block.
func (d *diskCache) offer(e *entry) {
	if max(e.size, minFileBytes) > d.c.CacheBytes || d.queued.Load() >= min(d.c.sideBytes(), maxQueuedWriteBytes) || d.find(e.id) != nil ||
		e.finished && d.allowance.Add(-max(e.size, minFileBytes)) < 0 {
		return
	}
	select {
	case d.writes <- e:
		d.queued.Add(e.size)
	default:
	}
}

// run writes and removes files until ctx ends.
func (d *diskCache) run(ctx context.Context) {
	d.report(os.RemoveAll(d.c.CacheDir))
	ticker := time.NewTicker(sweepInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			d.report(os.RemoveAll(d.c.CacheDir))
			return
		case e := <-d.writes:
			d.write(e)
			d.queued.Add(-e.size)
		case <-ticker.C:
			d.sweep()
		}
	}
}

func (d *diskCache) write(e *entry) {
	cost := max(e.size, minFileBytes)
	if d.files[e.id] != nil || d.spareBytes() < cost || !d.shrink(d.c.CacheBytes-cost) {
		return
	}
	d.lastName++
	f := &cachedFile{id: e.id, origin: e.origin, cost: cost, path: filepath.Join(d.c.CacheDir, strconv.FormatInt(d.lastName, 10))}
	err := os.MkdirAll(d.c.CacheDir, 0o700)
	if err != nil {
		d.report(err)
		return
	}
	err = os.WriteFile(f.path, e.batches, 0o600)
	d.report(err)
	f.invalid.Store(err != nil) // the next sweep removes what was written of it
	d.mu.Lock()
	defer d.mu.Unlock()
	d.files[f.id], f.place = f, d.order.PushBack(f)
	d.bytes.Add(cost)
}

// spareBytes is the free space beyond the log's reserve. It may be negative.
func (d *diskCache) spareBytes() int64 {
	if d.c.FreeBytes == nil {
		return math.MaxInt64
	}
	return d.c.FreeBytes() - reserveBytes
}

func (d *diskCache) sweep() {
	d.allowance.Store(finishedBytesPerSweep)
	for _, f := range d.files {
		if f.invalid.Load() || !f.origin.current() {
			d.remove(f)
		}
	}
	if spare := d.spareBytes(); spare < 0 {
		d.shrink(max(0, d.bytes.Load()+spare))
	}
}

// shrink removes the oldest files down to a size, and reports whether it has got there.
func (d *diskCache) shrink(to int64) bool {
	for d.bytes.Load() > to {
		d.mu.Lock()
		oldest := d.order.Front().Value.(*cachedFile)
		d.mu.Unlock()
		if !d.remove(oldest) {
			return false
		}
	}
	return true
}

// remove keeps count of a file that cannot be removed, so that the next sweep tries again.
func (d *diskCache) remove(f *cachedFile) bool {
	f.invalid.Store(true)
	if err := os.Remove(f.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.report(err)
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.files, f.id)
	d.order.Remove(f.place)
	d.bytes.Add(-f.cost)
	return true
}

// report logs the first of a series of errors.
func (d *diskCache) report(err error) {
	if err != nil && !d.failing {
		d.c.Logger.Warn("cache of remote segments cannot use the disk", "err", err)
	}
	d.failing = err != nil
}
