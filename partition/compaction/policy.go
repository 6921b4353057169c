package compaction

import "github.com/millstream-io/millstream/state"

// Policy is when a topic's logs are compacted: entries that were appended at least MinLagMs milliseconds ago,
// once at least MinDirtyRatio of the bytes that may be gone over are dirty (0: whenever some are), or some of them are
// dirty for MaxLagMs (0: never for that reason).
// Open counts what is still written to, too: the store closes it for the pass.
type Policy struct {
	Open          bool
	MinLagMs      int64
	MaxLagMs      int64
	MinDirtyRatio float64
}

// Log is a log as a policy sees it. Spans are in order. Bound is the last index that may be gone over:
// committed, applied, and below what the newest durable snapshot covers. Cleaned is the index through which
// this replica's log is clean, Waiting the lowest index of a tombstone in it that waits (0: none;
// Facts.Waiting of the last pass), and Tombstones the index through which tombstones may go. Released are the
// commit markers in the clean part, if all of them may go by now: they count as dirty.
type Log struct {
	Spans      []state.Span
	Bound      uint64
	Cleaned    uint64
	Waiting    uint64
	Tombstones uint64
	Released   Commits
}

// Work is what a pass would do: go through index Through, at least what is clean. It is Worth it where enough is dirty,
// or tombstones may go that waited. Dirty are the bytes that it would go over first, SinceMs is when the oldest of them
// were appended, and Overdue says that they waited for too long.
type Work struct {
	Through uint64
	Worth   bool
	Dirty   int64
	SinceMs int64
	Overdue bool
}

// Plan returns through which index a pass at nowMs would go, and whether it is worth it.
func (p Policy) Plan(nowMs int64, l Log) (through uint64, worth bool) {
	w := p.Weigh(nowMs, l)
	return w.Through, w.Worth
}

// Weigh says what a pass at nowMs would do.
func (p Policy) Weigh(nowMs int64, l Log) Work {
	w := Work{Through: l.Cleaned, SinceMs: nowMs}
	clean, dirty := 0.0, 0.0 // bytes
	for _, s := range l.Spans {
		last := min(s.Last, l.Bound)
		if s.First > l.Bound || !p.ripe(nowMs, s) {
			break
		}
		perEntry := float64(s.Bytes) / float64(s.Last-s.First+1)
		if last > l.Cleaned {
			dirty += perEntry * float64(last-max(s.First-1, l.Cleaned))
			if at := since(s, l.Cleaned); at > 0 { // else there is no record yet, and what raft writes first has no time
				w.SinceMs = min(w.SinceMs, at)
			}
		}
		if s.First <= l.Cleaned {
			clean += perEntry * float64(min(last, l.Cleaned)-s.First+1)
		}
		w.Through = max(w.Through, last)
	}
	// Unlike tombstones they force no pass: in a busy log every pass leaves some, and a large one would be rewritten without end.
	released := min(float64(l.Released.Bytes), clean)
	clean, dirty = clean-released, dirty+released
	w.Dirty = int64(dirty)
	w.Overdue = w.Through > l.Cleaned && p.MaxLagMs > 0 && nowMs-w.SinceMs >= p.MaxLagMs
	if released > 0 {
		w.SinceMs = min(w.SinceMs, l.Released.AppendTimeMs)
	}
	if l.Waiting > 0 && l.Waiting <= min(l.Tombstones, l.Cleaned) {
		w.Worth, w.Overdue = true, true // nothing else would ever pay for it
		return w
	}
	w.Worth = (w.Through > l.Cleaned || released > 0) && (w.Overdue || dirty >= p.MinDirtyRatio*(dirty+clean))
	return w
}

// ripe reports whether a pass may go over a span. Of one that is written to, the older half must be old enough: the pass
// ends where entries are too young.
func (p Policy) ripe(nowMs int64, s state.Span) bool {
	switch {
	case !s.Sealed && !p.Open:
		return false
	case p.MinLagMs <= 0 || nowMs-s.AppendTimeMs >= p.MinLagMs:
		return true
	}
	return !s.Sealed && (nowMs-s.BeganMs)/2 >= p.MinLagMs
}

// since is when the first dirty entry of a span was appended. Behind a pass that ended within it only few are left.
func since(s state.Span, cleaned uint64) int64 {
	if s.First > cleaned && s.BeganMs > 0 {
		return s.BeganMs
	}
	return s.AppendTimeMs
}
