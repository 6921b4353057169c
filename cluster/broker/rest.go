package broker

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/millstream-io/millstream/partition/segment"
)

// Rest is where a reader of many partitions leaves those that have nothing for it. It does not name them in its fetches, and they
// cost nothing until they change. Then they are stirred, and it names them again. Nothing is ever read or told of a partition
// that is not named, so whoever guards the port decides as without a Rest.
//
// The zero value is ready. It serves one Fetch at a time, and is safe for concurrent use.
type Rest struct {
	closed atomic.Bool

	mu      sync.Mutex
	stirred []*Resting
	vigil   *vigil // of the fetch that waits, or has waited last
}

// Resting is the place of one partition in a Rest.
type Resting struct {
	Tag int // the reader's own

	rest atomic.Pointer[Rest] // nil: it has left
}

// Stirred returns the places whose partitions have changed since it was last asked. They have left.
func (r *Rest) Stirred() (places []*Resting) {
	r.mu.Lock()
	defer r.mu.Unlock()
	places, r.stirred = r.stirred, nil
	return places
}

// Close has all places leave, and a fetch that waits answer with what it has. It does not block.
func (r *Rest) Close() {
	r.closed.Store(true)
	r.stir(nil)
}

// Leave says that the reader names the partition again, whether it has changed or not.
func (p *Resting) Leave() { p.rest.Store(nil) }

func (p *Resting) over() bool {
	r := p.rest.Load()
	return r == nil || r.closed.Load()
}

// stir notes a place and ends the wait.
func (r *Rest) stir(p *Resting) {
	r.mu.Lock()
	r.stirred = append(r.stirred, p)
	if r.closed.Load() {
		r.stirred = nil
	}
	w := r.vigil
	r.vigil = nil
	r.mu.Unlock()
	if w != nil {
		w.end()
	}
}

// isCalm reports whether nothing is stirred. The next that is ends w, which may be nil.
func (r *Rest) isCalm(w *vigil) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if w == nil || w.read.Load() != nil { // one that is over may be older than the one that is here
		r.vigil = w
	}
	return len(r.stirred) == 0 && !r.closed.Load()
}

// lay reports whether there is room for a place, which the next Ring stirs.
func (b *Bell) lay(p *Resting) (ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.resting, ok = appendBounded(b.resting, p, (*Resting).over)
	return ok
}

// layToRest gives a place to each partition of an answer that has nothing to read. The first of each topic gets none: so every fetch
// of the reader names all its topics, and is judged for all.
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
		if !at.Bell.lay(place) {
			continue
		}
		if now := at.View.Load(); now == nil || !now.Leader || now.Epoch != v.Epoch || now.HighWatermark != a.HighWatermark ||
			now.LastStable != a.LastStable || now.LogStart != a.LogStart {
			place.Leave() // it rang before the place was there
			continue
		}
		a.Resting = place
	}
}

// appendBounded appends to the list of a bell, and reports whether there was room. What is over goes before the list grows.
func appendBounded[E any](list []E, e E, over func(E) bool) ([]E, bool) {
	if len(list) == cap(list) || len(list) >= maxListeners {
		list = slices.DeleteFunc(list, over)
		if len(list) >= maxListeners {
			return list, false
		}
		list = slices.Grow(list, len(list)) // so that a list that is nearly full is not searched for each reader
	}
	return append(list, e), true
}
