package inprocess

import (
	"cmp"
	"context"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/own"
)

var _ client.OperatingTransport = local{}

// ChangeMember implements client.OperatingTransport.
func (l local) ChangeMember(ctx context.Context, c client.MemberChange) (client.MemberPlan, error) {
	state, err := broker.StateNamed(c.State)
	if err != nil {
		return client.MemberPlan{}, err
	}
	change := broker.MemberChange{Member: c.Member, State: state, Successor: c.Successor, Replace: c.Replace, DryRun: c.DryRun}
	a, err := broker.Await(ctx, func(done func(broker.MemberChanged)) { l.node.Broker.ChangeMember(own.Who, change, l.by(ctx), done) })
	plan := client.MemberPlan{Moves: clientMoves(a.Moves), Blocked: clientMoves(a.Blocked), Total: a.Total, Bytes: a.Bytes}
	return plan, cmp.Or(err, a.Err)
}

func clientMoves(all []broker.Move) (out []client.ReplicaMove) {
	for _, m := range all {
		out = append(out, client.ReplicaMove{
			TopicPartition: client.TopicPartition{Topic: m.Topic, Partition: m.Partition}, From: m.From, To: m.To, Reason: m.Reason,
			Waits: m.Waits, Bytes: m.Bytes, Done: m.Done, Total: m.Total, Stalled: m.Stalled,
		})
	}
	return out
}

// Balancer implements client.OperatingTransport.
func (l local) Balancer(ctx context.Context) (client.BalancerStatus, error) {
	a, err := broker.Await(ctx, func(done func(broker.BalancerStatus)) { l.node.Broker.DescribeBalancer(own.Who, l.by(ctx), done) })
	return client.BalancerStatus{
		Mode: a.Mode.String(), MoveRate: a.MoveRate, ReplaceAfter: a.ReplaceAfter, Waiting: a.Waiting,
		Moving: clientMoves(a.Moving), Planned: clientMoves(a.Planned), Blocked: clientMoves(a.Blocked),
		MovingTotal: a.MovingTotal, PlannedTotal: a.PlannedTotal, BlockedTotal: a.BlockedTotal, Transfers: a.Transfers, Pinned: a.Pinned.Names,
	}, cmp.Or(err, a.Err)
}

// AlterBalancer implements client.OperatingTransport.
func (l local) AlterBalancer(ctx context.Context, c client.BalancerChange) error {
	mode, err := broker.ModeNamed(c.Mode)
	if err != nil {
		return err
	}
	change := broker.BalancerChange{Mode: mode, MoveRate: c.MoveRate, ReplaceAfter: c.ReplaceAfter, Unpin: c.Unpin}
	type answer struct{ err error }
	a, err := broker.Await(ctx, func(done func(answer)) {
		l.node.Broker.AlterBalancer(own.Who, change, l.by(ctx), func(err error) { done(answer{err}) })
	})
	return cmp.Or(err, a.err)
}

// RecoverPartition implements client.OperatingTransport.
func (l local) RecoverPartition(ctx context.Context, p client.TopicPartition, execute bool) (client.RecoveredPartition, error) {
	name := broker.PartitionName{Topic: p.Topic, Partition: p.Partition}
	a, err := broker.Await(ctx, func(done func(broker.Recovered)) {
		l.node.Broker.RecoverPartition(own.Who, name, execute, l.by(ctx), done)
	})
	return client.RecoveredPartition{
		Member: a.Member, End: a.End, Empty: a.Empty, Damaged: a.Damaged, Dropped: a.Dropped, Unread: a.Unread, GivenUp: a.GivenUp,
	}, cmp.Or(err, a.Err)
}
