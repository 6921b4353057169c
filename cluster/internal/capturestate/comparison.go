package capturestate

import "context"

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

// Lane separates the passes of comparisons by their length, so that a small table never waits for a large one.
type Lane int

// The lanes, and their number.
const (
	ShortLane Lane = iota
	LongLane
	Lanes
)

// Turn lets one pass at a time run in each lane of a node, which bounds their memory. It is safe for concurrent use.
type Turn struct{ taken [Lanes]chan struct{} }

// NewTurn returns a turn that nobody has.
func NewTurn() *Turn {
	return &Turn{[Lanes]chan struct{}{make(chan struct{}, 1), make(chan struct{}, 1)}}
}

// Take blocks until the caller has the turn, or ctx ends. Callers get it in the order of their calls.
func (t *Turn) Take(ctx context.Context, l Lane) error {
	select {
	case t.taken[l] <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Release follows a successful Take.
func (t *Turn) Release(l Lane) { <-t.taken[l] }
