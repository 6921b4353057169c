package budget

import "sync"

// Bytes is a budget of bytes in flight. Callers of Take wait, first come first served, until their bytes fit. A single caller may
// exceed the limit when nothing else is in use. It is safe for concurrent use. A nil Bytes has no limit.
type Bytes struct {
	mu      sync.Mutex
	limit   int64
	used    int64
	waiting []*waiter
}

type waiter struct {
	n     int64
	ready chan struct{}
}

// New makes a budget of limit bytes.
func New(limit int64) *Bytes { return &Bytes{limit: limit} }

// Limit is the size of the budget in bytes.
func (b *Bytes) Limit() int64 { return b.limit }

// Used is the number of bytes in use. It may exceed Limit, because responses are charged when they already exist.
func (b *Bytes) Used() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used
}

// Waiting is how many callers are blocked in Take.
func (b *Bytes) Waiting() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.waiting)
}

// Take blocks until n bytes fit or stop is closed; ok reports which, and waited whether it blocked.
func (b *Bytes) Take(stop <-chan struct{}, n int64) (waited, ok bool) {
	if b == nil {
		return false, true
	}
	b.mu.Lock()
	if len(b.waiting) == 0 && b.fits(n) {
		b.used += n
		b.mu.Unlock()
		return false, true
	}
	w := &waiter{n: n, ready: make(chan struct{})}
	b.waiting = append(b.waiting, w)
	b.mu.Unlock()
	select {
	case <-w.ready:
		return true, true
	case <-stop:
		return true, b.withdraw(w)
	}
}

// withdraw takes w off the queue. It reports true when w had been served meanwhile.
func (b *Bytes) withdraw(w *waiter) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, q := range b.waiting {
		if q == w {
			b.waiting = append(b.waiting[:i], b.waiting[i+1:]...)
			b.serve()
			return false
		}
	}
	return true
}

// Force charges n bytes, or gives them back where n is negative, whatever the limit says.
func (b *Bytes) Force(n int64) {
	if b == nil || n == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used += n
	if b.used < 0 {
		must(false, "budget of %d bytes given back twice, used %d", b.limit, b.used)
	}
	b.serve()
}

// Give returns n bytes.
func (b *Bytes) Give(n int64) { b.Force(-n) }

func (b *Bytes) fits(n int64) bool { return b.used <= 0 || b.used+n <= b.limit }

// serve wakes the waiters at the head of the queue whose bytes fit.
func (b *Bytes) serve() {
	for len(b.waiting) > 0 && b.fits(b.waiting[0].n) {
		w := b.waiting[0]
		b.waiting[0] = nil
		b.waiting = b.waiting[1:]
		b.used += w.n
		close(w.ready)
	}
}
