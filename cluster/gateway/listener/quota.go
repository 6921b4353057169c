package listener

import (
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
)

// Use is what a request has cost.
type Use struct {
	Produced, Fetched int           // bytes
	Busy              time.Duration // how long the gateway worked for it, without waits
	Deferred          bool          // the gateway does not throttle now, but checks again before the client's next work
}

// Quotas enforces client quotas. It is safe for concurrent use, and does not block.
type Quotas interface {
	// Any reports whether any quota exists. A gateway need not measure while there is none.
	Any() bool
	// Charge counts a use, and returns the throttle time, for which the gateway takes nothing more from that client: at most
	// MaxThrottleTime, and 0 for a deferred use. An empty use is allowed.
	Charge(who caller.Who, use Use) time.Duration
}

// MaxThrottleTime bounds one throttle time, so that clients do not mistake it for a dead node. The remainder comes with the next.
const MaxThrottleTime = 10 * time.Second

// Throttle waits for the throttle time owed, and after a full MaxThrottleTime for what rest returns. It reports false if stop is closed
// first. It returns at once when the gateway is closing.
func Throttle(stop, closing <-chan struct{}, owed time.Duration, rest func() time.Duration) bool {
	for owed > 0 {
		select {
		case <-time.After(owed):
		case <-closing:
			return true
		case <-stop:
			return false
		}
		if owed < MaxThrottleTime {
			break
		}
		owed = rest()
	}
	return true
}
