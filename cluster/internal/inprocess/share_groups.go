package inprocess

import (
	"context"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
)

var _ client.ShareTransport = local{}

// ShareOffsets implements client.ShareTransport.
func (l local) ShareOffsets(ctx context.Context, group string) (all []client.ShareOffset, err error) {
	offsets, err := broker.AwaitResult(ctx, func(done func([]broker.ShareOffset, error)) {
		l.port().DescribeShareOffsets(l.who(), group, nil, broker.Halfway(l.node.Now(), l.by(ctx)), done)
	})
	for _, o := range offsets {
		all = append(all, client.ShareOffset{
			TopicPartition: client.TopicPartition{Topic: o.Topic, Partition: o.Partition},
			Start:          o.Start, End: o.End, Lag: o.Lag, InFlight: o.InFlight,
			GivenUp: o.GivenUp, Dropped: o.Dropped, Removed: o.Removed, Err: o.Err,
		})
	}
	return all, err
}

// SetShareOffsets implements client.ShareTransport.
func (l local) SetShareOffsets(ctx context.Context, group string, starts []client.GroupOffset) ([]error, error) {
	offsets := make([]broker.ShareOffset, len(starts))
	for i, o := range starts {
		offsets[i] = broker.ShareOffset{Topic: o.Topic, Partition: o.Partition, Start: o.Offset}
	}
	return broker.AwaitResult(ctx, func(done func([]error, error)) {
		l.port().AlterShareOffsets(l.who(), group, offsets, l.by(ctx), done)
	})
}

// DeleteShareOffsets implements client.ShareTransport.
func (l local) DeleteShareOffsets(ctx context.Context, group string, topics []string) ([]error, error) {
	return broker.AwaitResult(ctx, func(done func([]error, error)) {
		l.port().DeleteShareOffsets(l.who(), group, topics, l.by(ctx), done)
	})
}
