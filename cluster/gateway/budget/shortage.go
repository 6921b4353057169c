package budget

import "time"

const (
	// Grace is how long a request that waits, or a transfer that hardly moves, may keep memory that others need.
	Grace = 2 * time.Second
	// failureCounts is how long a failed take counts as a waiter: until a Watch has judged those that held the memory then.
	failureCounts = Grace + 2*checkInterval
	// usefulReserve is the size in bytes below which a Reserve that gets less than it asks for counts as failed.
	usefulReserve = 64 << 10
)

// Needed reports whether others need what the account holds: that is more than Allowance, and somebody waits for the pool, a take has
// just failed, or the pool exceeds its limit. Unlike Pool.Contended, it justifies ending a request.
func (a *Account) Needed() bool {
	return a.Held() > Allowance && (a.pool.isShort() || a.gate != nil && a.gate.pool.isShort())
}

func (p *Pool) isShort() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	waiting := p.regular.waiting + p.large.waiting + p.waitingOutside
	return waiting > 0 || time.Since(p.failedAt) < failureCounts || p.regular.used+p.large.used > p.limit
}

// NoteWait tells the pool of a caller that waits for its bytes in another queue, until over is called. See Account.Needed.
func (p *Pool) NoteWait() (over func()) {
	add := func(n int) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.waitingOutside += n
	}
	add(1)
	return func() { add(-1) }
}
