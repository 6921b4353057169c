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

	floor  record.Offset    // of that checkpoint
	chunks map[int64][]byte // its chunks, until Observe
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
	x.evictions = evictions{end: x.options.Start, floor: x.saved.floor, chunks: maps.Clone(x.saved.chunks)}
	x.saved.first = x.saved.floor
}

// Evicted counts the offsets in [from, to) that were evicted since the checkpoint that the index began with. Offsets that the checkpoint
// does not cover count whether or not they had a record. It is valid until Observe.
func (x *Index) Evicted(from, to record.Offset) int64 {
	e := &x.evictions
	from, to = max(from, e.floor), min(to, e.end, x.first)
	count := int64(max(to-from, 0))
	covered := min(to, x.saved.through)
	if from >= covered {
		return count
	}
	count -= x.saved.loadedGaps.count(from, covered)
	for n, value := range e.chunks { // and not the offsets, of which a gap may have any number
		base := record.Offset(n * chunkOffsets)
		if o, end := max(base, from), min(base+chunkOffsets, covered); o < end && !x.saved.loadedGaps.have(n) {
			removed, _ := decodeChunk(value) // restore has checked it
			for ; o < end; o++ {
				if removed.has(int(o - base)) {
					count--
				}
			}
		}
	}
	return count
}

// TrackBounds makes the index Unsaved if its first offset has moved since the last checkpoint, or it has passed offsets without records.
// A rebuild needs neither, but Evicted would count them in the next incarnation.
func (x *Index) TrackBounds() {
	c := &x.saved
	c.unsaved = c.unsaved || c.hasGaps || c.first < x.first
}

// EvictedEnd is after every record that this index has evicted, or that the log start has passed unseen or before Observe.
func (x *Index) EvictedEnd() record.Offset { return x.evictions.end }

// LoadedFirst is First as of the checkpoint that the index began with. Nothing tells which records before it were evicted.
func (x *Index) LoadedFirst() record.Offset { return x.evictions.floor }
