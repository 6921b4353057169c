package inprocess

import (
	"cmp"
	"context"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/health"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/proto/record"
)

var _ client.MemberTransport = local{}

// ClusterState implements client.MemberTransport.
func (l local) ClusterState(ctx context.Context) (client.ClusterState, error) {
	o, err := broker.Await(ctx, func(done func(broker.Overview)) { l.node.Broker.Overview(own.Who, l.by(ctx), done) })
	if err != nil {
		return client.ClusterState{}, err
	}
	s := client.ClusterState{
		ID: o.ID, Member: o.Self, Controller: o.Controller, Partitions: o.Partitions, TroubledTotal: o.InTrouble,
		ControllerErr: o.Err, Degraded: l.node.Sampler.Degraded(ctx),
		UpgradeHeldAt: o.Upgrade.HeldAt, UpgradeWaiting: o.Upgrade.Waiting, UpgradeBehind: o.Upgrade.Behind,
	}
	for i, m := range o.Members {
		is := o.States[i]
		s.Members = append(s.Members, client.MemberState{
			ID: m.ID, Kafka: m.Address, GRPC: m.GRPC, Link: m.Link, Rack: m.Rack, Away: m.Away, Silent: is.Silent,
			FreeBytes: is.FreeBytes, ClockAhead: is.Ahead, Leads: is.Leads, Replicas: is.Replicas, State: m.State.String(),
			Presence: health.Presence(o, i), Votes: is.Votes, Tasks: is.Tasks, Needed: strings.Join(health.Needed(o, m.ID), "; "),
			Format: broker.FormatOf(m),
		})
	}
	topics := func() []broker.Topic { return l.node.Broker.Topics(own.Who) }
	for _, c := range append(health.Judge(o), l.node.Sampler.Advisories(ctx, o.Losses, topics)...) {
		s.Checks = append(s.Checks, client.HealthCheck{Name: c.Name, Level: int(c.Level), Says: c.Says, Remedy: c.Remedy})
	}
	for _, p := range o.Troubled {
		s.Troubled = append(s.Troubled, client.PartitionState{
			Topic: p.Topic, Partition: p.Partition, Leader: p.Leader, Replicas: p.Replicas, Behind: p.Behind, Moving: p.Moving,
		})
	}
	return s, nil
}

// AlterReplicas implements client.MemberTransport.
func (l local) AlterReplicas(ctx context.Context, r []client.ReplicaCount, validateOnly bool) ([]client.TopicAnswer, error) {
	ask := make([]broker.ReplicaCount, len(r))
	for i, c := range r {
		ask[i] = broker.ReplicaCount{Topic: c.Topic, Replicas: int(orDefault(c.Replicas))}
	}
	a, err := broker.Await(ctx, func(done func([]broker.TopicResult)) {
		l.node.Broker.AlterReplicas(own.Who, ask, validateOnly, l.by(ctx), done)
	})
	if err != nil {
		return nil, err
	}
	out := make([]client.TopicAnswer, len(a))
	for i, t := range a {
		out[i] = client.TopicAnswer{Name: t.Topic, Err: t.Err}
	}
	return out, nil
}

// ReplaceMember implements client.MemberTransport.
func (l local) ReplaceMember(ctx context.Context, old, new record.MemberID) error {
	type answer struct{ err error }
	a, err := broker.Await(ctx, func(done func(answer)) {
		l.node.Broker.ReplaceMember(own.Who, old, new, l.by(ctx), func(err error) { done(answer{err}) })
	})
	return cmp.Or(err, a.err)
}

// TransferLeader implements client.MemberTransport.
func (l local) TransferLeader(_ context.Context, topic string, p record.Partition, to record.MemberID) error {
	return l.node.Broker.TransferLeader(own.Who, broker.PartitionName{Topic: topic, Partition: p}, to)
}
