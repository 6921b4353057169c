package remote

import (
	"context"

	"github.com/millstream-io/millstream/cluster/client"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/record"
)

var _ client.ShareTransport = (*transport)(nil)

// ShareOffsets implements client.ShareTransport.
func (t *transport) ShareOffsets(ctx context.Context, group string) ([]client.ShareOffset, error) {
	a, err := t.shares.DescribeShareOffsets(t.with(ctx), &apiv1.DescribeShareOffsetsRequest{Group: group})
	if err != nil {
		return nil, t.refusal(ctx, err)
	}
	return convert(a.Offsets, func(o *apiv1.ShareOffset) client.ShareOffset {
		return client.ShareOffset{
			TopicPartition: client.TopicPartition{Topic: o.Topic, Partition: record.Partition(o.Partition)},
			Start:          record.Offset(o.StartOffset), End: record.Offset(o.EndOffset), Lag: o.Lag, InFlight: o.InFlight,
			GivenUp: o.GivenUp, Dropped: o.Dropped, Removed: o.Removed, Err: wire.Refusal(o.Error),
		}
	}), nil
}

// SetShareOffsets implements client.ShareTransport.
func (t *transport) SetShareOffsets(ctx context.Context, group string, starts []client.GroupOffset) ([]error, error) {
	offsets := convert(starts, func(o client.GroupOffset) *apiv1.ShareOffset {
		return &apiv1.ShareOffset{Topic: o.Topic, Partition: int32(o.Partition), StartOffset: int64(o.Offset)}
	})
	a, err := t.shares.AlterShareOffsets(t.with(ctx), &apiv1.AlterShareOffsetsRequest{Group: group, Offsets: offsets})
	if err != nil {
		return nil, t.refusal(ctx, err)
	}
	return convert(a.Offsets, func(r *apiv1.OffsetResult) error { return wire.Refusal(r.Error) }), nil
}

// DeleteShareOffsets implements client.ShareTransport.
func (t *transport) DeleteShareOffsets(ctx context.Context, group string, topics []string) ([]error, error) {
	a, err := t.shares.DeleteShareOffsets(t.with(ctx), &apiv1.DeleteShareOffsetsRequest{Group: group, Topics: topics})
	if err != nil {
		return nil, t.refusal(ctx, err)
	}
	return convert(a.Topics, func(r *apiv1.TopicResult) error { return wire.Refusal(r.Error) }), nil
}
