package client

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/app"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// MemberTransport is a Transport that knows how members are, and has them take over from each other. It is apart from
// Transport so that transports from before it stay whole.
type MemberTransport interface {
	// ClusterState tells who is there, and which partitions are not as they should be.
	ClusterState(ctx context.Context) (ClusterState, error)

	// AlterReplicas changes how many replicas topics have; answers are in the order of r. With validateOnly it only says what
	// would be refused.
	AlterReplicas(ctx context.Context, r []ReplicaCount, validateOnly bool) ([]TopicAnswer, error)

	// ReplaceMember has another member take the replicas of one, or all others where it is 0.
	ReplaceMember(ctx context.Context, old, new record.MemberID) error

	// TransferLeader asks the leader of a partition to let another member lead; 0 lets it choose.
	TransferLeader(ctx context.Context, topic string, p record.Partition, to record.MemberID) error
}

// ClusterState tells how a cluster is. Controller is the member that leads the metadata, 0 where none is known. Troubled are
// the partitions that are not as they should be, at most 1000 of TroubledTotal. ControllerErr says why the controller did
// not tell what it has heard of the members: what they say of being away is old then.
type ClusterState struct {
	ID            string
	Member        record.MemberID // that answers
	Controller    record.MemberID
	Members       []MemberState // ascending by id
	Partitions    int           // of all topics, internal ones too
	Troubled      []PartitionState
	TroubledTotal int
	ControllerErr error
	Degraded      []app.DegradedEntry // by kind and name
	Checks        []HealthCheck       // the verdict of `millstream cluster health`; none from a member of release 0.2.0
}

// HealthCheck is one finding about the cluster, with its remedy. Level is 0 (well), 1 (all works, but less may fail than usual) or 2
// (something cannot be used).
type HealthCheck struct {
	Name         string
	Level        int
	Says, Remedy string
}

// MemberState tells how a member is. Its addresses are empty where it has no such door, and Link where no other member can
// reach it. Away says that nobody has heard of it for a while. Silent is since then, FreeBytes what may still be written to
// its volume; both are -1 where that is not known. ClockAhead is its clock before the controller's.
type MemberState struct {
	ID                record.MemberID
	Kafka, GRPC, Link string
	Rack              string
	Away              bool
	Silent            time.Duration
	FreeBytes         int64
	ClockAhead        time.Duration
	Leads             int // partitions
	Replicas          int

	// A member of release 0.2.0 tells nothing of what follows.
	State    string // MemberActive, MemberDraining or MemberLeaving
	Presence string // "here", "silent", "away" or "unknown"
	Votes    bool   // about the metadata
	Tasks    int
	Needed   string // why it must not be stopped now; empty where all stays writable without it
}

// PartitionState is a partition without a leader (0), with members that do not keep up with it, or with replicas that are on
// their way to other members.
type PartitionState struct {
	Topic     string
	Partition record.Partition
	Leader    record.MemberID
	Replicas  []record.MemberID
	Behind    []record.MemberID
	Moving    bool
}

// ReplicaCount asks for a topic to have so many replicas, 0 for the cluster's default.
type ReplicaCount struct {
	Topic    string
	Replicas int
}

func (c *Client) members() (MemberTransport, error) {
	t, ok := c.t.(MemberTransport)
	if !ok {
		return nil, fault.New(fault.UnsupportedVersion, "the transport of this client knows nothing of members")
	}
	return t, nil
}

// ClusterState tells who is there, who leads and keeps how much, and which partitions are not as they should be. It also
// answers while no member leads the metadata.
func (c *Client) ClusterState(ctx context.Context) (s ClusterState, err error) {
	t, err := c.members()
	if err != nil {
		return s, err
	}
	err = c.retry(ctx, func() (err error) {
		s, err = t.ClusterState(ctx)
		return err
	})
	return s, err
}

// SetReplicas changes how many replicas a topic has, 0 for the cluster's default. It returns when that is decided: the
// replicas follow, and ClusterState tells which are on their way. Errors: fault.UnknownTopicOrPartition,
// fault.InvalidReplicationFactor.
func (c *Client) SetReplicas(ctx context.Context, topic string, replicas int) error {
	return c.setReplicas(ctx, topic, replicas, false)
}

// CheckReplicas tells what SetReplicas would be refused for, and changes nothing.
func (c *Client) CheckReplicas(ctx context.Context, topic string, replicas int) error {
	return c.setReplicas(ctx, topic, replicas, true)
}

func (c *Client) setReplicas(ctx context.Context, topic string, replicas int, validateOnly bool) error {
	t, err := c.members()
	if err != nil {
		return err
	}
	return c.retry(ctx, func() error { // the number is set: twice is the same as once
		a, err := t.AlterReplicas(ctx, []ReplicaCount{{Topic: topic, Replicas: replicas}}, validateOnly)
		_, err = only(a, err, func(a TopicAnswer) error { return a.Err })
		return err
	})
}

// ReplaceMember has member new take the replicas of old, which is dead or is to go, or all others where new is 0. It returns
// when that is decided; ClusterState tells what is still on its way. The member is removed once it has nothing left: a
// partition whose only replica is on a dead member stays there. Error: fault.InvalidReplicaAssignment.
func (c *Client) ReplaceMember(ctx context.Context, old, new record.MemberID) error {
	t, err := c.members()
	if err != nil {
		return err
	}
	return c.retry(ctx, func() error { return t.ReplaceMember(ctx, old, new) })
}

// TransferLeader asks the leader of a partition to let member to lead, or another one that it chooses where that is 0. It
// does not wait for that: Topic tells who leads. Errors: fault.UnknownTopicOrPartition, fault.InvalidReplicaAssignment.
func (c *Client) TransferLeader(ctx context.Context, topic string, p record.Partition, to record.MemberID) error {
	t, err := c.members()
	if err != nil {
		return err
	}
	return c.retry(ctx, func() error { return t.TransferLeader(ctx, topic, p, to) })
}
