package client

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/app"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// MemberTransport is a Transport that describes the nodes of a cluster, and moves replicas and leaders between them. It is a
// separate interface so that existing Transport implementations still compile.
type MemberTransport interface {
	// ClusterState returns the state of the nodes, and the partitions that are unhealthy or moving.
	ClusterState(ctx context.Context) (ClusterState, error)

	// AlterReplicas changes the replication factor of topics. Results are in the order of r. With validateOnly it only reports
	// what would be rejected.
	AlterReplicas(ctx context.Context, r []ReplicaCount, validateOnly bool) ([]TopicAnswer, error)

	// ReplaceMember moves the replicas of node old to node new, or to all other nodes if new is 0.
	ReplaceMember(ctx context.Context, old, new record.MemberID) error

	// TransferLeader asks the leader of a partition to hand leadership to another node; 0 lets the leader choose.
	TransferLeader(ctx context.Context, topic string, p record.Partition, to record.MemberID) error
}

// ClusterState is the state of a cluster. Controller is the node that leads the metadata log, or 0 if none is known. Troubled
// lists the partitions that are unhealthy or moving, at most 1000 out of TroubledTotal. ControllerErr is set if the controller
// did not report node liveness; the nodes' Away fields are stale then.
type ClusterState struct {
	ID            string
	Member        record.MemberID // the node that responded
	Controller    record.MemberID
	Members       []MemberState // ascending by id
	Partitions    int           // of all topics, including internal ones
	Troubled      []PartitionState
	TroubledTotal int
	ControllerErr error
	Degraded      []app.DegradedEntry // by kind and name
	Checks        []HealthCheck       // the checks of `millstream cluster health`; none from a node of release 0.2.0

	UpgradeHeldAt  string            // the format at which an upgrade is held open, as in MemberState; empty without a hold
	UpgradeWaiting []string          // the features that wait for the end of an upgrade
	UpgradeBehind  []record.MemberID // the nodes whose build is older than another node's, except those that the cluster has given up
}

// HealthCheck is one finding about the cluster, with its remedy. Level is 0 (well), 1 (everything works, but fewer failures are
// tolerated than usual) or 2 (something is unavailable).
type HealthCheck struct {
	Name         string
	Level        int
	Says, Remedy string
}

// MemberState is the state of one node. An address is empty if the node has no such listener, and Link is empty if no other node
// can reach it. Away means that the node has not been heard from for a while. Silent is the time since it was last heard from,
// and FreeBytes the writable space on its volume; both are -1 if unknown. ClockAhead is how far its clock is ahead of the
// controller's.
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

	// A node of release 0.2.0 reports none of the following fields.
	State    string // MemberActive, MemberDraining or MemberLeaving
	Presence string // "here", "silent", "away" or "unknown"
	Votes    bool   // it is a voter of the metadata log
	Tasks    int
	Needed   string // why it must not be stopped now; empty if everything stays writable without it

	// Format is the newest format that its build knows: a release such as "0.3.0", or else like "format 19 (after 0.3.0)".
	// Nodes up to 0.3.0 do not report it.
	Format string
}

// PartitionState describes a partition that has no leader (0), has replicas that are out of sync, or is being reassigned.
type PartitionState struct {
	Topic     string
	Partition record.Partition
	Leader    record.MemberID
	Replicas  []record.MemberID
	Behind    []record.MemberID
	Moving    bool
}

// ReplicaCount requests a replication factor for a topic; 0 means the cluster's default.
type ReplicaCount struct {
	Topic    string
	Replicas int
}

func (c *Client) members() (MemberTransport, error) {
	t, ok := c.t.(MemberTransport)
	if !ok {
		return nil, fault.New(fault.UnsupportedVersion, "the transport of this client does not support operations on nodes")
	}
	return t, nil
}

// ClusterState returns the state of the nodes, how many partitions each leads and stores, and the partitions that are unhealthy
// or moving. It also works while the cluster has no controller.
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

// SetReplicas changes the replication factor of a topic; 0 means the cluster's default. It returns when the change is decided.
// The replicas move afterwards, and ClusterState lists those that are moving. Errors: fault.UnknownTopicOrPartition,
// fault.InvalidReplicationFactor.
func (c *Client) SetReplicas(ctx context.Context, topic string, replicas int) error {
	return c.setReplicas(ctx, topic, replicas, false)
}

// CheckReplicas returns the error that SetReplicas would return, and changes nothing.
func (c *Client) CheckReplicas(ctx context.Context, topic string, replicas int) error {
	return c.setReplicas(ctx, topic, replicas, true)
}

func (c *Client) setReplicas(ctx context.Context, topic string, replicas int, validateOnly bool) error {
	t, err := c.members()
	if err != nil {
		return err
	}
	return c.retry(ctx, func() error { // setting the number is idempotent
		a, err := t.AlterReplicas(ctx, []ReplicaCount{{Topic: topic, Replicas: replicas}}, validateOnly)
		_, err = only(a, err, func(a TopicAnswer) error { return a.Err })
		return err
	})
}

// ReplaceMember moves the replicas of node old, which is dead or being retired, to node new, or to all other nodes if new is 0.
// It returns when the change is decided; ClusterState lists what is still moving. The old node is removed once it has no replicas
// left, and a partition whose only replica is on a dead node stays there. Error: fault.InvalidReplicaAssignment.
func (c *Client) ReplaceMember(ctx context.Context, old, new record.MemberID) error {
	t, err := c.members()
	if err != nil {
		return err
	}
	return c.retry(ctx, func() error { return t.ReplaceMember(ctx, old, new) })
}

// TransferLeader asks the leader of a partition to hand leadership to the node to, or to one of its choice if to is 0. It does
// not wait for the transfer: Topic reports the current leader. Errors: fault.UnknownTopicOrPartition,
// fault.InvalidReplicaAssignment.
func (c *Client) TransferLeader(ctx context.Context, topic string, p record.Partition, to record.MemberID) error {
	t, err := c.members()
	if err != nil {
		return err
	}
	return c.retry(ctx, func() error { return t.TransferLeader(ctx, topic, p, to) })
}
