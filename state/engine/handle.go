package engine

import (
	"errors"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// handle is one bucket of a class as readers and the committer share it. A reader holds mu for reading
// while it is inside the bucket, so that nothing is closed, and no mapping taken away, under it.
type handle struct {
	id     bucketID
	s      *Store
	vol    volume
	mu     sync.RWMutex
	b      bucket // nil: sealed and not open now, or closed for good
	closed bool
	used   atomic.Bool   // read since openBuckets looked last
	gone   atomic.Bool   // retired: the class does without it
	sealed chan struct{} // closed once nothing is written to it any more and its files are complete

	// spans says which part of each replica's log is here; a replica without one has nothing here. In the
	// active bucket it is kept by the committer; in a sealed one it may be incomplete until loadSpans, and is
	// filled from the rows as they are asked for. lost are those that cannot be read.
	spanMu   sync.Mutex
	spans    map[record.ReplicaID]span
	lost     map[record.ReplicaID]error
	complete bool

	weight weight // of the janitor alone
}

func (c *class) newHandle(id bucketID, b bucket) *handle {
	return &handle{
		id: id, s: c.s, vol: c.vol, b: b, sealed: make(chan struct{}),
		spans: map[record.ReplicaID]span{}, lost: map[record.ReplicaID]error{},
	}
}

// newSealed returns the handle of a bucket that nothing is written to any more.
func (c *class) newSealed(id bucketID, b bucket) *handle {
	h := c.newHandle(id, b)
	close(h.sealed)
	return h
}

// errGone says that a bucket was taken away while somebody looked for something in it. Whoever gets it begins
// again with a fresh view; it never leaves the package.
var errGone = errors.New("the bucket is gone")

// read calls fn with the open bucket, opening a sealed one first. It blocks while the bucket is being sealed.
// A bucket that was retired gives errGone.
func (h *handle) read(fn func(b bucket) error) error {
	for !h.gone.Load() {
		h.mu.RLock()
		if h.b != nil {
			defer h.mu.RUnlock()
			if !h.used.Load() {
				h.used.Store(true)
			}
			err := fn(h.b)
			if err != nil && fault.CodeOf(err) == fault.CorruptRecord {
				bypassCache(h.b)
			}
			return err
		}
		h.mu.RUnlock()
		if err := h.openSealed(); err != nil {
			return err
		}
	}
	return errGone
}

// withFrames calls fn with the bucket, if that is on the disk and can be opened.
func (h *handle) withFrames(fn func(*frameBucket)) {
	_ = h.read(func(b bucket) error {
		if onDisk, ok := b.(*frameBucket); ok {
			fn(onDisk)
		}
		return nil
	})
}

// bypassCache makes all further reads of a damaged bucket see its file. Intact copies would hide the extent of the damage from a repair.
func bypassCache(b bucket) {
	if onDisk, ok := b.(*frameBucket); ok {
		onDisk.cached.drop()
	}
}

func (h *handle) openSealed() error {
	files, err := h.open()
	if err != nil || files == 0 {
		return err
	}
	return h.opened(files)
}

// open opens a sealed bucket and returns how many files that took; 0 where it is open.
func (h *handle) open() (files int, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.gone.Load() {
		return 0, errGone
	}
	if h.closed {
		return 0, errClosing()
	}
	if h.b != nil {
		return 0, nil
	}
	b, err := h.vol.open(h.id, false)
	if err != nil {
		return 0, err
	}
	h.b = b
	return b.files(), nil
}

// opened says that a sealed bucket is open. The caller is in no bucket.
func (h *handle) opened(files int) error {
	if err := h.s.open.add(h, files); err != nil {
		return h.s.fence(err)
	}
	return nil
}

// seal closes what was the active bucket and opens it again for reading only, which costs a fraction of the
// memory.
func (h *handle) seal() error {
	h.spanMu.Lock()
	maps.DeleteFunc(h.spans, func(_ record.ReplicaID, s span) bool { return s.lo == 0 })
	h.spanMu.Unlock()

	if closed, err := h.endWriting(); err != nil || !closed {
		return err
	}
	err := h.openSealed()
	if errors.Is(err, errGone) {
		return nil // nothing in it was alive
	}
	return err
}

// endWriting closes what was the active bucket. It reports false where the store has closed it.
func (h *handle) endWriting() (bool, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.b == nil {
		return false, nil
	}
	err := h.b.close()
	if h.b = nil; err != nil {
		return false, err
	}
	close(h.sealed)
	return true, nil
}

// isSealed reports whether the bucket's files are complete.
func (h *handle) isSealed() bool {
	select {
	case <-h.sealed:
		return true
	default:
		return false
	}
}

// retire closes a bucket that the class does without, when the last reader has left it. New ones are sent
// away at once.
func (h *handle) retire() error {
	h.gone.Store(true)
	return h.close()
}

// close closes the bucket for good. It waits for readers inside.
func (h *handle) close() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
	if h.b == nil {
		return nil
	}
	b := h.b
	h.b = nil
	return b.close()
}

// span returns the part of r's log in this bucket; a zero span where there is none.
func (h *handle) span(r record.ReplicaID) (span, error) {
	h.spanMu.Lock()
	s, ok := h.spans[r]
	lost := h.lost[r]
	done := ok || h.complete
	h.spanMu.Unlock()
	if lost != nil || done {
		return s, lost
	}
	err := h.read(func(b bucket) error {
		for _, k := range spanKinds {
			key := makeKey(r, k, 0)
			err := b.get(key, func(v []byte) (err error) {
				s, err = decodeSpan(key, v)
				return err
			})
			if !errors.Is(err, errNoRow) {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return span{}, err
	}
	h.setSpan(r, s)
	return s, nil
}

// loadSpans learns the spans of all replicas at once.
func (h *handle) loadSpans() error {
	h.spanMu.Lock()
	done := h.complete
	h.spanMu.Unlock()
	if done {
		return nil
	}
	spans, lost := map[record.ReplicaID]span{}, map[record.ReplicaID]error{}
	err := h.read(func(b bucket) error {
		for _, k := range spanKinds {
			err := b.replicas(k, func(key, v []byte) error {
				s, err := decodeSpan(key, v)
				if err != nil {
					lost[keyReplica(key)] = err
				} else if s.lo != 0 {
					spans[keyReplica(key)] = s
				}
				return nil
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	h.spanMu.Lock()
	defer h.spanMu.Unlock()
	h.spans, h.lost, h.complete = spans, lost, true
	return nil
}

func (h *handle) setSpan(r record.ReplicaID, s span) {
	h.spanMu.Lock()
	defer h.spanMu.Unlock()
	h.spans[r] = s
}

// loseSpan says that r's span cannot be read.
func (h *handle) loseSpan(r record.ReplicaID, err error) {
	h.spanMu.Lock()
	defer h.spanMu.Unlock()
	h.lost[r] = err
}

func errClosing() error {
	return fault.New(fault.Closing, "the log store is closed").WithHint("open it again")
}
