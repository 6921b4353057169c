package pool

import (
	"runtime"
	"sync"
	"time"
)

const (
	// perRunner is how many mailboxes may queue per runner before another runner starts. Draining a mailbox takes microseconds,
	// less than waking a thread.
	perRunner = 8
	// longTurn is how long the queue may stall before its runners are assumed to be stuck in mailboxes that block or never drain.
	longTurn = 5 * time.Millisecond
)

// Runners is a dispatcher for thousands of mailboxes: a few goroutines drain them in the order in which they became busy, so they
// cannot starve other goroutines in Go's scheduler. Safe for concurrent use.
type Runners struct {
	pool *Pool
	most int

	mu         sync.Mutex
	queue      []func() // the waiting ones are queue[head:]
	head       int
	active     int    // runners of this generation
	generation uint64 // runners of an older generation exit after their current mailbox
	turns      uint64
	timer      *time.Timer
	armed      bool
	armedAt    uint64 // the value of turns when the timer was armed
}

// NewRunners returns a dispatcher whose goroutines belong to a pool. The pool's Close waits for them.
func NewRunners(p *Pool) *Runners { return &Runners{pool: p, most: runtime.GOMAXPROCS(0)} }

// Throughput returns the number of messages that a mailbox handles before it lets other goroutines run.
func (r *Runners) Throughput() int { return burst }

// Schedule queues fn, which drains one mailbox.
func (r *Runners) Schedule(fn func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queue = append(r.queue, fn)
	waiting := len(r.queue) - r.head
	if r.active > 0 {
		r.arm()
	}
	if r.active < r.most && waiting > r.active*perRunner {
		r.start()
	}
}

func (r *Runners) start() {
	r.active++
	generation := r.generation
	r.pool.Schedule(func() {
		for fn := r.next(generation); fn != nil; fn = r.next(generation) {
			r.pool.guard(fn)
		}
	})
}

// next takes the oldest mailbox, or ends the runner.
func (r *Runners) next(generation uint64) func() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if generation != r.generation {
		return nil
	}
	if r.head == len(r.queue) {
		r.active--
		return nil
	}
	fn := r.queue[r.head]
	r.queue[r.head] = nil
	r.turns++
	r.head++
	if r.head == len(r.queue) || r.head >= 64 && r.head*2 >= len(r.queue) {
		n := copy(r.queue, r.queue[r.head:])
		clear(r.queue[r.head:])
		r.queue, r.head = r.queue[:n], 0
	}
	return fn
}

func (r *Runners) arm() {
	if r.armed {
		return
	}
	r.armed, r.armedAt = true, r.turns
	if r.timer == nil {
		r.timer = time.AfterFunc(longTurn, r.check)
	} else {
		r.timer.Reset(longTurn)
	}
}

// check abandons the current runners and starts a new one if none has taken a mailbox for longTurn.
func (r *Runners) check() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.armed = false
	if r.head == len(r.queue) {
		return
	}
	if r.turns == r.armedAt {
		r.generation++
		r.active = 0
		r.start()
	}
	r.arm()
}
