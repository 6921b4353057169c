package remotelog

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/millstream-io/millstream/actors/pool"
	"github.com/millstream-io/millstream/state/objectstore"
)

const (
	defaultMemoryBytes = 64 << 20
	minSideBytes       = 2 << 20 // see Config.sideBytes
	storeWorkers       = 32      // concurrent GET requests
	diskWorkers        = 4       // separate, so that the disk cache serves while the store hangs
	maxQueuedLoads     = 4096
	sweepInterval      = time.Second
)

// Config is what a Reader works with.
type Config struct {
	Store  objectstore.Store
	Logger *slog.Logger

	// MemoryBytes bounds the chunks in memory; 0 means 64 MiB. Footers and pages take up to a quarter more, and so do
	// the chunks that wait for the disk cache.
	MemoryBytes int64

	// CacheDir belongs to the disk cache, which removes it at the start and at the end.
	CacheDir string
	// CacheBytes bounds the disk cache; 0 or less turns it off.
	CacheBytes int64
	// FreeBytes returns the free space on the volume of CacheDir. Nil: it is not watched.
	FreeBytes func() int64
}

// sideBytes bounds the footers and pages, and separately the chunks that wait for the disk cache.
func (c Config) sideBytes() int64 { return max(c.MemoryBytes/4, minSideBytes) }

// Stats counts the work of a Reader since its start.
type Stats struct {
	Requests    int64 // GET requests, without the store's own retries
	Bytes       int64 // that they have returned
	Errors      int64 // loads that have failed
	CacheHits   int64 // chunks loaded from the disk cache
	CacheBytes  int64 // on the disk now
	MemoryBytes int64 // in memory now
}

// Reader reads remote segments for all partitions of a node. It is safe for concurrent use.
type Reader struct {
	c         Config
	open      context.Context // ends with Close
	stop      context.CancelFunc
	sweepers  sync.WaitGroup
	storeJobs *pool.Pool
	diskJobs  *pool.Pool
	disk      *diskCache

	mu       sync.Mutex
	chunks   memoryCache
	indexes  memoryCache // footers and pages
	failures map[partID]*failure
	warned   time.Time // of the last log line about an unavailable store
	stats    Stats
}

// New starts a Reader. It makes no request.
func New(c Config) *Reader {
	c.MemoryBytes = cmp.Or(c.MemoryBytes, defaultMemoryBytes)
	workers := func(size int) *pool.Pool {
		return pool.New(pool.Options{Size: size, Limit: maxQueuedLoads, OnPanic: func(reason any, stack []byte) {
			c.Logger.Error("job panicked", "pool", "remote read", "err", fmt.Sprint(reason), "stack", string(stack))
		}})
	}
	r := &Reader{
		c: c, storeJobs: workers(storeWorkers), diskJobs: workers(diskWorkers), disk: newDiskCache(c), failures: map[partID]*failure{},
	}
	r.chunks = memoryCache{limit: c.MemoryBytes, maxIdle: 30 * time.Second, entries: map[partID]*entry{}, evicted: r.disk.offer}
	r.indexes = memoryCache{limit: c.sideBytes(), maxIdle: time.Hour, entries: map[partID]*entry{}, evicted: func(*entry) {}}
	r.open, r.stop = context.WithCancel(context.Background())
	r.sweepers.Go(r.sweep)
	r.sweepers.Go(func() { r.disk.run(r.open) })
	return r
}

// Close ends all loads, and returns when no goroutine is left. The Reader may be nil.
func (r *Reader) Close() {
	if r == nil {
		return
	}
	r.stop()
	r.diskJobs.Close()
	r.storeJobs.Close()
	r.sweepers.Wait()
}

// Stats returns the current figures; those of a nil Reader are zero.
func (r *Reader) Stats() Stats {
	if r == nil {
		return Stats{}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.stats
	s.CacheBytes, s.MemoryBytes = r.disk.bytes.Load(), r.chunks.bytes+r.indexes.bytes
	return s
}

func (r *Reader) sweep() {
	ticker := time.NewTicker(sweepInterval)
	defer ticker.Stop()
	for {
		select {
		case <-r.open.Done():
			return
		case now := <-ticker.C:
			r.mu.Lock()
			r.chunks.sweep(now)
			r.indexes.sweep(now)
			r.probe(now)
			r.mu.Unlock()
		}
	}
}
