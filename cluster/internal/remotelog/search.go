package remotelog

import (
	"cmp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
)

// Match is a record that a search has found; both fields are -1 for none.
type Match struct {
	Offset      record.Offset
	TimestampMs int64
}

// Search looks for a record by its timestamp. Each page, segment and chunk is listed with its largest timestamp, so a search
// nearly always loads one of each. One goroutine at a time may use it.
type Search struct {
	Match // the best so far, and the result at the end

	reader     *Reader
	log        Log
	largest    bool
	atLeastMs  int64
	candidates []part
}

// SeekTime begins the search for the first record with a timestamp of at least ms. local is the result of View.SeekTime.
func (r *Reader) SeekTime(l Log, ms int64, local Match) *Search {
	return &Search{Match: local, reader: r, log: l, atLeastMs: ms, candidates: l.roots()}
}

// MaxTime begins the search for the first record with the largest timestamp. local is the result of View.MaxTime.
func (r *Reader) MaxTime(l Log, local Match) *Search {
	return &Search{Match: local, reader: r, log: l, largest: true, candidates: l.roots()}
}

// LargestTimestampMs returns the largest timestamp of the remote segments, or -1, without a request. Its record may have been deleted
// from the front of the first segment.
func (l Log) LargestTimestampMs() int64 {
	largest := int64(-1)
	for _, p := range l.roots() {
		largest = max(largest, p.maxTimestampMs)
	}
	return largest
}

// Outdated reports whether the next object that the search needs has been deleted or replaced. A new search has to begin then.
func (s *Search) Outdated() bool { return len(s.candidates) > 0 && !s.candidates[0].origin.current() }

// Step continues the search, which has ended if the Status is zero. It does not block, but decodes batches.
func (s *Search) Step() Status {
	earliest := s.log.View.Earliest()
	for {
		s.candidates = slices.DeleteFunc(s.candidates, func(p part) bool {
			return p.to <= earliest || p.from >= s.log.View.LogStart || !s.improves(p.bound())
		})
		if len(s.candidates) == 0 {
			return Status{}
		}
		slices.SortFunc(s.candidates, func(a, b part) int { return s.compare(a.bound(), b.bound()) })
		p := s.candidates[0]
		e, status := s.reader.require(p)
		if e == nil {
			return status
		}
		s.candidates = s.candidates[1:]
		m := Match{-1, -1}
		switch {
		case !p.isChunk():
			s.candidates = append(s.candidates, p.children(&e.content)...)
		case s.largest:
			m.Offset, m.TimestampMs = segment.MaxTimeIn(e.batches, earliest)
		default:
			m.Offset, m.TimestampMs = segment.SeekTimeIn(e.batches, earliest, s.atLeastMs)
		}
		if s.improves(m) {
			s.Match = m
		}
	}
}

// bound is the best match that a part could have.
func (p *part) bound() Match { return Match{p.from, p.maxTimestampMs} }

func (s *Search) improves(m Match) bool {
	return m.Offset >= 0 && m.TimestampMs >= s.atLeastMs && (s.Offset < 0 || s.compare(m, s.Match) < 0)
}

// compare orders the better match first.
func (s *Search) compare(a, b Match) int {
	if s.largest && a.TimestampMs != b.TimestampMs {
		return cmp.Compare(b.TimestampMs, a.TimestampMs)
	}
	return cmp.Compare(a.Offset, b.Offset)
}

// require returns a part if it is in memory, and otherwise demands it.
func (r *Reader) require(p part) (*entry, Status) {
	if r == nil {
		return nil, noStore()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if e := r.loaded(&p, now); e != nil {
		return e, Status{}
	}
	return nil, r.demand(p, false, now)
}
