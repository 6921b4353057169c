package client

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// ConditionalTransport is a Transport that supports conditional appends. It is a separate interface so that existing Transport
// implementations still compile.
type ConditionalTransport interface {
	// ProduceAt appends records as one batch if the first gets that offset, and returns when they are committed. It makes one
	// attempt, and does not modify the records.
	ProduceAt(ctx context.Context, at Position, records []record.Record) error
}

// ProduceAt writes records atomically, but only if the first of them gets the offset at.Offset, that is, if nothing has been
// appended since the caller saw the partition end there (optimistic concurrency). The records' own Topic and Partition are
// ignored. It blocks until they are committed, and bypasses the batches that ProduceAsync has buffered.
//
// It makes one attempt. After fault.ConditionFailed nothing was written: read the new records and decide again. After a retryable
// error the records may have been written, but repeating the call never writes them twice. Other errors: those of Produce, and
// fault.UnsupportedVersion from a node of an earlier build, which has written nothing.
func (c *Client) ProduceAt(ctx context.Context, at Position, records ...Record) error {
	t, ok := c.t.(ConditionalTransport)
	switch {
	case !ok:
		return fault.New(fault.UnsupportedVersion, "the transport of this client does not support conditional appends").
			WithHint("implement ConditionalTransport")
	case c.shut.Load():
		return errClosed
	case len(records) == 0 || at.Offset < 0:
		return fault.New(fault.InvalidRequest, "%d records cannot be written at offset %d", len(records), at.Offset).
			WithHint("give at least one record, and the end of the partition")
	}
	now := time.Now()
	if _, err := c.catalog.get(ctx, at.Topic, now); err != nil {
		return err
	}
	out := make([]record.Record, len(records))
	for i, r := range records {
		out[i] = record.Record{TimestampMs: r.TimestampMs, Key: r.Key, Value: r.Value, Headers: r.Headers}
		if r.TimestampMs == 0 && !r.timed {
			out[i].TimestampMs = now.UnixMilli()
		}
	}
	return t.ProduceAt(ctx, at, out)
}
