package broker

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
)

// maxWaiters is how many fetches may wait at one Bell. Further fetches return at once.
const maxWaiters = 10_000

// Bell holds the fetch waiters of one replica, and wakes them when its view changes. For a fetch of many partitions, a watch at
// the replica's actor costs two messages and a timer per partition and response. A waiter is only a list element, and needs no
// removal. The zero value is ready, and it is safe for concurrent use.
type Bell struct {
	mu      sync.Mutex
	waiters []waiter
	resting []*Resting
}

// waiter is a delayed fetch at one partition.
type waiter struct {
	vigil *vigil
	from  record.Offset // the consumer has all records before this offset
	epoch record.Epoch  // leader epoch in which the wait began
}

// vigil is a delayed fetch: one wait at the Bells of several partitions.
type vigil struct {
	read      atomic.Pointer[sleeper] // nil once the wait is over, so that waiters left at idle partitions retain no other memory
	committed bool
	timer     *time.Timer
}

// sleeper is the read that a vigil wakes. With the concrete type, every package that uses a Bell would compile the generics of
// the whole Broker again.
type sleeper interface {
	attempt()
	abandon()
}

// Ring announces a newly published view, or nil if the view was withdrawn. The fetches that it affects read again, on this
// goroutine and without blocking.
func (b *Bell) Ring(v *segment.View) {
	var woken []*vigil
	b.mu.Lock()
	b.waiters = slices.DeleteFunc(b.waiters, func(l waiter) bool {
		if l.over() {
			return true
		}
		news := l.wakesFor(v)
		if news {
			woken = append(woken, l.vigil)
		}
		return news
	})
	resting := b.resting
	b.resting = nil
	b.mu.Unlock()
	for _, p := range resting {
		if rest := p.rest.Swap(nil); rest != nil {
			rest.markChanged(p)
		}
	}
	for _, w := range woken {
		w.end()
	}
}

// add registers a waiter, and reports whether there was room.
func (b *Bell) add(l waiter) (ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiters, ok = appendBounded(b.waiters, l, waiter.over)
	return ok
}

func (l waiter) over() bool { return l.vigil.read.Load() == nil }

// wakesFor reports whether a view has new records for the waiter, or shows that the leader or its epoch has changed.
func (l waiter) wakesFor(v *segment.View) bool {
	if v == nil || !v.Leader || v.Epoch != l.epoch {
		return true
	}
	if l.vigil.committed {
		return v.LastStable > l.from
	}
	return v.HighWatermark > l.from
}

// end makes the fetch read again. Only the first call has an effect.
func (w *vigil) end() {
	if r := w.read.Swap(nil); r != nil {
		w.timer.Stop()
		(*r).attempt()
	}
}

// expire ends the fetch without another check of its deadline: the node's clock may differ from that of timers.
func (w *vigil) expire() {
	if r := w.read.Load(); r != nil {
		(*r).abandon()
	}
}

// canListen reports whether a fetch can wait at Bells. A follower has further reasons to respond, so waiting there needs a watch.
func canListen(out []FetchedPartition, views []*segment.View, replicas []Replica) bool {
	for i, at := range replicas {
		if !out[i].Pending && (at.Bell == nil || !views[i].Leader) {
			return false
		}
	}
	return true
}

// listen waits at the Bells of all partitions for records after these views, for at most left. The load of a pending
// partition ends the wait too.
func (r *read) listen(out []FetchedPartition, views []*segment.View, replicas []Replica, left time.Duration) {
	w := &vigil{committed: r.f.ReadCommitted}
	w.timer = time.AfterFunc(math.MaxInt64, w.expire)
	w.read.Store(&r.self)
	r.vigil.Store(w)
	calm := r.f.Rest == nil || r.f.Rest.isCalm(w)
	for i := 0; calm && i < len(replicas); i++ {
		if out[i].Pending {
			continue
		}
		l := waiter{vigil: w, from: max(r.f.Partitions[i].From, views[i].HighWatermark), epoch: views[i].Epoch}
		if !replicas[i].Bell.add(l) {
			r.gone.Store(true)
			break
		}
		calm = !l.wakesFor(replicas[i].View.Load())
	}
	if !calm {
		// The view changed before the waiter was registered. Read again on another goroutine: this one may be a replica's, and
		// producers could keep it here for as long as they write.
		time.AfterFunc(0, w.end)
	}
	if r.gone.Load() {
		w.end()
		return
	}
	w.timer.Reset(left)
	if w.read.Load() == nil { // the wait ended before the timer was set
		w.timer.Stop()
	}
}
