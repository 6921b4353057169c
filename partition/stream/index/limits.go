package index

import (
	"math"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/record"
)

// Limits say what a stream keeps; 0 is no limit. At a limit the oldest records are removed.
type Limits struct {
	MaxRecords, MaxBytes, MaxPerSubject int64
	AllowRollup, AllowTTL               bool // Nats-Rollup and Nats-TTL are honored

	// These depend on the clock, not on the log, and are not part of a checkpoint.
	MaxAge          time.Duration // a record expires when it and all earlier ones are this old, by their timestamps
	DuplicateWindow time.Duration
	Markers         bool // the last record of a subject lapses instead of being removed when it expires
}

// LimitsOf returns the limits of a topic's streams.
func LimitsOf(t *config.Topic) Limits {
	var l Limits
	if t.RetentionMs > 0 && t.RetentionMs < math.MaxInt64/2/int64(time.Millisecond) { // a longer retention means no limit
		l.MaxAge = time.Duration(t.RetentionMs) * time.Millisecond
	}
	if s := t.Stream; s != nil {
		l.MaxRecords, l.MaxBytes, l.MaxPerSubject = max(0, s.MaxRecords), max(0, s.MaxBytes), max(0, s.MaxPerSubject)
		l.AllowRollup, l.AllowTTL, l.DuplicateWindow = s.AllowRollup, s.AllowTTL, s.DuplicateWindow
		l.Markers = s.Marks()
	}
	if keep := int64(max(1, t.KeepPerKey)); t.Compact && (l.MaxPerSubject == 0 || keep < l.MaxPerSubject) {
		l.MaxPerSubject = keep
	}
	return l
}

// ofLog returns the limits without those that depend on the clock.
func (l Limits) ofLog() Limits {
	l.MaxAge, l.DuplicateWindow, l.Markers = 0, 0, false
	return l
}

// loosenedTo relaxes each limit that other sets higher. It is unknown where after a checkpoint a limit was raised, and it is
// better that a record comes back than that one is lost.
func (l Limits) loosenedTo(other Limits) Limits {
	looser := func(a, b int64) int64 {
		if a == 0 || b == 0 {
			return 0
		}
		return max(a, b)
	}
	l.MaxRecords, l.MaxBytes = looser(l.MaxRecords, other.MaxRecords), looser(l.MaxBytes, other.MaxBytes)
	l.MaxPerSubject = looser(l.MaxPerSubject, other.MaxPerSubject)
	l.AllowRollup, l.AllowTTL = l.AllowRollup && other.AllowRollup, l.AllowTTL && other.AllowTTL
	return l
}

// SetLimits puts limits in force from End on, and removes the records beyond them, except by age, which is left to Expire. Within
// a rebuild that has not reached its checkpoint yet, they are in force from there on.
func (x *Index) SetLimits(l Limits) {
	old := x.limits
	x.limits = l
	if l.ofLog() == old.ofLog() {
		return
	}
	x.saved.unsaved = true
	if l.AllowTTL != old.AllowTTL {
		x.aged = 0
		for _, b := range x.blocks {
			if b.timed {
				b.dueMs, x.dueMs = 0, 0
			}
		}
	}
	x.saved.tighten = true
	x.resume()
}

// tighten applies new limits to the existing records.
func (x *Index) tighten() {
	if most := x.limits.MaxPerSubject; most > 0 && x.subjects.anyAbove(most) {
		x.sweep(nil, x.end, func(b *block, facts *facts, f *fact) bool {
			if s := x.subjectIn(facts, f.slot); s != nil && s.count > most {
				x.noteDisplaced(b.base+record.Offset(f.at), most)
				x.removeFact(b, facts, f)
			}
			return true
		})
	}
	x.enforceTotals()
}

// enforce removes what the record at an offset displaces.
func (x *Index) enforce(o record.Offset, s *subject, flags flags) {
	most := x.limits.MaxPerSubject
	// A marker may be newer than the checkpoint that would have allowed its rollup.
	isRollup, allowed := flags&(rollsAll|rollsSubject) != 0, x.limits.AllowRollup || x.limits.Markers && flags&isMarker != 0
	if isRollup {
		x.noteRollup(o, allowed)
	}
	if isRollup && allowed {
		x.saved.unsaved = true // compaction may remove the record that caused this
		switch {
		case flags&rollsAll != 0: // like a purge: a copy with a filter may not get the record that replaces all others
			for first := x.first; first < o && x.removeAt(first); first = x.first {
				x.noteExpired(first)
			}
		case x.subjects.blind:
			x.Purge(only(s.name), o, 1)
		default:
			most = 1
		}
	}
	for most > 0 && s.count > most && !x.subjects.blind {
		h, ok := x.oldestOf(s)
		if !ok {
			return
		}
		x.noteDisplaced(h.offset, most)
		x.remove(x.blockOf(h.offset), h, s.name, s)
		// If it came back with a raised limit, it would push others out.
		x.saved.unsaved = x.saved.unsaved || x.limits.MaxRecords > 0 || x.limits.MaxBytes > 0
	}
	x.enforceTotals()
}

