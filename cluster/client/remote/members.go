package remote

import (
	"context"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/app"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/record"

	"github.com/millstream-io/millstream/cluster/client"
)

var _ client.MemberTransport = (*transport)(nil)

// ClusterState implements client.MemberTransport.
func (t *transport) ClusterState(ctx context.Context) (client.ClusterState, error) {
	a, err := t.members.DescribeState(t.with(ctx), &apiv1.DescribeStateRequest{})
	if err != nil {
		return client.ClusterState{}, t.refusal(ctx, err)
	}
	return client.ClusterState{
		ID: a.ClusterId, Member: record.MemberID(a.MemberId), Controller: record.MemberID(a.ControllerId),
		Members: convert(a.Members, memberState), Partitions: int(a.Partitions), Troubled: convert(a.Troubled, partitionState),
		TroubledTotal: int(a.TroubledTotal), ControllerErr: wire.Refusal(a.ControllerError),
		Degraded: degradedEntries(a.Degraded), Checks: convert(a.Checks, func(c *apiv1.HealthCheck) client.HealthCheck {
			return client.HealthCheck{Name: c.Name, Level: int(c.Level), Says: c.Says, Remedy: c.Remedy}
		}),
		UpgradeHeldAt: a.UpgradeHeldAt, UpgradeWaiting: a.UpgradeWaiting, UpgradeBehind: convert(a.UpgradeBehind, memberID),
	}, nil
}

func degradedEntries(from []*apiv1.DegradedEntry) (all []app.DegradedEntry) {
	for _, e := range from {
		all = append(all, app.DegradedEntry{
			Kind: e.Kind, Name: e.Name, Degraded: degraded(e.Degraded), Failed: e.Failed, BlockedActors: e.BlockedActors,
		})
	}
	return all
}

func memberState(m *apiv1.MemberState) client.MemberState {
	silent := time.Duration(-1)
	if m.SilentMs >= 0 {
		silent = time.Duration(m.SilentMs) * time.Millisecond
	}
	return client.MemberState{
		ID: record.MemberID(m.MemberId), Kafka: m.KafkaAddress, GRPC: m.GrpcAddress, Link: m.LinkAddress, Rack: m.Rack,
		Away: m.Away, Silent: silent, FreeBytes: m.FreeBytes, ClockAhead: time.Duration(m.ClockAheadMs) * time.Millisecond,
		Leads: int(m.Leads), Replicas: int(m.Replicas), State: m.State, Presence: m.Presence, Votes: m.Votes, Tasks: int(m.Tasks),
		Needed: strings.Join(m.Needed, "; "), Format: m.Format,
	}
}

func partitionState(p *apiv1.PartitionState) client.PartitionState {
	return client.PartitionState{
		Topic: p.Topic, Partition: record.Partition(p.Partition), Leader: record.MemberID(p.Leader),
		Replicas: convert(p.Replicas, memberID), Behind: convert(p.Behind, memberID), Moving: p.Moving,
	}
}

func memberID(id uint64) record.MemberID { return record.MemberID(id) }

// AlterReplicas implements client.MemberTransport.
func (t *transport) AlterReplicas(ctx context.Context, r []client.ReplicaCount, validateOnly bool) ([]client.TopicAnswer, error) {
	a, err := t.members.AlterReplicas(t.with(ctx), &apiv1.AlterReplicasRequest{
		ValidateOnly: validateOnly, Topics: convert(r, func(c client.ReplicaCount) *apiv1.ReplicaCount {
			return &apiv1.ReplicaCount{Topic: c.Topic, Replicas: int32(c.Replicas)}
		}),
	})
	if err != nil {
		return nil, t.refusal(ctx, err)
	}
	return convert(a.Topics, func(r *apiv1.TopicResult) client.TopicAnswer {
		return client.TopicAnswer{Name: r.Name, Err: wire.Refusal(r.Error)}
	}), nil
}

// ReplaceMember implements client.MemberTransport.
func (t *transport) ReplaceMember(ctx context.Context, old, new record.MemberID) error {
	_, err := t.members.ReplaceMember(t.with(ctx), &apiv1.ReplaceMemberRequest{Old: uint64(old), New: uint64(new)})
	return t.refusal(ctx, err)
}

// TransferLeader implements client.MemberTransport.
func (t *transport) TransferLeader(ctx context.Context, topic string, p record.Partition, to record.MemberID) error {
	_, err := t.members.TransferLeader(t.with(ctx), &apiv1.TransferLeaderRequest{Topic: topic, Partition: int32(p), To: uint64(to)})
	return t.refusal(ctx, err)
}
