package grpc

import (
	"context"

	"github.com/millstream-io/millstream/cluster/broker"
	verdict "github.com/millstream-io/millstream/cluster/health"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// members serves apiv1.Members.
type members struct {
	apiv1.UnsafeMembersServer
	d *door
}

// DescribeState implements apiv1.MembersServer.
func (s *members) DescribeState(ctx context.Context, _ *apiv1.DescribeStateRequest) (*apiv1.DescribeStateResponse, error) {
	o, err := answerOf(ctx, func(done func(broker.Overview)) { s.d.port.Overview(whoOf(ctx), s.d.by(ctx), done) })
	if code := fault.CodeOf(o.Err); code.Denied() || code == fault.AuthenticationFailed { // other errors come from the controller
		err = o.Err
	}
	if err != nil {
		return nil, err
	}
	out := &apiv1.DescribeStateResponse{
		ClusterId: o.ID, MemberId: uint64(o.Self), ControllerId: uint64(o.Controller), Partitions: int32(o.Partitions),
		TroubledTotal: int32(o.InTrouble), ControllerError: wire.ErrorOf(o.Err),
		UpgradeHeldAt: o.Upgrade.HeldAt, UpgradeWaiting: o.Upgrade.Waiting, UpgradeBehind: numbers(o.Upgrade.Behind),
	}
	for i, m := range o.Members {
		is := o.States[i]
		silent := int64(-1)
		if is.Silent >= 0 {
			silent = is.Silent.Milliseconds()
		}
		out.Members = append(out.Members, &apiv1.MemberState{
			MemberId: uint64(m.ID), KafkaAddress: m.Address, GrpcAddress: m.GRPC, LinkAddress: m.Link, Rack: m.Rack, Away: m.Away,
			SilentMs: silent, FreeBytes: is.FreeBytes, ClockAheadMs: is.Ahead.Milliseconds(),
			Leads: int32(is.Leads), Replicas: int32(is.Replicas), State: m.State.String(), Presence: verdict.Presence(o, i),
			Votes: is.Votes, Tasks: int32(is.Tasks), Needed: verdict.Needed(o, m.ID), Format: broker.FormatOf(m),
		})
	}
	checks := verdict.Judge(o)
	if s.d.o.Advisories != nil {
		waits(ctx)
		visible := func() []broker.Topic { return s.d.port.Topics(whoOf(ctx)) }
		checks = append(checks, s.d.o.Advisories(ctx, o.Losses, visible)...)
	}
	for _, c := range checks {
		out.Checks = append(out.Checks, &apiv1.HealthCheck{Name: c.Name, Level: int32(c.Level), Says: c.Says, Remedy: c.Remedy})
	}
	for _, p := range o.Troubled {
		out.Troubled = append(out.Troubled, &apiv1.PartitionState{
			Topic: p.Topic, Partition: int32(p.Partition), Leader: uint64(p.Leader), Replicas: numbers(p.Replicas),
			Behind: numbers(p.Behind), Moving: p.Moving,
		})
	}
	if s.d.o.Degraded != nil {
		waits(ctx)
		for _, e := range s.d.o.Degraded(ctx) {
			out.Degraded = append(out.Degraded, &apiv1.DegradedEntry{
				Kind: e.Kind, Name: e.Name, Degraded: degraded(e.Degraded), Failed: e.Failed, BlockedActors: e.BlockedActors,
			})
		}
	}
	out.Checks = append(out.Checks, s.d.workerChecks(ctx)...)
	return out, nil
}

func numbers(ids []record.MemberID) []uint64 {
	out := make([]uint64, len(ids))
	for i, id := range ids {
		out[i] = uint64(id)
	}
	return out
}

// AlterReplicas implements apiv1.MembersServer.
func (s *members) AlterReplicas(ctx context.Context, r *apiv1.AlterReplicasRequest) (*apiv1.AlterReplicasResponse, error) {
	if err := s.d.some("topics", len(r.Topics)); err != nil {
		return nil, err
	}
	ask := make([]broker.ReplicaCount, len(r.Topics))
	for i, t := range r.Topics {
		ask[i] = broker.ReplicaCount{Topic: t.GetTopic(), Replicas: int(countOf(t.GetReplicas()))}
	}
	a, err := answerOf(ctx, func(done func([]broker.TopicResult)) {
		s.d.port.AlterReplicas(whoOf(ctx), ask, r.ValidateOnly, s.d.by(ctx), done)
	})
	if err != nil {
		return nil, err
	}
	out := &apiv1.AlterReplicasResponse{}
	for _, t := range a {
		out.Topics = append(out.Topics, &apiv1.TopicResult{Name: t.Topic, Error: wire.ErrorOf(t.Err)})
	}
	return out, nil
}

// ReplaceMember implements apiv1.MembersServer.
func (s *members) ReplaceMember(ctx context.Context, r *apiv1.ReplaceMemberRequest) (*apiv1.ReplaceMemberResponse, error) {
	type answer struct{ err error }
	a, err := answerOf(ctx, func(done func(answer)) {
		s.d.port.ReplaceMember(whoOf(ctx), record.MemberID(r.Old), record.MemberID(r.New), s.d.by(ctx), func(err error) { done(answer{err}) })
	})
	if err == nil {
		err = a.err
	}
	if err != nil {
		return nil, err
	}
	return &apiv1.ReplaceMemberResponse{}, nil
}

// TransferLeader implements apiv1.MembersServer.
func (s *members) TransferLeader(ctx context.Context, r *apiv1.TransferLeaderRequest) (*apiv1.TransferLeaderResponse, error) {
	p := broker.PartitionName{Topic: r.Topic, Partition: record.Partition(r.Partition)}
	if err := s.d.port.TransferLeader(whoOf(ctx), p, record.MemberID(r.To)); err != nil {
		return nil, err
	}
	return &apiv1.TransferLeaderResponse{}, nil
}
