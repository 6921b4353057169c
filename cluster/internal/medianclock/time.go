package medianclock

import "time"

// At returns the time of the median clock when the node's own reads now, for what is stored or shown. It is not for deadlines: it drops
// the monotonic reading, which Add would shift too. ahead gives the node's lead, and is nil outside a cluster.
func At(now time.Time, ahead func(now time.Time) time.Duration) time.Time {
	if ahead == nil {
		return now
	}
	return now.Round(0).Add(-ahead(now))
}
