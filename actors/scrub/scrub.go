package scrub

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// KindName is the name of the kind.
const KindName = "scrubber"

// The pace of a pass.
const (
	// Rate is in bytes per second: about 10 TB a week.
	Rate     = 16 << 20
	chunk    = 1 << 20
	minDelay = 2 * time.Millisecond
	// firstPass is the longest delay between a node's start and its first pass. The time of the last pass is not persisted.
	firstPass = time.Hour
)

// Ports holds the scrubber's dependencies. Its functions run in Receive and must not block.
type Ports struct {
	Store    state.LogStore
	Interval time.Duration             // between the starts of two passes
	Replicas func() []record.ReplicaID // the local replicas
	Read     func(bytes int)
	Passed   func()
}

// Kind returns the actor kind.
func Kind(p Ports, restart supervise.Policy) actors.Kind {
	return actors.Kind{Name: KindName, Restart: restart, New: func(actors.Identity) actors.Actor { return &shell{p: p} }}
}

type shell struct {
	p     Ports
	began time.Time
	left  []record.ReplicaID
}

// begin starts a pass.
type begin struct{}

// place is the unverified range [next, end) of the current log. The zero value means that the log has not been started.
type place struct{ next, end uint64 }

// read reports that a chunk has been read.
type read struct {
	place
	bytes int
}

// Receive implements actors.Actor.
func (s *shell) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case actors.Started:
		c.After(min(s.p.Interval, firstPass), begin{})
	case begin:
		// Start at a random replica, so that a node that restarts often does not keep verifying the same logs.
		all := s.p.Replicas()
		from := rand.IntN(len(all) + 1)
		s.began, s.left = c.Now(), slices.Concat(all[from:], all[:from])
		s.step(c, place{})
	case place:
		s.step(c, m)
	case read:
		s.p.Read(m.bytes)
		if m.next >= m.end {
			s.left, m.place = s.left[1:], place{}
		}
		c.After(max(time.Duration(m.bytes)*time.Second/Rate, minDelay), m.place)
	case actors.Stopping:
	default:
		c.Unknown(m)
	}
}

func (s *shell) step(c actors.Context, at place) {
	if len(s.left) == 0 {
		s.p.Passed()
		c.After(max(s.p.Interval-c.Now().Sub(s.began), 0), begin{})
		return
	}
	store, id := s.p.Store, s.left[0]
	c.Go(func() any { return verify(store, id, at) })
}

// verify reads one chunk of a log. It blocks on the disk.
func verify(store state.LogStore, id record.ReplicaID, at place) read {
	if at.next == 0 {
		tail, _, err := store.Load(id)
		if err != nil {
			return read{}
		}
		return read{place: place{tail.First, tail.Last + 1}}
	}
	entries, err := store.Entries(id, at.next, at.end, chunk, nil)
	r := read{place: at}
	for _, e := range entries {
		r.next, r.bytes = e.Through()+1, r.bytes+len(e.Frame)
	}
	switch {
	case len(entries) > 0:
	case fault.CodeOf(err) == fault.CorruptRecord:
		r.next++
	default: // the log was trimmed, truncated or deleted meanwhile
		tail, _, err := store.Load(id)
		r.next = tail.First
		if err != nil || tail.First <= at.next {
			return read{}
		}
	}
	return r
}
