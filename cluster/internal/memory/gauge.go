package memory

// The gauge is the backstop for objects that stay in memory and that no share counts. It reads the live heap, less what the pools hold.
// A shortage begins above 80 % of the capacity and ends below 70 %, in both cases once that has lasted for settleTime and two more
// collections. With 384 MiB, it begins above 307 MiB and ends below 269 MiB.
//
// Only a collection measures the live heap, and an idle process has one every two minutes. So the gauge starts one itself when the
// heap is high and its reading is old.

import (
	"log/slog"
	"runtime"
	"runtime/metrics"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	sampleInterval    = 250 * time.Millisecond
	settleTime        = 2 * time.Second
	settleCollections = 2
	staleAfter        = 3 * time.Second // for each GiB of heap, since a collection's cost grows with it
)

const shortageRemedy = "delete unused topics, groups, consumers, connectors or views, shorten duplicate windows, " +
	"or give the node more memory"

var errShortage = fault.New(fault.ThrottlingQuotaExceeded, "the node is nearly out of memory, and creates nothing new").
	WithHint(shortageRemedy)

// Heap is what the gauge needs of the runtime.
type Heap interface {
	// Live returns the bytes that the last collection has found in use, and the number of collections so far.
	Live() (bytes int64, collections uint64)
	// Collect runs a collection, and waits for it.
	Collect()
}

// ProcessHeap is the Heap of this process.
type ProcessHeap struct{}

// Live implements Heap.
func (ProcessHeap) Live() (bytes int64, collections uint64) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/cycles/total:gc-cycles"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64()), samples[1].Value.Uint64()
}

// Collect implements Heap.
func (ProcessHeap) Collect() { runtime.GC() }

// gauge is the part of a Budget that Watch maintains.
type gauge struct {
	short      atomic.Bool
	stop, done chan struct{} // nil without Watch
}

// Shortage returns why no new lasting object may be created now, or nil. It is one atomic load, and the error is always the same
// value: a fault.ThrottlingQuotaExceeded. It differs between nodes, so check it before a proposal, and never when one is applied.
func (b *Budget) Shortage() error {
	if b.gauge.short.Load() {
		return errShortage
	}
	return nil
}

// Watch keeps Shortage up to date until Close. It is for a node that has the heap to itself, and is called at most once.
func (b *Budget) Watch(heap Heap, log *slog.Logger) {
	b.gauge.stop, b.gauge.done = make(chan struct{}), make(chan struct{})
	go func() {
		defer close(b.gauge.done)
		ticker := time.NewTicker(sampleInterval)
		defer ticker.Stop()
		l := level{limit: b.Plan.capacity()}
		for {
			select {
			case <-ticker.C:
				b.sample(time.Now(), &l, heap, log)
			case <-b.gauge.stop:
				return
			}
		}
	}()
}

// Close ends Watch, if that was called. b may be nil.
func (b *Budget) Close() {
	if b != nil && b.gauge.stop != nil {
		close(b.gauge.stop)
		<-b.gauge.done
	}
}

func (b *Budget) sample(now time.Time, l *level, heap Heap, log *slog.Logger) {
	bytes, collections := heap.Live()
	bytes -= b.Backups.Used()
	for _, p := range []*budget.Pool{b.Requests, b.Responses, b.Queries, b.Tasks, b.Connectors, b.Workers} {
		u := p.Usage(0)
		bytes -= min(u.Used, u.Limit) // enough tasks or connectors overdraw their share for good
	}
	collect := l.step(now, bytes, collections)
	switch was := b.gauge.short.Swap(l.short); {
	case l.short && !was:
		log.Warn("nearly out of memory: new objects are refused; "+shortageRemedy, "bytes", bytes, "limit", l.limit)
	case was && !l.short:
		log.Info("memory has room again: new objects are accepted", "limit", l.limit)
	}
	if collect {
		heap.Collect()
	}
}

// level decides whether memory is short. It is pure.
type level struct {
	limit int64
	short bool

	newest  moment // when the last collection was first seen
	crossed moment // since when all readings contradict short; zero if the last one did not
}

type moment struct {
	at          time.Time
	collections uint64
}

// step takes a reading, and reports whether a collection is needed for a newer one.
func (l *level) step(now time.Time, bytes int64, collections uint64) (collect bool) {
	if collections != l.newest.collections {
		l.newest = moment{now, collections}
	}
	threshold := l.limit / 10 * 8
	if l.short {
		threshold = l.limit / 10 * 7
	}
	high := bytes > threshold
	switch {
	case high == l.short:
		l.crossed = moment{}
	case l.crossed.at.IsZero():
		l.crossed = moment{now, collections}
	case now.Sub(l.crossed.at) >= settleTime && collections >= l.crossed.collections+settleCollections:
		l.short, l.crossed = high, moment{}
	}
	return (high || l.short) && now.Sub(l.newest.at) >= staleAfter*time.Duration(max(bytes>>30, 1))
}
