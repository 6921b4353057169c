package grpc

import (
	"cmp"
	"context"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/record"
)

// shareGroups serves apiv1.ShareGroups.
type shareGroups struct {
	apiv1.UnsafeShareGroupsServer
	d *door
}

// DescribeShareOffsets implements apiv1.ShareGroupsServer.
func (s *shareGroups) DescribeShareOffsets(ctx context.Context, r *apiv1.DescribeShareOffsetsRequest) (
	*apiv1.DescribeShareOffsetsResponse, error,
) {
	offsets, err := s.d.shareOffsets(ctx, r.Group, nil)
	if err != nil {
		return nil, err
	}
	out := &apiv1.DescribeShareOffsetsResponse{}
	for _, o := range offsets {
		out.Offsets = append(out.Offsets, &apiv1.ShareOffset{
			Topic: o.Topic, Partition: int32(o.Partition), StartOffset: int64(o.Start), EndOffset: int64(o.End), Lag: o.Lag,
			InFlight: o.InFlight, GivenUp: o.GivenUp, Dropped: o.Dropped, Removed: o.Removed, Error: wire.ErrorOf(o.Err),
		})
	}
	return out, nil
}

// AlterShareOffsets implements apiv1.ShareGroupsServer.
func (s *shareGroups) AlterShareOffsets(ctx context.Context, r *apiv1.AlterShareOffsetsRequest) (*apiv1.AlterShareOffsetsResponse, error) {
	if err := s.d.some("offsets", len(r.Offsets)); err != nil {
		return nil, err
	}
	starts := make([]broker.CommitOffset, len(r.Offsets))
	for i, o := range r.Offsets {
		starts[i] = broker.CommitOffset{Topic: o.Topic, Partition: record.Partition(o.Partition), Offset: record.Offset(o.StartOffset)}
	}
	errs, err := s.d.setStartOffsets(ctx, r.Group, starts)
	if err != nil {
		return nil, err
	}
	return &apiv1.AlterShareOffsetsResponse{Offsets: offsetResults(errs, func(i int) (string, int32) {
		return r.Offsets[i].Topic, r.Offsets[i].Partition
	})}, nil
}

// DeleteShareOffsets implements apiv1.ShareGroupsServer.
func (s *shareGroups) DeleteShareOffsets(ctx context.Context, r *apiv1.DeleteShareOffsetsRequest) (
	*apiv1.DeleteShareOffsetsResponse, error,
) {
	if err := s.d.some("topics", len(r.Topics)); err != nil {
		return nil, err
	}
	errs, err := awaitResult(ctx, func(done func([]error, error)) {
		s.d.port.DeleteShareOffsets(whoOf(ctx), r.Group, r.Topics, s.d.by(ctx), done)
	})
	if err != nil {
		return nil, err
	}
	out := &apiv1.DeleteShareOffsetsResponse{}
	for i, topic := range r.Topics {
		out.Topics = append(out.Topics, &apiv1.TopicResult{Name: topic, Error: wire.ErrorOf(errs[i])})
	}
	return out, nil
}

func (d *door) shareOffsets(ctx context.Context, name string, partitions []group.TopicPartition) ([]broker.ShareOffset, error) {
	return awaitResult(ctx, func(done func([]broker.ShareOffset, error)) {
		d.port.DescribeShareOffsets(whoOf(ctx), name, partitions, broker.Halfway(d.o.Now(), d.by(ctx)), done)
	})
}

// startOffsets returns the start offsets of a share group in the form of committed offsets; all of them if none is named.
func (d *door) startOffsets(ctx context.Context, name string, wanted []broker.CommitOffset) (starts []broker.CommitOffset, err error) {
	var partitions []group.TopicPartition
	for _, p := range wanted {
		partitions = append(partitions, group.TopicPartition{Topic: p.Topic, Partition: p.Partition})
	}
	offsets, err := d.shareOffsets(ctx, name, partitions)
	for _, o := range offsets {
		starts, err = append(starts, broker.CommitOffset{Topic: o.Topic, Partition: o.Partition, Offset: o.Start}), cmp.Or(err, o.Err)
	}
	return starts, err
}

func (d *door) setStartOffsets(ctx context.Context, name string, starts []broker.CommitOffset) ([]error, error) {
	offsets := make([]broker.ShareOffset, len(starts))
	for i, o := range starts {
		offsets[i] = broker.ShareOffset{Topic: o.Topic, Partition: o.Partition, Start: o.Offset}
	}
	return awaitResult(ctx, func(done func([]error, error)) { d.port.AlterShareOffsets(whoOf(ctx), name, offsets, d.by(ctx), done) })
}

// awaitResult is answerOf for a request that can fail as a whole.
func awaitResult[A any](ctx context.Context, ask func(done func(A, error))) (A, error) {
	r, err := answerOf(ctx, func(done func(answered[A])) { ask(func(a A, err error) { done(answered[A]{a, err}) }) })
	return r.a, cmp.Or(err, r.err)
}
