package backoff

import (
	"runtime"
	"time"
)

// After a yield has taken slowYield, a Yielder does not yield for yieldPause.
const (
	slowYield  = 100 * time.Millisecond
	yieldPause = 30 * time.Second
)

// Yielder lets other goroutines run, so that they can add to a batch, as long as that is cheap. A goroutine that yields goes to the
// end of the scheduler's global queue. That usually takes microseconds, but a second when thousands of clients are runnable: a
// heartbeat or a sync must not wait for them all.
//
// The zero value is ready. It belongs to one goroutine.
type Yielder struct {
	pausedUntil time.Time
}

// Yield is runtime.Gosched, unless a recent call was slow.
func (y *Yielder) Yield() { y.yieldWith(runtime.Gosched) }

func (y *Yielder) yieldWith(yield func()) {
	began := time.Now()
	if began.Before(y.pausedUntil) {
		return
	}
	yield()
	if took := time.Since(began); took >= slowYield {
		y.pausedUntil = began.Add(took + yieldPause)
	}
}
