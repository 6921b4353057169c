package broker

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/millstream-io/millstream/partition/segment"
)

// Rest holds the idle partitions of an incremental fetch session (KIP-227). The session omits them from its fetches, so they cost
// nothing until they change. Stirred then returns them, and the session includes them again. A fetch never reads or reports a
// partition that it does not include, so authorization works as without a Rest.
//
// The zero value is ready. It serves one Fetch at a time, and is safe for concurrent use.
type Rest struct {
	closed atomic.Bool

	mu      sync.Mutex
	changed []*Resting
	vigil   *vigil // the current or the last delayed fetch
}

// Resting is the entry of one idle partition in a Rest.
type Resting struct {
	Tag int // for the caller's use

	rest atomic.Pointer[Rest] // nil: no longer idle
}

// Stirred returns the entries whose partitions have changed since the last call. They are no longer idle.
func (r *Rest) Stirred() (places []*Resting) {
	r.mu.Lock()
	defer r.mu.Unlock()
	places, r.changed = r.changed, nil
	return places
}

// Close ends all entries, and makes a delayed fetch respond with what it has. It does not block.
func (r *Rest) Close() {
	r.closed.Store(true)
	r.markChanged(nil)
}

// Leave ends the entry: the session includes the partition in its fetches again, whether or not it has changed.
func (p *Resting) Leave() { p.rest.Store(nil) }

func (p *Resting) over() bool {
	r := p.rest.Load()
	return r == nil || r.closed.Load()
}

// markChanged records a changed partition and wakes the delayed fetch.
func (r *Rest) markChanged(p *Resting) {
	r.mu.Lock()
	r.changed = append(r.changed, p)
	if r.closed.Load() {
		r.changed = nil
	}
	w := r.vigil
	r.vigil = nil
	r.mu.Unlock()
	if w != nil {
		w.end()
	}
}

// isCalm reports whether no idle partition has changed. The next change wakes w, which may be nil.
func (r *Rest) isCalm(w *vigil) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if w == nil || w.read.Load() != nil { // a finished wait must not replace a newer one
		r.vigil = w
	}
	return len(r.changed) == 0 && !r.closed.Load()
}

// addIdle registers an idle partition for the next Ring, and reports whether there was room.
func (b *Bell) addIdle(p *Resting) (ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.resting, ok = appendBounded(b.resting, p, (*Resting).over)
	return ok
}

// layToRest marks each partition of a response that has nothing to read as idle. The first partition of each topic is exempt, so
// that every fetch of the session names all its topics and is authorized for all of them.
func (r *read) layToRest(out []FetchedPartition, views []*segment.View, replicas []Replica) {
	named := map[TopicRef]bool{}
	for i, v := range views {
		p, a, at := &r.f.Partitions[i], &out[i], replicas[i]
		if topic := (TopicRef{Name: p.Topic, ID: p.TopicID}); !named[topic] {
			named[topic] = true
			continue
		}
		if v == nil || a.Err != nil || p.From < v.HighWatermark || !v.Leader || at.Bell == nil {
			continue
		}
		place := &Resting{}
		place.rest.Store(r.f.Rest)
		if !at.Bell.addIdle(place) {
			continue
		}
		if now := at.View.Load(); now == nil || !now.Leader || now.Epoch != v.Epoch || now.HighWatermark != a.HighWatermark ||
			now.LastStable != a.LastStable || now.Earliest() != a.LogStart {
			place.Leave() // the view changed before the entry was registered
			continue
		}
		a.Resting = place
	}
}

// appendBounded appends to a list of a Bell, and reports whether there was room. It drops finished elements before the list
// grows.
func appendBounded[E any](list []E, e E, over func(E) bool) ([]E, bool) {
	if len(list) == cap(list) || len(list) >= maxWaiters {
		list = slices.DeleteFunc(list, over)
		if len(list) >= maxWaiters {
			return list, false
		}
		list = slices.Grow(list, len(list)) // so that a nearly full list is not scanned on every call
	}
	return append(list, e), true
}
