package remotelog

import (
	"context"
	"time"
)

// The read-ahead window, in chunks. It opens when a reader reaches the end of a chunk, and grows only while the reader has to wait, so a
// single look-up or a slow consumer costs few requests.
const (
	minWindow    = 2
	maxWindow    = storeWorkers
	windowGrowth = 4
)

// maxRunChunks is how many adjacent chunks a fast scan gets with one request, which saves both CPU and fees.
const maxRunChunks = 4

// readAhead loads what follows a chunk that a reader has finished.
func (r *Reader) readAhead(l Log, finished *entry, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	window := finished.window
	if finished.awaited {
		window *= windowGrowth
	}
	window = min(max(window, minWindow), maxWindow)
	finished.finished = true
	last := finished.part
	for left := window; left > 0; left -= last.chunkCount() {
		var found bool
		if last, found = r.locate(l, last.to, now); !found || !r.prefetch(last, window) {
			return
		}
	}
	// The next footer comes early, so that the window does not stop at the end of a segment.
	if last.isChunk() && window > minWindow {
		if next, found := r.locate(l, last.segment.To, now); found && !next.isChunk() {
			r.prefetch(next, window)
		}
	}
}

// prefetch starts a load if there is room, and reports whether the part is in memory or on its way. The caller holds the mutex.
func (r *Reader) prefetch(p part, window int) bool {
	cache := r.cacheOf(&p)
	if e := cache.entries[p.id]; e != nil {
		e.window = max(e.window, window)
		return true
	}
	p.window = window
	run, size := []part{p}, p.size
	for p.isChunk() && len(run) < min(window/2, maxRunChunks) && p.id.chunk+len(run) < len(p.segment.Chunks) && r.untouched(p.id) {
		next := p.chunk(p.segment, p.id.chunk+len(run))
		if !r.untouched(next.id) || size+next.size > maxRunChunks*usualChunkBytes {
			break
		}
		run, size = append(run, next), size+next.size
	}
	switch {
	case r.failures[p.id] != nil || !cache.hasRoom(size):
		return false
	case len(run) > 1:
		return r.startRun(run)
	}
	_, err := r.start(p)
	return err == nil
}

// untouched reports whether a chunk is in neither cache, and has not failed.
func (r *Reader) untouched(id partID) bool {
	return r.chunks.entries[id] == nil && r.failures[id] == nil && r.disk.find(id) == nil
}

// startRun begins one load for adjacent chunks, unless the queue is full. The caller holds the mutex.
func (r *Reader) startRun(chunks []part) bool {
	run := make([]*entry, len(chunks))
	for i, p := range chunks {
		p.window = chunks[0].window
		run[i] = newEntry(p)
	}
	if r.storeJobs.Submit(func() { r.loadRun(run) }) != nil {
		return false
	}
	for _, e := range run {
		r.chunks.reserve(e)
	}
	return true
}

func (r *Reader) loadRun(run []*entry) {
	batches, err := []byte(nil), errPanicked
	defer func() { r.finishRun(run, batches, err) }()
	ctx, cancel := context.WithTimeout(r.open, loadTimeout.Min)
	defer cancel()
	first := run[0].id.chunk
	batches, err = run[0].segment.ReadChunks(ctx, first, first+len(run), nil)
}

func (r *Reader) finishRun(run []*entry, batches []byte, err error) {
	r.mu.Lock()
	r.stats.Requests++
	r.mu.Unlock()
	shared := &allocation{}
	for _, e := range run {
		shared.cost += e.cost()
	}
	for _, e := range run {
		switch {
		case isDamage(err): // the intact chunks stay readable
			r.loadFromStore(e, failure{})
		case err != nil:
			r.finish(e, content{}, Stats{}, err)
		default:
			r.finish(e, content{batches: batches[:e.size:e.size], memory: shared}, Stats{Bytes: e.size}, nil)
			batches = batches[e.size:]
		}
	}
}
