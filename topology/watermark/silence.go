package watermark

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// silence tracks how long the partitions that no application writes have been silent.
type silence struct {
	idle  time.Duration
	parts map[Partition]quiet
	at    time.Time // of the last round
}

type quiet struct {
	end   record.Offset
	since time.Time
}

// observe takes the end offsets of a round. When records arrive after a general silence, the idle timer of every partition
// restarts, because a producer that loads history does not reach all partitions at the same moment. That applies to each topic,
// and to all topics together.
func (s *silence) observe(now time.Time, r *Request) {
	parts := make(map[Partition]quiet, len(s.parts))
	written, busy := map[string]bool{}, map[string]bool{}
	for _, src := range r.sources {
		if len(src.writers) > 0 {
			continue
		}
		for _, end := range r.Ends[src.ends:][:src.partitions] {
			was, known := s.parts[end.Partition]
			if !known || !s.silent(s.at, end.Partition) {
				busy[end.Topic] = true
			}
			if !known || !end.Known || end.End != was.end {
				was, written[end.Topic] = quiet{end.End, now}, true
			}
			parts[end.Partition] = was
		}
	}
	for p, q := range parts {
		if written[p.Topic] && !busy[p.Topic] || len(written) > 0 && len(busy) == 0 {
			parts[p] = quiet{q.end, now}
		}
	}
	s.parts, s.at = parts, now
}

func (s *silence) silent(now time.Time, p Partition) bool {
	q, known := s.parts[p]
	return known && now.Sub(q.since) >= s.idle
}

// next is when the next partition becomes idle; zero: all are.
func (s *silence) next(now time.Time) (first time.Time) {
	for _, q := range s.parts {
		if at := q.since.Add(s.idle); at.After(now) && (first.IsZero() || at.Before(first)) {
			first = at
		}
	}
	return first
}
