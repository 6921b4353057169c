package task

import (
	"fmt"

	"github.com/millstream-io/millstream/proto/record"
)

// TruncationError is the response to the Fetch of an input that has lost records which the task has read (KIP-320).
type TruncationError struct {
	At  record.Offset // the first offset that has, or will have, a new record
	End record.Offset // of the log
}

// Error implements error.
func (e *TruncationError) Error() string {
	return fmt.Sprintf("the input was truncated at offset %d", e.At)
}

// moveTo gives up a position that the log no longer has. The state stays as it is.
func (c *Core) moveTo(in *inputPartition, to, end record.Offset) {
	from := in.position
	in.position, in.end, in.dirty = to, end, true
	c.commits.hasMoved = true
	in.gate.cleared, in.gate.waiting = 0, nil
	in.within(end)
	c.reportReset(in.source.Topic, from, to)
}

// rewinding reports whether an input waits for the commit of its offset after a truncation. The ports commit the leader epoch of
// the last fetch, and a lost offset with the epoch of a new record would hide the truncation from the next attempt.
func (c *Core) rewinding(input int) bool {
	in, s := c.inputs[input], c.commits.waiting
	in.truncated = in.truncated && (in.committed != in.position || s != nil && s.positions[input] != in.position)
	return in.truncated
}
