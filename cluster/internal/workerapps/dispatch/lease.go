package dispatch

import "time"

const (
	// A message of up to unleasedBytes needs no lease: a task has at most MaxInFlight of them.
	unleasedBytes = 16 << 10
	// leaseTime ends the lease of a task that is paused, blocked or gone. Such a task counts the result itself, and starts no batch.
	leaseTime = 2 * time.Second
)

// Lease keeps a result charged to the node's memory for requests. So workers that send results faster than the tasks can write them wait
// in their sockets, as producers do. A nil Lease holds nothing.
type Lease struct {
	release func()
	expiry  *time.Timer
}

// newLease takes over the charge of the message that the stream has just returned.
func newLease(stream Stream, bytes int) *Lease {
	if bytes <= unleasedBytes {
		return nil
	}
	release := stream.Keep()
	return &Lease{release, time.AfterFunc(leaseTime, release)}
}

// Release ends the lease, if it has not ended. It does not block.
func (l *Lease) Release() {
	if l != nil && l.expiry.Stop() {
		l.release()
	}
}
