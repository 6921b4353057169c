package client

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// OperatingTransport is a Transport that drains and removes nodes, controls the balancer and recovers partitions. It is separate
// from MemberTransport so that existing implementations still compile. Its methods are those of Client, without retries.
type OperatingTransport interface {
	ChangeMember(ctx context.Context, c MemberChange) (MemberPlan, error)
	Balancer(ctx context.Context) (BalancerStatus, error)
	AlterBalancer(ctx context.Context, c BalancerChange) error
	RecoverPartition(ctx context.Context, p TopicPartition, execute bool) (RecoveredPartition, error)
}

// The states of a node.
const (
	MemberActive   = "active"
	MemberDraining = "draining" // it hands over its leaders and tasks, and keeps its replicas
	MemberLeaving  = "leaving"  // it also gives up its replicas and its vote, and is then removed
)

// The modes of the balancer.
const (
	BalancerOn          = "on"
	BalancerPaused      = "paused"
	BalancerLeadersOnly = "leaders only" // the mode of a cluster created by release 0.2.0 or earlier, until the balancer is turned on
)

// MemberChange requests a state for a node.
type MemberChange struct {
	Member    record.MemberID
	State     string
	Successor record.MemberID // takes the replicas of a leaving node; 0: all other nodes
	Replace   bool            // let it leave although some of its replicas cannot move yet
	DryRun    bool
}

// MemberPlan is the effect of a MemberChange: the first 1000 out of Total moves, which copy Bytes, and the moves that cannot
// start.
type MemberPlan struct {
	Moves, Blocked []ReplicaMove
	Total          int
	Bytes          int64
}

// ReplicaMove is a reassignment of a partition's replicas: planned, running or blocked. From and To list the preferred leader
// first. A blocked move lists only the node whose replica has to move.
type ReplicaMove struct {
	TopicPartition
	From, To    []record.MemberID
	Reason      string // empty if the move was requested manually
	Waits       string // why the move is not progressing
	Bytes       int64  // of the log; 0 for a small one
	Done, Total uint64 // entries that were copied
	Stalled     bool   // it has made no progress for a minute
}

// BalancerStatus is the state of the balancer. Each list has at most the first 1000 out of its total. Planned is what the
// balancer would do if it were on and nothing had to wait.
type BalancerStatus struct {
	Mode         string
	MoveRate     int64         // bytes per second from a node, and to it; -1: no limit
	ReplaceAfter time.Duration // how long a node may be away before its replicas are copied to others
	Waiting      string        // why replicas and leaders are not evened out now

	Moving, Planned, Blocked                []ReplicaMove
	MovingTotal, PlannedTotal, BlockedTotal int
	Transfers                               int      // leaders that are to go back to their preferred replica
	Pinned                                  []string // topics with manually placed leaders or replicas
}

// BalancerChange changes the balancer's settings; zero fields are left unchanged. Unpin names topics to return to the balancer's
// control.
type BalancerChange struct {
	Mode         string
	MoveRate     int64
	ReplaceAfter time.Duration
	Unpin        []string
}

// RecoveredPartition names the replica that a partition continues with, and its end offset. Empty means that no replica is left,
// and the partition starts empty on Member.
type RecoveredPartition struct {
	Member         record.MemberID
	End            record.Offset
	Empty, Damaged bool
	Dropped        []record.MemberID // the nodes of all other replicas
	Unread         []record.MemberID // those of Dropped whose replica is away or unusable, and may have what is given up
	GivenUp        string            // the offsets that no reachable replica can supply, in words; empty for none
}

// callOperating calls an OperatingTransport, and retries retryable errors.
func callOperating[A any](ctx context.Context, c *Client, ask func(OperatingTransport) (A, error)) (a A, err error) {
	t, ok := c.t.(OperatingTransport)
	if !ok {
		return a, fault.New(fault.UnsupportedVersion, "the transport of this client cannot operate a cluster")
	}
	err = c.retry(ctx, func() (err error) {
		a, err = ask(t)
		return err
	})
	return a, err
}

// ChangeMember drains a node, removes it from the cluster, or makes it active again. It returns when the change is decided.
// ClusterState then shows what the node still has, and no longer lists a node that has left. Errors:
// fault.InvalidReplicaAssignment if the other nodes cannot take over, fault.UnsupportedVersion during an upgrade.
func (c *Client) ChangeMember(ctx context.Context, change MemberChange) (MemberPlan, error) {
	return callOperating(ctx, c, func(t OperatingTransport) (MemberPlan, error) { return t.ChangeMember(ctx, change) })
}

// Balancer returns the balancer's settings, and its running, planned and blocked moves.
func (c *Client) Balancer(ctx context.Context) (BalancerStatus, error) {
	return callOperating(ctx, c, func(t OperatingTransport) (BalancerStatus, error) { return t.Balancer(ctx) })
}

// AlterBalancer changes the balancer's settings for the whole cluster. Errors: fault.InvalidConfig,
// fault.UnknownTopicOrPartition, fault.UnsupportedVersion during an upgrade.
func (c *Client) AlterBalancer(ctx context.Context, change BalancerChange) error {
	_, err := callOperating(ctx, c, func(t OperatingTransport) (struct{}, error) { return struct{}{}, t.AlterBalancer(ctx, change) })
	return err
}

// RecoverPartition continues a partition that has lost its majority with the best remaining replica. Without execute it only
// reports which replica that is. Records that only the other replicas had are lost. So are batches that are damaged on all replicas,
// for which it may be called too. The nodes set both aside on disk. Error: fault.InvalidRequest if the partition heals by itself.
func (c *Client) RecoverPartition(ctx context.Context, p TopicPartition, execute bool) (RecoveredPartition, error) {
	return callOperating(ctx, c, func(t OperatingTransport) (RecoveredPartition, error) { return t.RecoverPartition(ctx, p, execute) })
}
