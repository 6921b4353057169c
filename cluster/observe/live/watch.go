package live

import "context"

// Watch is a series of samples. It is not safe for concurrent use.
type Watch interface {
	// Sample takes the next sample, within a fraction of a second whatever other nodes do.
	Sample(ctx context.Context) *State
	// Close waits for outstanding requests. The context of the samples has ended by then.
	Close()
}
