package index

import "github.com/millstream-io/millstream/proto/record"

// lapses counts the lapsed records: expired records that stay until their subject gets another record, usually its delete marker.
// So a pending marker needs no row: a rebuild finds the record again, or its replacement.
//
// Invariant: a lapsed record is the only one of its subject, as long as subjects are counted.
type lapses struct {
	count int64
	from  record.Offset // none lies before it
}

// Lapses is how many records wait for a marker.
func (x *Index) Lapses() int64 { return x.lapses.count }

// HasLapsed reports whether the record at an offset waits for a marker. It never reads the cache.
func (x *Index) HasLapsed(o record.Offset) bool {
	b := x.blockOf(o)
	return b != nil && b.hasLapsed(o)
}

// Lapsed returns the oldest records that wait for a marker, at most limit.
func (x *Index) Lapsed(limit int) (entries []Entry) {
	for o := x.firstLapsed(); len(entries) < limit; o = x.lapsedFrom(o + 1) {
		e, ok := x.Get(o)
		if !ok {
			break
		}
		entries = append(entries, e)
	}
	return entries
}

// RemoveLapsed removes all records that wait for a marker.
func (x *Index) RemoveLapsed() {
	for x.lapses.count > 0 && x.Remove(x.firstLapsed()) {
	}
}

func (x *Index) marking() bool { return x.limits.Markers && !x.subjects.blind }

// retire handles an expired record: it lapses if its subject needs a marker, and is removed otherwise.
func (x *Index) retire(b *block, facts *facts, f *fact) {
	o := b.base + record.Offset(f.at)
	if b.hasLapsed(o) {
		return
	}
	// A name that may be truncated does not give the key for a marker.
	if x.marking() && f.flags&isMarker == 0 && len(facts.names[f.slot]) < MaxSubjectBytes {
		s := x.subjectIn(facts, f.slot)
		x.dropMarkerBefore(s, o)
		if s.count == 1 {
			if b.lapsed == nil {
				b.lapsed = new(bitmap)
			}
			b.lapsed.set(int(f.at))
			s.lapsed, s.last = true, o
			x.lapses = lapses{x.lapses.count + 1, min(x.lapses.from, o)}
			if x.evictions.active { // its marker will remove it, which is no eviction
				x.noteEviction(o, facts.names[f.slot])
			}
			return
		}
	}
	x.removeFact(b, facts, f)
	x.saved.unsaved = true
	if !x.evictions.active {
		x.noteExpired(o)
	}
}

// dropMarkerBefore removes a marker with a time to live if it is the subject's only record besides the one at an offset. If that
// marker outlived the record, no marker would ever report the record's removal.
func (x *Index) dropMarkerBefore(s *subject, o record.Offset) {
	if s.count != 2 {
		return
	}
	if h, ok := x.oldestOf(s); ok && h.offset < o {
		if _, _, f := x.find(h.offset); f != nil && f.flags&(isMarker|hasTTL) == isMarker|hasTTL {
			x.Remove(h.offset)
		}
	}
}

func (b *block) hasLapsed(o record.Offset) bool {
	return b.lapsed != nil && b.lapsed.has(int(o-b.base))
}

// firstLapsed returns the offset of the oldest lapsed record, or End.
func (x *Index) firstLapsed() record.Offset {
	x.lapses.from = x.lapsedFrom(x.lapses.from)
	return x.lapses.from
}

func (x *Index) lapsedFrom(o record.Offset) record.Offset {
	for _, b := range x.blocks[x.blockFrom(o):] {
		if b.lapsed == nil {
			continue
		}
		if at := b.lapsed.next(int(max(o, b.base) - b.base)); at < blockOffsets {
			return b.base + record.Offset(at)
		}
	}
	return x.end
}
