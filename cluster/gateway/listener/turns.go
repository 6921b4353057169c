package listener

// Go's scheduler has no priorities. While thousands of connections are runnable, one round through them takes a second or more, and a
// heartbeat, a replica or a task waits that long at each step. The node would lose its leaderships and leases to a flood of clients.
//
// So on a congested node, a connection that has read something and a query that has computed for a while must wait for a turn:
//
//	window: those who wait are woken a few at a time, in the order of a turnQueue
//	yield:  one of them goes to the end of the scheduler's queue; until it runs again, all others wait here
//	window: …
//
// The scheduler's queue then holds the node's own work and a few clients, and the yield gives all of it one round. No CPU is left
// idle: with nothing else to run, a yield returns at once.
//
// The node is congested after a yield has been slow, and for as long as windows end with many waiting. Otherwise a read only looks at
// the clock, and a few reads a second yield to measure the round.

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	probeInterval = 250 * time.Millisecond // between the yields of a node that is not congested
	slowRound     = 100 * time.Millisecond
	manyWaiting   = 32               // as many keep the node congested, although their turns keep its rounds short
	congestedFor  = 10 * time.Second // after the last sign of congestion

	// A window lasts as long as the round before it, within these bounds.
	minWindow = 20 * time.Millisecond
	maxWindow = 100 * time.Millisecond
	// wokenPerCPU keeps the CPUs busy while a woken goroutine waits behind the node's own work.
	wokenPerCPU = 4
	// timeSlice is how long a computation runs in one turn.
	timeSlice = 5 * time.Millisecond
)

// Turns shares the CPU between a node's own work and the clients of all its listeners. The zero value is ready. It is safe for
// concurrent use.
type Turns struct {
	congestedUntil atomic.Pointer[time.Time] // nil, or perhaps in the past
	lastProbe      atomic.Pointer[probe]
	yield          func() // nil: runtime.Gosched

	mu        sync.Mutex
	windowEnd time.Time
	yielding  bool
	woken     int // goroutines that have their turn, and have not run yet
	// Invariant: nobody waits unless a goroutine is yielding or woken. That goroutine wakes the next ones.
	waiting turnQueue
}

// probe is a yield of a node that is not congested.
type probe struct {
	began time.Time
	ended atomic.Bool
}

// Pacer returns a function that one long computation of client calls often, such as for each row. On a congested node it blocks
// after each time slice, until done is closed; otherwise it costs one load. t may be nil.
func (t *Turns) Pacer(client string, done <-chan struct{}) func() {
	if t == nil {
		return func() {}
	}
	var sliceEnd time.Time
	return func() {
		if t.congestedUntil.Load() != nil && !time.Now().Before(sliceEnd) && t.isCongested() {
			t.await(flow{client, computing}, done)
			sliceEnd = time.Now().Add(timeSlice)
		}
	}
}

// isCongested reports whether clients must take turns. It yields now and then.
func (t *Turns) isCongested() bool {
	now := time.Now()
	if until := t.congestedUntil.Load(); until != nil {
		if now.Before(*until) {
			return true
		}
		t.congestedUntil.CompareAndSwap(until, nil)
	}
	last := t.lastProbe.Load()
	switch {
	case last != nil && !last.ended.Load(): // a flood must not go on growing until the probe is back
		return now.Sub(last.began) >= slowRound
	case last != nil && now.Sub(last.began) < probeInterval:
		return false
	}
	if next := (&probe{began: now}); t.lastProbe.CompareAndSwap(last, next) {
		t.measureRound()
		next.ended.Store(true)
	}
	return false
}

// measureRound yields, and returns how long that took.
func (t *Turns) measureRound() time.Duration {
	began := time.Now()
	if t.yield != nil {
		t.yield()
	} else {
		runtime.Gosched()
	}
	round := time.Since(began)
	if round >= slowRound {
		t.noteCongestion()
	}
	return round
}

func (t *Turns) noteCongestion() {
	until := time.Now().Add(congestedFor)
	t.congestedUntil.Store(&until)
}

// await blocks until it is the flow's turn, and reports false if done is closed before that. A turn need not be given back.
func (t *Turns) await(f flow, done <-chan struct{}) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.yielding || t.woken > 0 {
		turn := t.waiting.push(f)
		t.mu.Unlock()
		select {
		case <-turn:
		case <-done:
		}
		t.mu.Lock()
		if !isClosed(turn) { // one that got its turn in the same moment must still wake the next
			t.waiting.remove(f, turn)
			return false
		}
		t.woken--
	}
	if windowIsOver := !time.Now().Before(t.windowEnd); windowIsOver && !t.yielding {
		// Only those count who are left after a window. Those who come during a yield wait because of it.
		if t.waiting.length >= manyWaiting {
			t.noteCongestion()
		}
		t.yielding = true
		t.mu.Unlock()
		round := t.measureRound()
		t.mu.Lock()
		t.yielding = false
		t.windowEnd = time.Now().Add(min(max(round, minWindow), maxWindow))
	}
	for !t.yielding && t.waiting.length > 0 && t.woken < wokenPerCPU*runtime.GOMAXPROCS(0) {
		t.woken++
		close(t.waiting.pop())
	}
	return true
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
