package index

import (
	"maps"

	"github.com/millstream-io/millstream/proto/record"
)

// A record is evicted if it leaves because of the log start, MaxAge, MaxRecords or MaxBytes. Every other removal is what a client has
// asked for: a purge, a deletion, a time to live, or a newer record of the subject.

// EvictionObserver is an Observer that is also told of each evicted record, just before Removed.
type EvictionObserver interface {
	Evicted(offset record.Offset, subject string)
}

// evictions tells which records were evicted between the checkpoint that the index began with and Observe.
type evictions struct {
	active bool          // the removal at hand is an eviction
	end    record.Offset // after the last offset that was evicted unobserved

	hasHead bool             // there was such a checkpoint
	floor   record.Offset    // of that checkpoint
	chunks  map[int64][]byte // its chunks, until Observe
}

func (x *Index) evict(remove func()) {
	x.evictions.active = true
	remove()
	x.evictions.active = false
}

func (x *Index) noteEviction(o record.Offset, subject string) {
	x.evictions.end = max(x.evictions.end, o+1)
	if observer, ok := x.observer.(EvictionObserver); ok {
		observer.Evicted(o, subject)
	}
}

func (x *Index) beginEvictions() {
	x.evictions = evictions{end: x.options.Start, hasHead: x.saved.hasHead, floor: x.saved.floor, chunks: maps.Clone(x.saved.chunks)}
	x.saved.first, x.saved.end = x.saved.floor, x.saved.through
}

// Evicted counts the offsets in [from, to) that were evicted since the checkpoint that the index began with. Offsets that the checkpoint
// does not cover count whether or not they had a record. It is valid until Observe.
func (x *Index) Evicted(from, to record.Offset) int64 {
	e := &x.evictions
	from, to = max(from, e.floor), min(to, e.end, x.first)
	count := int64(max(to-from, 0))
	for o, covered := from, min(to, x.saved.through); o < covered; {
		base := o - o%chunkOffsets
		end := min(base+chunkOffsets, covered)
		if value, ok := e.chunks[int64(base/chunkOffsets)]; ok {
			removed, _ := decodeChunk(value) // restore has checked it
			for ; o < end; o++ {
				if removed.has(int(o - base)) {
					count--
				}
			}
		}
		o = end
	}
	return count
}

// EvictedFrom is Evicted for all offsets from one on, which need not have had records. ownsLog says that the log start follows Keep.
//
// Release 0.3.0 made no checkpoint for a transaction marker or a replaced record. They are left out where TrackBounds would have made one.
func (x *Index) EvictedFrom(from record.Offset, ownsLog bool) int64 {
	if ownsLog && x.onlyReplaces() {
		return x.Evicted(from, x.saved.through)
	}
	count := x.Evicted(from, x.end)
	if mayBeMarker := count == 1 && from > 0 && !x.evictions.hasHead; mayBeMarker {
		return 0
	}
	return count
}

// onlyReplaces reports whether the limits remove the older records of a subject, and evict none.
func (x *Index) onlyReplaces() bool {
	l := x.limits
	return l.MaxPerSubject > 0 && l.MaxAge <= 0 && l.MaxRecords <= 0 && l.MaxBytes <= 0
}

// TrackBounds makes the index Unsaved if it has no checkpoint, if its first offset has moved since the last one, or it has passed offsets
// that EvictedFrom would misjudge in the next incarnation. A rebuild needs none of that.
func (x *Index) TrackBounds(ownsLog bool) {
	c := &x.saved
	c.unsaved = c.unsaved || !c.hasHead || c.hasGaps || c.first < x.first || ownsLog && x.onlyReplaces() && c.end < x.end
}
