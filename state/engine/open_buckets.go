package engine

import (
	"fmt"
	"sync"
)

// The log store uses a fraction of the process's file limit, and never more than mostFiles: most of the files are mapped, and the
// kernel bounds mappings too.
const (
	filesPart  = 4
	leastFiles = 64
	mostFiles  = 8192
)

// filesKept is how many files of sealed buckets stay open in a process that may open limit files.
func filesKept(limit uint64) int { return int(min(max(limit/filesPart, leastFiles), mostFiles)) }

// openBuckets are the sealed buckets that are open, so that a log of any length needs a bounded number of files. When there are
// too many, those not read since the last sweep are closed; their next reader opens them again.
type openBuckets struct {
	mu    sync.Mutex
	most  int // files
	files int
	all   []openBucketFiles
	next  int // index in all where the next sweep continues
}

type openBucketFiles struct {
	h     *handle
	files int
}

// add notes that a bucket was opened, and closes others where there are too many. Buckets that are being read stay,
// so there may be more files than most while very many are read at a time. It must not be called from inside a bucket.
func (o *openBuckets) add(h *handle, files int) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.all = append(o.all, openBucketFiles{h, files})
	o.files += files
	for looks := 2 * len(o.all); looks > 0 && o.files > o.most; looks-- {
		if o.next >= len(o.all) {
			o.next = 0
		}
		one := o.all[o.next]
		if one.h == h || one.h.used.Swap(false) {
			o.next++
			continue
		}
		closed, err := one.h.closeIdle()
		if !closed {
			o.next++
			continue
		}
		last := len(o.all) - 1
		o.all[o.next] = o.all[last]
		o.all[last] = openBucketFiles{}
		o.all = o.all[:last]
		o.files -= one.files
		if err != nil {
			return fmt.Errorf("close bucket %s for a while: %w", one.h.id, err)
		}
	}
	return nil
}

// closeIdle closes a sealed bucket until its next read. It returns false if the bucket is being read.
func (h *handle) closeIdle() (closed bool, err error) {
	if !h.mu.TryLock() {
		return false, nil
	}
	defer h.mu.Unlock()
	if h.b == nil {
		return true, nil // it was retired
	}
	b := h.b
	h.b = nil
	return true, b.close()
}
