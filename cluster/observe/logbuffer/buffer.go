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

// The limits of a book. A usual line weighs about 600 bytes.
const (
	// RingBytes is what is kept of one owner, and BufferBytes of all together.
	RingBytes   = 2 << 20
	BufferBytes = 16 << 20
	// LinesPerSecond is the allowance of an owner. Errors have another one as large, so that no flood of warnings hides them.
	LinesPerSecond = 1000

	maxShelves = 256 // of one kind; the one that was silent longest makes room
)

// Buffer keeps lines. It is safe for concurrent use.
type Buffer struct {
	life    uint64
	shelves atomic.Pointer[map[owner]*shelf] // replaced under mu, never changed

	mu    sync.Mutex
	last  uint64 // the number of the newest line
	bytes int
}

// owner is whom lines are about. The zero value is the member.
type owner struct {
	kind kind
	name string
}

type kind uint8

const (
	ofMember kind = iota
	ofApp
	ofJob // apart from ofApp: what comes over the network takes no shelf from what runs here
	ofConnector
	ofAudit // the member's lines about whom it has refused
)

// shelf has the lines of one owner.
type shelf struct {
	owner   owner
	second  atomic.Int64    // since 1970, that used is about
	used    [2]atomic.Int64 // of the allowances: below errors, and for them
	leftOut atomic.Int64    // and not told yet

	// Under Book.mu. What entries has is never written again, so a copy of the slice may be read without the lock.
	entries []*entry
	bytes   int
	written uint64 // the number of the newest line, when it came or when the shelf was made
	gone    uint64 // the number of the newest line that has made room
}

type entry struct {
	Line
	number uint64
	bytes  int
}

// New makes an empty book.
func New() *Buffer {
	b := &Buffer{life: rand.Uint64() | 1}
	b.shelves.Store(&map[owner]*shelf{})
	return b
}

// Take keeps a line that a copy of a job has sent, as one of its application whatever it says. Nothing of it is believed:
// it is clipped, and its time is now at the latest.
func (b *Buffer) Take(app, instance string, l Line, now time.Time) {
	level := min(max(l.Level, slog.LevelDebug-4), slog.LevelError+4)
	if s := b.admit(owner{ofJob, app}, level, now); s != nil {
		own := Line{TimeMs: min(max(l.TimeMs, 0), now.UnixMilli()), Level: level, App: app, Task: l.Task, Instance: instance}
		own.fill(l.Message, pairsOf(l.Attrs))
		b.put(s, own)
	}
}

// admit returns the shelf for a line, or nil where the line is beyond its owner's allowance.
func (b *Buffer) admit(o owner, level slog.Level, now time.Time) *shelf {
	s := (*b.shelves.Load())[o]
	if s == nil {
		s = b.open(o)
	}
	// Goroutines come a little out of order, so the second before is no new one. A clock that was set back is.
	if was, is := s.second.Load(), now.Unix(); is != was && is != was-1 && s.second.CompareAndSwap(was, is) {
		s.used[0].Store(0)
		s.used[1].Store(0)
		b.tellLeftOut(s, now)
	}
	used := &s.used[0]
	if level >= slog.LevelError {
		used = &s.used[1]
	}
	if used.Load() >= LinesPerSecond || used.Add(1) > LinesPerSecond {
		s.leftOut.Add(1)
		return nil
	}
	return s
}

func (b *Buffer) tellLeftOut(s *shelf, now time.Time) {
	if n := s.leftOut.Swap(0); n > 0 {
		l := s.owner.notice(now, "lines are left out: too many came in a second")
		l.Attrs["lines"] = strconv.FormatInt(n, 10)
		b.put(s, l)
	}
}

// notice is a line of the book's own about an owner.
func (o owner) notice(now time.Time, message string) Line {
	l := Line{TimeMs: now.UnixMilli(), Level: slog.LevelWarn, App: o.name}
	if o.kind == ofConnector {
		l.App, l.Connector = "", o.name
	}
	l.fill(message, nil)
	return l
}

func (b *Buffer) open(o owner) *shelf {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := *b.shelves.Load()
	if s := all[o]; s != nil {
		return s
	}
	all = maps.Clone(all)
	var stalest *shelf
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
	if count >= maxShelves {
		b.bytes -= stalest.bytes
		delete(all, stalest.owner)
	}
	all[o] = &shelf{owner: o, written: b.last}
	b.shelves.Store(&all)
	return all[o]
}

func (b *Buffer) put(s *shelf, l Line) {
	e := &entry{Line: l, bytes: l.weight()}
	b.mu.Lock()
	defer b.mu.Unlock()
	all := *b.shelves.Load()
	if all[s.owner] != s { // it has just made room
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

// trim drops the oldest eighth of a shelf, so that it is seldom needed. The rest is copied: readers may have the array.
func (b *Buffer) trim(s *shelf) {
	n, freed := 0, 0
	for ; freed <= s.bytes/8; n++ {
		freed += s.entries[n].bytes
	}
	s.gone = s.entries[n-1].number
	s.entries = append(make([]*entry, 0, len(s.entries)), s.entries[n:]...)
	s.bytes -= freed
	b.bytes -= freed
}
