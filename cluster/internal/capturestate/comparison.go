package capturestate

import (
	"context"
	"sync/atomic"
)

// The results of a comparison of a table with its topic.
const (
	Equal        = "equal"
	Differs      = "differs"
	Incomparable = "cannot be compared"
)

// Comparison is the last comparison of a table with its topic. It is stored in the source offsets.
type Comparison struct {
	Result  string `json:"result,omitempty"` // "": there was none
	Detail  string `json:"detail,omitempty"`
	EndedMs int64  `json:"ended_ms,omitempty"`
	Request uint64 `json:"request,omitempty"` // the last request that a result answers
}

// ComparisonRequests holds the number of the latest request for a comparison, by SCHEMA.TABLE. Numbers rise. It is immutable.
type ComparisonRequests map[string]uint64

// Urgency says which comparison makes way for which.
type Urgency int

// The urgencies, ascending.
const (
	Periodic    Urgency = iota
	UrgentLarge         // somebody waits for it, but it takes long anyway
	Urgent
)

// Turn lets one comparison at a time run on a node, which bounds their memory. It is safe for concurrent use.
type Turn struct {
	taken   chan struct{}
	waiting [Urgent + 1]atomic.Int64
}

// NewTurn returns a turn that nobody has.
func NewTurn() *Turn { return &Turn{taken: make(chan struct{}, 1)} }

// Take blocks until the caller has the turn, or ctx ends.
func (t *Turn) Take(ctx context.Context, u Urgency) error {
	t.waiting[u].Add(1)
	defer t.waiting[u].Add(-1)
	select {
	case t.taken <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Release follows a successful Take.
func (t *Turn) Release() { <-t.taken }

// Outranks reports whether a more urgent comparison waits.
func (t *Turn) Outranks(u Urgency) bool {
	for u++; u <= Urgent; u++ {
		if t.waiting[u].Load() > 0 {
			return true
		}
	}
	return false
}
