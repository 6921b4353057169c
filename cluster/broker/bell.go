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

// maxListeners is how many readers wait at one Bell. Further ones are answered at once.
const maxListeners = 10_000

// Bell wakes readers that wait at one replica among others. A watch costs two messages and a timer at each partition, for each
// answer; a place at a bell is an element of a list, and nobody has to take it back. The zero value is ready, and it is safe for
// concurrent use.
type Bell struct {
	mu        sync.Mutex
	listeners []listener
	resting   []*Resting
}

// listener is a reader at one partition.
type listener struct {
	vigil *vigil
	from  record.Offset // it has what lies before
	epoch record.Epoch  // of the leader that it waits at
}

// vigil is one wait at several bells.
type vigil struct {
	read      atomic.Pointer[sleeper] // nil once it is over: the places that it leaves at quiet partitions keep nothing else alive
	committed bool
	timer     *time.Timer
}

// sleeper is a read, to its vigil. By the concrete type all that knows a Bell would compile the generics of the whole Broker again.
type sleeper interface {
	attempt()
	abandon()
}

// Ring tells of a view that has been published, nil where it has been taken away. Readers for whom that is news read again,
// on this goroutine, and without blocking.
func (b *Bell) Ring(v *segment.View) {
	var woken []*vigil
	b.mu.Lock()
	b.listeners = slices.DeleteFunc(b.listeners, func(l listener) bool {
		if l.over() {
			return true
		}
		news := l.isNews(v)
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
			rest.stir(p)
		}
	}
	for _, w := range woken {
		w.end()
	}
}

// add reports whether there is room.
func (b *Bell) add(l listener) (ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.listeners, ok = appendBounded(b.listeners, l, listener.over)
	return ok
}

func (l listener) over() bool { return l.vigil.read.Load() == nil }

// isNews reports whether a view has more for the reader, or is not that of the leader that it waits at.
func (l listener) isNews(v *segment.View) bool {
	if v == nil || !v.Leader || v.Epoch != l.epoch {
		return true
	}
	if l.vigil.committed {
		return v.LastStable > l.from
	}
	return v.HighWatermark > l.from
}

// end has the reader read again, where nobody did so before.
func (w *vigil) end() {
	if r := w.read.Swap(nil); r != nil {
		w.timer.Stop()
		(*r).attempt()
	}
}

// expire ends the whole wait: the member's clock need not be that of timers.
func (w *vigil) expire() {
	if r := w.read.Load(); r != nil {
		(*r).abandon()
	}
}

// canListen reports whether bells do for a wait. A follower has its own reasons to answer: that takes a watch.
func canListen(views []*segment.View, replicas []Replica) bool {
	for i, at := range replicas {
		if at.Bell == nil || !views[i].Leader {
			return false
		}
	}
	return true
}

// listen waits at the bells of all partitions for what lies behind these views, for at most left.
func (r *read) listen(views []*segment.View, replicas []Replica, left time.Duration) {
	w := &vigil{committed: r.f.ReadCommitted}
	w.timer = time.AfterFunc(math.MaxInt64, w.expire)
	w.read.Store(&r.self)
	r.vigil.Store(w)
	calm := r.f.Rest == nil || r.f.Rest.isCalm(w)
	for i := 0; calm && i < len(replicas); i++ {
		l := listener{vigil: w, from: max(r.f.Partitions[i].From, views[i].HighWatermark), epoch: views[i].Epoch}
		if !replicas[i].Bell.add(l) {
			r.gone.Store(true)
			break
		}
		calm = !l.isNews(replicas[i].View.Load())
	}
	if !calm {
		// It rang before the reader was there. This goroutine may be a replica's, which others could keep here for as long as they write.
		time.AfterFunc(0, w.end)
	}
	if r.gone.Load() {
		w.end()
		return
	}
	w.timer.Reset(left)
	if w.read.Load() == nil { // it ended before the timer was set
		w.timer.Stop()
	}
}
