package remotelog

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
)

// confirmDelay passes before a missing or damaged object is requested once more. The damage may have happened on the way, and a
// follower may be about to learn that the object was replaced.
const confirmDelay = 200 * time.Millisecond

var (
	// retryBackoff delays the load of a part whose last load has failed.
	retryBackoff = backoff.Policy{Min: 100 * time.Millisecond, Max: time.Second}
	// loadTimeout grows with each time-out, so that a hanging store is reported soon, and a very slow one can still be read.
	loadTimeout = backoff.Policy{Min: 15 * time.Second, Max: time.Minute}

	errPanicked = errors.New("the read has panicked")
)

// Load is a read of the disk cache or the store that is under way.
type Load struct {
	ended context.Context
	end   context.CancelFunc
}

// Then runs f on a goroutine of its own once the load has ended, with or without success. stop reports whether it has prevented that.
func (l *Load) Then(f func()) (stop func() bool) { return context.AfterFunc(l.ended, f) }

// Status says why a call has no result. The zero value means that it has one.
type Status struct {
	// Pending means that the bytes are not in memory yet. Err is then nil, or the transient error of their last load.
	Pending bool
	// Load is what to wait for if Pending. It is nil for an optional read that has found no room.
	Load *Load
	Err  error
}

func (r *Reader) cacheOf(p *part) *memoryCache {
	if p.isChunk() {
		return &r.chunks
	}
	return &r.indexes
}

// loaded returns the entry of a part that is in memory, or nil. The caller holds the mutex.
func (r *Reader) loaded(p *part, now time.Time) *entry {
	cache := r.cacheOf(p)
	e := cache.entries[p.id]
	if e == nil || e.load != nil {
		return nil
	}
	cache.touch(e, now)
	return e
}

// demand joins or starts the load of a part that a caller needs now. The caller holds the mutex.
func (r *Reader) demand(p part, optional bool, now time.Time) Status {
	s := Status{Pending: true}
	if f := r.failures[p.id]; f != nil {
		if !f.damage {
			s.Err = f.err
		} else if f.unreported || now.Sub(f.at) < damageMemory {
			f.unreported = false
			return Status{Err: f.err}
		}
	}
	cache := r.cacheOf(&p)
	e := cache.entries[p.id]
	if e == nil {
		if optional && !cache.hasRoom(p.size) {
			return s
		}
		var err error
		if e, err = r.start(p); err != nil {
			return Status{Err: err}
		}
	}
	e.awaited, s.Load = true, e.load
	return s
}

// start begins the load of a part that has no entry. The caller holds the mutex.
func (r *Reader) start(p part) (*entry, error) {
	if r.open.Err() != nil {
		return nil, fault.New(fault.Closing, "the node is closing").WithHint("read at another node")
	}
	e := newEntry(p)
	var last failure
	if f := r.failures[p.id]; f != nil {
		last = *f
	}
	fromStore := func() error { return r.storeJobs.Submit(func() { r.loadFromStore(e, last) }) }
	var err error
	if file := r.disk.find(p.id); file != nil {
		err = r.diskJobs.Submit(func() { r.loadFromDisk(e, file, fromStore) })
	} else {
		err = fromStore()
	}
	if err != nil {
		return nil, fault.New(fault.ThrottlingQuotaExceeded, "too many reads wait for the object store: %w", err).WithHint("retry in a moment")
	}
	r.cacheOf(&p).reserve(e)
	return e, nil
}

func (r *Reader) loadFromDisk(e *entry, file *cachedFile, fromStore func() error) {
	batches, err := os.ReadFile(file.path)
	if err == nil && e.segment.VerifyChunk(e.id.chunk, batches) == nil {
		r.finish(e, content{batches: batches}, Stats{CacheHits: 1}, nil)
		return
	}
	file.invalid.Store(true)
	if err := fromStore(); err != nil {
		r.finish(e, content{}, Stats{}, err)
	}
}

func (r *Reader) loadFromStore(e *entry, last failure) {
	got, work, err := content{}, Stats{}, errPanicked
	defer func() { r.finish(e, got, work, err) }()
	if last.count > 0 {
		_ = backoff.Sleep(r.open, retryBackoff.Delay(last.count-1)-time.Since(last.at)) // after Close the request fails too
	}
	ctx, cancel := context.WithTimeout(r.open, loadTimeout.Delay(last.timeouts))
	defer cancel()
	work.Requests++
	if got, err = e.get(ctx, r.c.Store); isDamage(err) && !last.damage && backoff.Sleep(ctx, confirmDelay) == nil {
		work.Requests++
		got, err = e.get(ctx, r.c.Store)
	}
	if err == nil {
		work.Bytes = e.size
	} else if ctx.Err() != nil {
		err = ctx.Err()
	}
}

// finish ends a load, and wakes its readers.
func (r *Reader) finish(e *entry, got content, work Stats, err error) {
	now, cache := time.Now(), r.cacheOf(&e.part)
	var news *failure
	r.mu.Lock()
	load := e.load
	r.stats.Requests += work.Requests
	r.stats.Bytes += work.Bytes
	r.stats.CacheHits += work.CacheHits
	if err == nil {
		e.content, e.load = got, nil
		cache.fill(e, now)
		r.succeeded(e, work.Bytes > 0, now)
	} else {
		cache.remove(e)
		news = r.failed(e, err, now)
	}
	r.mu.Unlock()
	if news != nil {
		news.log(r.c.Logger)
	}
	load.end()
}
