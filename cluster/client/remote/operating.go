package remote

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/record"
)

var _ client.OperatingTransport = (*transport)(nil)

// ChangeMember implements client.OperatingTransport.
func (t *transport) ChangeMember(ctx context.Context, c client.MemberChange) (client.MemberPlan, error) {
	a, err := t.operations.ChangeMember(t.with(ctx), &apiv1.ChangeMemberRequest{
		MemberId: uint64(c.Member), State: c.State, Successor: uint64(c.Successor), Replace: c.Replace, DryRun: c.DryRun,
	})
	if err != nil {
		return client.MemberPlan{}, t.refusal(ctx, err)
	}
	return client.MemberPlan{
		Moves: convert(a.Moves, replicaMove), Blocked: convert(a.Blocked, replicaMove), Total: int(a.Total), Bytes: a.Bytes,
	}, nil
}

func replicaMove(m *apiv1.ReplicaMove) client.ReplicaMove {
	return client.ReplicaMove{
		TopicPartition: client.TopicPartition{Topic: m.Topic, Partition: record.Partition(m.Partition)},
		From:           convert(m.From, memberID), To: convert(m.To, memberID), Reason: m.Reason, Waits: m.Waits, Bytes: m.Bytes,
		Done: m.Done, Total: m.Total, Stalled: m.Stalled,
	}
}

// Balancer implements client.OperatingTransport.
func (t *transport) Balancer(ctx context.Context) (client.BalancerStatus, error) {
	a, err := t.operations.DescribeBalancer(t.with(ctx), &apiv1.DescribeBalancerRequest{})
	if err != nil {
		return client.BalancerStatus{}, t.refusal(ctx, err)
	}
	return client.BalancerStatus{
		Mode: a.Mode, MoveRate: a.MoveRate, ReplaceAfter: time.Duration(a.ReplaceAfterMs) * time.Millisecond, Waiting: a.Waiting,
		Moving: convert(a.Moving, replicaMove), Planned: convert(a.Planned, replicaMove), Blocked: convert(a.Blocked, replicaMove),
		MovingTotal: int(a.MovingTotal), PlannedTotal: int(a.PlannedTotal), BlockedTotal: int(a.BlockedTotal), Transfers: int(a.Transfers),
		Pinned: a.Pinned,
	}, nil
}

// AlterBalancer implements client.OperatingTransport.
func (t *transport) AlterBalancer(ctx context.Context, c client.BalancerChange) error {
	_, err := t.operations.AlterBalancer(t.with(ctx), &apiv1.AlterBalancerRequest{
		Mode: c.Mode, MoveRate: c.MoveRate, ReplaceAfterMs: c.ReplaceAfter.Milliseconds(), Unpin: c.Unpin,
	})
	return t.refusal(ctx, err)
}

// RecoverPartition implements client.OperatingTransport.
func (t *transport) RecoverPartition(ctx context.Context, p client.TopicPartition, execute bool) (client.RecoveredPartition, error) {
	a, err := t.operations.RecoverPartition(t.with(ctx), &apiv1.RecoverPartitionRequest{
		Topic: p.Topic, Partition: int32(p.Partition), Execute: execute,
	})
	if err != nil {
		return client.RecoveredPartition{}, t.refusal(ctx, err)
	}
	return client.RecoveredPartition{
		Member: record.MemberID(a.MemberId), End: record.Offset(a.EndOffset), Empty: a.Empty, Damaged: a.Damaged,
		Dropped: convert(a.Dropped, memberID), Unread: convert(a.Unread, memberID), GivenUp: a.GivenUp,
	}, nil
}
