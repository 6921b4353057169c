package listener

import (
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
)

// Use is what a request has cost.
type Use struct {
	Produced, Fetched int           // bytes
	Busy              time.Duration // that the door worked for it, without waiting
	Deferred          bool          // the door does not pause now: it asks again before the client's next work
}

// Quotas holds clients to their shares. It is safe for concurrent use, and does not block.
type Quotas interface {
	// Any reports whether there is a quota at all. A door need not measure while there is none.
	Any() bool
	// Charge counts a use, and returns for how long the door is to take nothing more from that client: at most MaxPause, and 0 for a
	// deferred use. An empty use is fine.
	Charge(who caller.Who, use Use) time.Duration
}

// MaxPause bounds one pause of Quotas, so that clients do not take it for a dead member. What is still owed comes with the next.
const MaxPause = 10 * time.Second

// Pay pauses for what is owed, and behind a pause of MaxPause for what rest says. It reports false where stop was closed first. A door
// that is closing holds nobody back.
func Pay(stop, closing <-chan struct{}, owed time.Duration, rest func() time.Duration) bool {
	for owed > 0 {
		select {
		case <-time.After(owed):
		case <-closing:
			return true
		case <-stop:
			return false
		}
		if owed < MaxPause {
			break
		}
		owed = rest()
	}
	return true
}
