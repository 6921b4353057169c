package remote

import (
	"context"
	"strings"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"

	"github.com/millstream-io/millstream/cluster/client"
)

var _ client.ConditionalTransport = (*transport)(nil)

// noRecordsText occurs in the error of a node that does not support conditional appends, and therefore finds no records in the
// request.
const noRecordsText = "holds no records"

// ProduceAt implements client.ConditionalTransport.
func (t *transport) ProduceAt(ctx context.Context, at client.Position, records []record.Record) error {
	list := convert(records, func(r record.Record) *apiv1.Record {
		headers := convert(r.Headers, func(h record.Header) *apiv1.Header { return &apiv1.Header{Key: h.Key, Value: h.Value} })
		return &apiv1.Record{Key: r.Key, Value: r.Value, TimestampMs: &r.TimestampMs, Headers: headers}
	})
	a, err := t.records.Publish(t.with(ctx), &apiv1.PublishRequest{
		Topic: at.Topic, Partition: (*int32)(&at.Partition),
		Conditional: &apiv1.ConditionalRecords{ExpectedEnd: int64(at.Offset), Records: list},
	})
	switch err = t.refusal(ctx, err); {
	case fault.CodeOf(err) == fault.InvalidRecord && strings.Contains(err.Error(), noRecordsText):
		return fault.New(fault.UnsupportedVersion, "node %s does not support conditional appends, and has written nothing", t.addr).
			WithHint("upgrade the node")
	case err != nil:
		return err
	case len(a.Appended) != 1:
		return fault.New(fault.Unknown, "%d responses to records of one partition", len(a.Appended))
	}
	return wire.Refusal(a.Appended[0].Error)
}
