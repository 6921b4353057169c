package pool

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// Goal: mailboxes take turns in their order, on few goroutines. Method: one runner, which is held while a thousand become busy.
func TestRunnersKeepOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(Options{})
		r, held := NewRunners(p), make(chan struct{})
		r.most = 1
		r.Schedule(func() { <-held })
		var order []int
		for i := range 1000 {
			r.Schedule(func() { order = append(order, i) })
		}
		if synctest.Wait(); len(order) > 0 {
			t.Errorf("%d ran beside the one runner", len(order))
		}
		close(held)
		if p.Close(); len(order) != 1000 || !slices.IsSorted(order) {
			t.Errorf("ran: %v", order)
		}
	})
}

// Goal: mailboxes that block or panic hold up no others, however many they are. Method: more of them than there are runners.
func TestRunnersOutlastBlockedMailboxes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var panics atomic.Int32
		p := New(Options{OnPanic: func(any, []byte) { panics.Add(1) }})
		r, held := NewRunners(p), make(chan struct{})
		var others sync.WaitGroup
		for range 3 * r.most {
			others.Add(1)
			r.Schedule(func() { <-held })
			r.Schedule(func() { panic("turn") })
			r.Schedule(others.Done)
		}
		others.Wait()
		close(held)
		if p.Close(); int(panics.Load()) != 3*r.most || r.active != 0 {
			t.Errorf("%d panics, %d runners", panics.Load(), r.active)
		}
	})
}