// maxHistory is the most revisions that a bucket keeps of a key.
const maxHistory = 64

// noteDisplaced takes a record that leaves because its subject keeps only so many. A subject that keeps more than a bucket can holds
// events, which do not replace each other.
func (x *Index) noteDisplaced(o record.Offset, kept int64) {
	if kept > maxHistory {
		x.noteExpired(o)
	}
}

func (x *Index) enforceTotals() {
	l := &x.limits
	for l.MaxRecords > 0 && x.records > l.MaxRecords || l.MaxBytes > 0 && x.bytes > l.MaxBytes {
		if x.lapses.count > 0 && x.Remove(x.firstLapsed()) {
			continue // an expired record displaces no other
		}
		var removed bool
		if x.evict(func() { removed = x.removeAt(x.first) }); !removed {
			return
		}
		// Where the log is compacted, a rebuild may not find the records that have pushed this one out.
		x.saved.unsaved = x.saved.unsaved || l.MaxPerSubject > 0
	}
}

// Remove removes a record, and reports whether the stream had it. It is also for records that a reader has missed in the log.
func (x *Index) Remove(o record.Offset) bool {
	ok := x.removeAt(o)
	x.saved.unsaved = x.saved.unsaved || ok
	return ok
}

// Purge removes the records that pass a filter and lie before an offset (0: any), but for the newest keep that pass it. It
// returns how many went, and the offset after the last of them.
func (x *Index) Purge(filter *Filter, before record.Offset, keep int64) (went int64, end record.Offset) {
	if before <= 0 {
		before = x.end
	}
	most := x.records
	if keep > 0 {
		most = x.Count(filter, 0) - keep
	}
	if most <= 0 {
		return 0, 0
	}
	x.sweep(filter, before, func(b *block, facts *facts, f *fact) bool {
		went, end = went+1, b.base+record.Offset(f.at)+1
		x.removeFact(b, facts, f)
		return went < most
	})
	x.saved.unsaved = x.saved.unsaved || went > 0
	return went, end
}

func (x *Index) removeBefore(o record.Offset) {
	for x.first < o && x.removeAt(x.first) {
	}
}

func (x *Index) removeAt(o record.Offset) bool {
	b, facts, f := x.find(o)
	if f != nil {
		x.removeFact(b, facts, f)
	}
	return f != nil
}

func (x *Index) removeFact(b *block, facts *facts, f *fact) {
	name := facts.names[f.slot]
	x.remove(b, held{b.base + record.Offset(f.at), f.stored(name)}, name, x.subjectIn(facts, f.slot))
}

// remove is the only path by which a record leaves the stream. s is nil if subjects are not counted.
func (x *Index) remove(b *block, h held, name string, s *subject) {
	lapsed := b.hasLapsed(h.offset)
	if lapsed {
		b.lapsed.clear(int(h.offset - b.base))
		x.lapses.count--
		if s != nil {
			s.lapsed = false
		}
	}
	// First shows an eviction, unless an older record stays, such as one that MaxAge spares.
	evicted := x.evictions.active || lapsed && h.offset < x.evictions.end
	if evicted && h.offset > x.first || lapsed && !evicted {
		x.noteExpired(h.offset)
	}
	b.live.clear(int(h.offset - b.base))
	b.count--
	x.records--
	x.bytes -= h.stored
	if s != nil {
		x.subjects.leave(s, h.offset, x.open)
	}
	if b.count == 0 && b != x.open {
		x.drop(b)
	}
	if h.offset == x.first {
		x.first = x.liveFrom(h.offset + 1)
	} else {
		x.saved.touch(h.offset)
	}
	if x.evictions.active {
		x.noteEviction(h.offset, name)
	}
	if x.observer != nil {
		x.observer.Removed(h.offset, name)
	}
}
