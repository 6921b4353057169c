package dataflow

import (
	"errors"

	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
)

// A task holds a worker until its record is done, and a chain of joins or set-returning functions multiplies rows without writing any.
const (
	maxFanOut      = 20_000_000 // rows of one such operator for one input record of the task
	fanOutInterval = 64         // rows between two checks
)

// IsFanOut reports whether a task has failed because one change causes too many rows. A retry takes as long, and fails again.
func IsFanOut(err error) bool { return errors.Is(err, errFanOut) || errors.Is(err, operator.ErrHeld) }

var errFanOut = errors.New("a join or a set-returning function makes more than 20 million rows of one change; " +
	"join on more columns, or filter first")

// fanOut counts the rows that an operator emits.
type fanOut struct {
	rows  int
	cause fanOutCause
}

// fanOutCause identifies one attempt at a record, or the work of one step that has no record.
type fanOutCause struct {
	topic          string
	offset, stepNs int64
}

// checkFanOut stops a task that is interrupted or exceeds maxFanOut. Skipping the record would leave its change applied in part.
func (p *processor) checkFanOut() error {
	p.task.Interrupted.Poll()
	if cause := (fanOutCause{p.out.Topic, int64(p.out.Offset), p.ctx.Now().UnixNano()}); cause != p.fanOut.cause {
		p.fanOut = fanOut{cause: cause}
	}
	if p.fanOut.rows > maxFanOut && multiplies(p.op) {
		return stopped{errFanOut}
	}
	return nil
}

func multiplies(op operator.Operator) bool {
	switch op.(type) {
	case operator.FlatMap, *operator.Memo, *operator.JoinSide:
		return true
	}
	return false
}
