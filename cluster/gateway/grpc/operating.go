package grpc

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// operations serves apiv1.Operations.
type operations struct {
	apiv1.UnsafeOperationsServer
	d *door
}

// ChangeMember implements apiv1.OperationsServer.
func (s *operations) ChangeMember(ctx context.Context, r *apiv1.ChangeMemberRequest) (*apiv1.ChangeMemberResponse, error) {
	state, err := broker.StateNamed(r.State)
	if err != nil {
		return nil, err
	}
	c := broker.MemberChange{
		Member: record.MemberID(r.MemberId), State: state, Successor: record.MemberID(r.Successor), Replace: r.Replace, DryRun: r.DryRun,
	}
	a, err := answerOf(ctx, func(done func(broker.MemberChanged)) { s.d.port.ChangeMember(whoOf(ctx), c, s.d.by(ctx), done) })
	if err := cmp.Or(err, a.Err); err != nil {
		return nil, err
	}
	return &apiv1.ChangeMemberResponse{Moves: moves(a.Moves), Total: int32(a.Total), Bytes: a.Bytes, Blocked: moves(a.Blocked)}, nil
}

func moves(all []broker.Move) (out []*apiv1.ReplicaMove) {
	for _, m := range all {
		out = append(out, &apiv1.ReplicaMove{
			Topic: m.Topic, Partition: int32(m.Partition), From: numbers(m.From), To: numbers(m.To), Reason: m.Reason, Waits: m.Waits,
			Bytes: m.Bytes, Done: m.Done, Total: m.Total, Stalled: m.Stalled,
		})
	}
	return out
}

// DescribeBalancer implements apiv1.OperationsServer.
func (s *operations) DescribeBalancer(ctx context.Context, _ *apiv1.DescribeBalancerRequest) (*apiv1.DescribeBalancerResponse, error) {
	a, err := answerOf(ctx, func(done func(broker.BalancerStatus)) { s.d.port.DescribeBalancer(whoOf(ctx), s.d.by(ctx), done) })
	if err := cmp.Or(err, a.Err); err != nil {
		return nil, err
	}
	return &apiv1.DescribeBalancerResponse{
		Mode: a.Mode.String(), MoveRate: a.MoveRate, ReplaceAfterMs: a.ReplaceAfter.Milliseconds(), Waiting: a.Waiting,
		Moving: moves(a.Moving), MovingTotal: int32(a.MovingTotal), Planned: moves(a.Planned), PlannedTotal: int32(a.PlannedTotal),
		Blocked: moves(a.Blocked), BlockedTotal: int32(a.BlockedTotal), Transfers: int32(a.Transfers), Pinned: a.Pinned.Names,
	}, nil
}

// AlterBalancer implements apiv1.OperationsServer.
func (s *operations) AlterBalancer(ctx context.Context, r *apiv1.AlterBalancerRequest) (*apiv1.AlterBalancerResponse, error) {
	mode, err := broker.ModeNamed(r.Mode)
	if err == nil && len(r.Unpin) > 0 {
		err = s.d.some("topics", len(r.Unpin))
	}
	if err != nil {
		return nil, err
	}
	const mostMs = math.MaxInt64 / int64(time.Millisecond)
	after := time.Duration(min(max(r.ReplaceAfterMs, -1), mostMs)) * time.Millisecond
	c := broker.BalancerChange{Mode: mode, MoveRate: r.MoveRate, ReplaceAfter: after, Unpin: r.Unpin}
	type answer struct{ err error }
	a, err := answerOf(ctx, func(done func(answer)) {
		s.d.port.AlterBalancer(whoOf(ctx), c, s.d.by(ctx), func(err error) { done(answer{err}) })
	})
	if err := cmp.Or(err, a.err); err != nil {
		return nil, err
	}
	return &apiv1.AlterBalancerResponse{}, nil
}

// RecoverPartition implements apiv1.OperationsServer.
func (s *operations) RecoverPartition(ctx context.Context, r *apiv1.RecoverPartitionRequest) (*apiv1.RecoverPartitionResponse, error) {
	p := broker.PartitionName{Topic: r.Topic, Partition: record.Partition(r.Partition)}
	a, err := answerOf(ctx, func(done func(broker.Recovered)) {
		s.d.port.RecoverPartition(whoOf(ctx), p, r.Execute, s.d.by(ctx), done)
	})
	if err := cmp.Or(err, a.Err); err != nil {
		return nil, err
	}
	return &apiv1.RecoverPartitionResponse{
		MemberId: uint64(a.Member), EndOffset: int64(a.End), Empty: a.Empty, Damaged: a.Damaged, Dropped: numbers(a.Dropped),
		Unread: numbers(a.Unread), GivenUp: a.GivenUp,
	}, nil
}
