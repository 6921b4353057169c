package memory

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// idleHeap is collected only on request.
type idleHeap struct {
	inUse, live atomic.Int64
	collections atomic.Uint64
}

func (h *idleHeap) Live() (int64, uint64) { return h.live.Load(), h.collections.Load() }

func (h *idleHeap) Collect() {
	h.live.Store(h.inUse.Load())
	h.collections.Add(1)
}

// Goal: only lasting use outside the pools is a shortage, and that ends on an idle node too. Method: a fake heap and clock.
func TestShortage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		b, heap := New(Divide(Settings{Limit: 1000 * mib})), &idleHeap{}
		b.Watch(heap, slog.New(slog.NewTextHandler(&log, nil)))
		use := func(what string, inUse int64, d time.Duration, short bool) {
			t.Helper()
			heap.inUse.Store(inUse * mib)
			if inUse*mib > heap.live.Load() { // growth causes a collection
				heap.Collect()
			}
			<-time.After(d)
			synctest.Wait()
			if err := b.Shortage(); (err != nil) != short || b.Report(Measured{}).Short != short {
				t.Errorf("%s: %v", what, err)
			}
		}
		use("below the threshold", 790, time.Minute, false)
		if n := heap.collections.Load(); n != 1 {
			t.Errorf("%d collections on a node that has room", n)
		}
		use("a peak", 950, time.Second, false)
		use("after the peak", 500, time.Minute, false)
		request := b.Requests.Account("client")
		if !request.TryTake(4 * mib) {
			t.Error("no room for a request")
		}
		use("with what a pool holds", 802, time.Minute, false)
		request.Release()
		use("above the threshold", 802, 15*time.Second, true)
		use("between the thresholds", 750, time.Minute, true)
		use("after deletions", 690, 15*time.Second, false)
		b.Close()
		if s := log.String(); strings.Count(s, "nearly out of memory") != 1 || strings.Count(s, "room again") != 1 {
			t.Errorf("the log has %q", s)
		}
	})
}

// Goal: the runtime has the metrics that the gauge reads. Method: a collection.
func TestProcessHeap(t *testing.T) {
	var heap ProcessHeap
	_, before := heap.Live()
	heap.Collect()
	if bytes, after := heap.Live(); bytes <= 0 || after <= before {
		t.Errorf("%d bytes, and %d collections after %d", bytes, after, before)
	}
}
