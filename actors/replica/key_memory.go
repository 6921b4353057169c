package replica

import (
	"runtime"
	"sync/atomic"

	"github.com/millstream-io/millstream/proto/fault"
)

// DefaultKeyBytes is how much memory the keys of all passes of log compaction may take that share a Kind, in
// bytes, unless Limits or Ports.Keys says otherwise.
const DefaultKeyBytes = 64 << 20

// A pass begins with little memory for its keys, and doubles it as needed. So hundreds of small logs can be compacted in one rewrite of
// the buckets that they share.
const (
	firstKeyBytes  = 32 << 10
	usefulKeyBytes = 1 << 20 // a pass that runs out of memory below this would not go far enough to pay for its rewrite
	mostKeyBytes   = 16 << 20
)

func errNoKeyMemory() error {
	return fault.New(fault.ThrottlingQuotaExceeded, "other partitions have all the memory for the keys of log compaction")
}

// keyMemory is a budget of bytes, or of turns, that passes of several replicas share.
type keyMemory struct{ free atomic.Int64 }

func newKeyMemory(bytes int64) *keyMemory {
	m := &keyMemory{}
	m.free.Store(bytes)
	return m
}

// acquire is the Keys port.
func (m *keyMemory) acquire(bytes int) (release func(), ok bool) {
	if m.free.Add(-int64(bytes)) < 0 {
		m.free.Add(int64(bytes))
		return nil, false
	}
	return func() { m.free.Add(int64(bytes)) }, true
}

// lease is memory that is given back once, at the latest when nobody knows of it any more: an incarnation that
// crashes cannot release it.
type lease struct {
	acquire   func(bytes int) (release func(), ok bool)
	bytes     int
	isStarved bool // it was refused more before it had usefulKeyBytes
	back      *giveBack
}

type giveBack struct {
	done     atomic.Bool
	releases []func()
}

func (g *giveBack) once() {
	if g.done.CompareAndSwap(false, true) {
		for _, release := range g.releases {
			release()
		}
	}
}

// newLease returns a lease of no bytes.
func newLease(acquire func(bytes int) (release func(), ok bool)) *lease {
	l := &lease{acquire: acquire, back: &giveBack{}}
	runtime.AddCleanup(l, (*giveBack).once, l.back)
	return l
}

// grow takes the first bytes, or doubles them. It reports whether they were granted.
func (l *lease) grow() bool {
	if l.bytes >= mostKeyBytes {
		return false
	}
	ok := l.take(max(l.bytes, firstKeyBytes))
	l.isStarved = !ok && l.bytes < usefulKeyBytes
	return ok
}

func (l *lease) take(more int) bool {
	release, ok := l.acquire(more)
	if ok {
		l.bytes, l.back.releases = l.bytes+more, append(l.back.releases, release)
	}
	return ok
}
