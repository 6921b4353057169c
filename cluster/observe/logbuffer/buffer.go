package logbuffer

import (
	"log/slog"
	"maps"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// The limits of a Buffer. A typical line takes about 600 bytes.
const (
	// RingBytes is the limit for one owner, and BufferBytes for all owners together.
	RingBytes   = 2 << 20
	BufferBytes = 16 << 20
	// LinesPerSecond is the rate limit of an owner. Errors have a separate limit of the same size, so that a flood of warnings
	// cannot hide them.
	LinesPerSecond = 1000

	maxRings = 256 // of one kind; the least recently written is evicted
)

// Buffer keeps recent log lines in memory. It is safe for concurrent use.
type Buffer struct {
	incarnation uint64
	rings       atomic.Pointer[map[owner]*ring] // replaced under mu, never changed

	mu    sync.Mutex
	last  uint64 // the number of the newest line
	bytes int
}

// owner is what log lines are about. The zero value is the node.
type owner struct {
	kind kind
	name string
}

type kind uint8

const (
	ofNode kind = iota
	ofApp
	ofJob // separate from ofApp, so that remote jobs cannot evict the rings of local applications
	ofConnector
	ofAudit // the node's lines about denied requests
)

// ring is the ring buffer of one owner.
type ring struct {
	owner   owner
	second  atomic.Int64    // the Unix second to which used refers
	used    [2]atomic.Int64 // lines counted against the rate limits: below Error, and Error
	dropped atomic.Int64    // dropped lines that are not reported yet

	// Guarded by Buffer.mu. Elements of entries are never overwritten, so a copy of the slice may be read without the lock.
	entries []*entry
	bytes   int
	written uint64 // Buffer.last when the ring was last written or created
	gone    uint64 // the number of the newest evicted line
}

type entry struct {
	Line
	number uint64
	bytes  int
}

// New returns an empty Buffer.
func New() *Buffer {
	b := &Buffer{incarnation: rand.Uint64() | 1}
	b.rings.Store(&map[owner]*ring{})
	return b
}

// Take stores a line sent by a job instance, always under the job's application. The line is untrusted: it is truncated, and its
// time is capped at now.
func (b *Buffer) Take(app, instance string, l Line, now time.Time) {
	level := min(max(l.Level, slog.LevelDebug-4), slog.LevelError+4)
	if s := b.admit(owner{ofJob, app}, level, now); s != nil {
		own := Line{TimeMs: min(max(l.TimeMs, 0), now.UnixMilli()), Level: level, App: app, Task: l.Task, Instance: instance}
		own.fill(l.Message, pairsOf(l.Attrs))
		b.put(s, own)
	}
}

// admit returns the ring for a line, or nil if the line exceeds its owner's rate limit.
func (b *Buffer) admit(o owner, level slog.Level, now time.Time) *ring {
	s := (*b.rings.Load())[o]
	if s == nil {
		s = b.open(o)
	}
	// Goroutines arrive slightly out of order, so the previous second does not reset the count. A clock that was set back further
	// does.
	if was, is := s.second.Load(), now.Unix(); is != was && is != was-1 && s.second.CompareAndSwap(was, is) {
		s.used[0].Store(0)
		s.used[1].Store(0)
		b.reportDropped(s, now)
	}
	used := &s.used[0]
	if level >= slog.LevelError {
		used = &s.used[1]
	}
	if used.Load() >= LinesPerSecond || used.Add(1) > LinesPerSecond {
		s.dropped.Add(1)
		return nil
	}
	return s
}

func (b *Buffer) reportDropped(s *ring, now time.Time) {
	if n := s.dropped.Swap(0); n > 0 {
		l := s.owner.notice(now, "lines are left out: too many came in a second")
		l.Attrs["lines"] = strconv.FormatInt(n, 10)
		b.put(s, l)
	}
}

// notice returns a line about an owner that the buffer itself generates.
func (o owner) notice(now time.Time, message string) Line {
	l := Line{TimeMs: now.UnixMilli(), Level: slog.LevelWarn, App: o.name}
	if o.kind == ofConnector {
		l.App, l.Connector = "", o.name
	}
	l.fill(message, nil)
	return l
}

func (b *Buffer) open(o owner) *ring {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := *b.rings.Load()
	if s := all[o]; s != nil {
		return s
	}
	all = maps.Clone(all)
	var stalest *ring
	count := 0
	for _, s := range all {
		if s.owner.kind != o.kind {
			continue
		}
		count++
		if stalest == nil || s.written < stalest.written {
			stalest = s
		}
	}
	if count >= maxRings {
		b.bytes -= stalest.bytes
		delete(all, stalest.owner)
	}
	all[o] = &ring{owner: o, written: b.last}
	b.rings.Store(&all)
	return all[o]
}

func (b *Buffer) put(s *ring, l Line) {
	e := &entry{Line: l, bytes: l.weight()}
	b.mu.Lock()
	defer b.mu.Unlock()
	all := *b.rings.Load()
	if all[s.owner] != s { // the ring has just been evicted
		return
	}
	b.last++
	e.number, s.written = b.last, b.last
	s.entries = append(s.entries, e)
	s.bytes += e.bytes
	b.bytes += e.bytes
	if s.bytes > RingBytes {
		b.trim(s)
	}
	for b.bytes > BufferBytes {
		fullest := s
		for _, other := range all {
			if other.bytes > fullest.bytes {
				fullest = other
			}
		}
		b.trim(fullest)
	}
}

// trim drops the oldest eighth of a ring, so that it is seldom needed. It copies the rest, because readers may hold the old
// array.
func (b *Buffer) trim(s *ring) {
	n, freed := 0, 0
	for ; freed <= s.bytes/8; n++ {
		freed += s.entries[n].bytes
	}
	s.gone = s.entries[n-1].number
	s.entries = append(make([]*entry, 0, len(s.entries)), s.entries[n:]...)
	s.bytes -= freed
	b.bytes -= freed
}
