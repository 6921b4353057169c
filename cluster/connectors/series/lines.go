package series

import (
	"context"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/topology/connect"
)

// Lines implements Write for a sink that sends points as lines of text. It is not safe for concurrent use.
type Lines struct {
	Points *Reader
	// Append appends the lines for a record's point. An error rejects that record, and what the call appended is dropped.
	Append func(dst []byte, p Point, r *connect.Record) ([]byte, error)
	// Send gets the lines of whole records, and must not retain them.
	Send func(ctx context.Context, lines []byte) error
	// SendBytes is the size at which lines are sent before the batch ends.
	SendBytes int

	lines []byte
}

// Write blocks until all lines are sent. Errors: the first of Send, or else connect.Refused.
func (l *Lines) Write(ctx context.Context, records []connect.Record) error {
	var refused connect.Refused
	l.lines = l.lines[:0]
	for i := range records {
		whole := len(l.lines)
		p, ok, err := l.Points.Point(&records[i])
		if ok {
			l.lines, err = l.Append(l.lines, p, &records[i])
		}
		if err != nil {
			l.lines, refused = l.lines[:whole], append(refused, connect.Refusal{Index: i, Err: err})
		}
		if len(l.lines) > 0 && (len(l.lines) >= l.SendBytes || i == len(records)-1) {
			if err := l.Send(ctx, l.lines); err != nil {
				return err
			}
			l.lines = l.lines[:0]
		}
	}
	return messages.Refusals(refused)
}
