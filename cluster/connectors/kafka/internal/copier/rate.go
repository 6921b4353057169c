package copier

import (
	"math"
	"time"
)

// burstTime is how long an allowance may be saved up. It is longer than a tick, so that the wait for one loses nothing.
const burstTime = 250 * time.Millisecond

// byteRate is a token bucket that is charged afterwards, and may go into debt. So a batch of any size passes, and delays the next fetch.
// The zero value has no limit.
type byteRate struct {
	perSecond float64
	balance   float64
	at        time.Time
}

func (r *byteRate) allows(now time.Time) bool {
	if r.perSecond == 0 {
		return true
	}
	if !r.at.IsZero() {
		r.balance = min(r.balance+r.perSecond*now.Sub(r.at).Seconds(), r.perSecond*burstTime.Seconds())
	}
	r.at = now
	return r.balance >= 0
}

func (r *byteRate) charge(now time.Time, bytes int) {
	if r.perSecond > 0 {
		r.allows(now)
		r.balance -= float64(bytes)
	}
}

// burst returns the most that all fetches in flight should ask for.
func (r *byteRate) burst() int {
	if r.perSecond == 0 {
		return math.MaxInt32
	}
	return int(min(r.perSecond*burstTime.Seconds(), math.MaxInt32))
}
