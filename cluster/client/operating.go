package client

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// OperatingTransport is a Transport that drains and removes members, steers the balancer and recovers partitions. It is apart from
// MemberTransport so that transports from before it stay whole. Its methods are those of Client, without retries.
type OperatingTransport interface {
	ChangeMember(ctx context.Context, c MemberChange) (MemberPlan, error)
	Balancer(ctx context.Context) (BalancerStatus, error)
	AlterBalancer(ctx context.Context, c BalancerChange) error
	RecoverPartition(ctx context.Context, p TopicPartition, execute bool) (RecoveredPartition, error)
}

// The states of a member.
const (
	MemberActive   = "active"
	MemberDraining = "draining" // it hands on its leaders and tasks, and keeps its replicas
	MemberLeaving  = "leaving"  // it also gives up its replicas and its vote, and is removed then
)

// The modes of the balancer.
const (
	BalancerOn          = "on"
	BalancerPaused      = "paused"
	BalancerLeadersOnly = "leaders only" // in a cluster that release 0.2.0 or an earlier one founded, until it is turned on
)

// MemberChange asks for a member to be in a state.
type MemberChange struct {
	Member    record.MemberID
	State     string
	Successor record.MemberID // takes the replicas of one that leaves; 0: all others
	Replace   bool            // let it leave although some of its replicas cannot move yet
	DryRun    bool
}

// MemberPlan is what follows from a MemberChange: the first 1000 of Total moves, which copy Bytes, and those that cannot begin.
type MemberPlan struct {
	Moves, Blocked []ReplicaMove
	Total          int
	Bytes          int64
}

// ReplicaMove is a move of a partition's replicas: planned, under way or blocked. From and To have the preferred leader first; a blocked
// move has only the member whose replica has to go.
type ReplicaMove struct {
	TopicPartition
	From, To    []record.MemberID
	Reason      string // empty where somebody asked for it
	Waits       string // why it does not go on
	Bytes       int64  // of the log; 0 for a small one
	Done, Total uint64 // entries that were copied
	Stalled     bool   // it has made no progress for a minute
}

// BalancerStatus is what the balancer does. Each list has the first 1000 of its total. Planned is what it would do if it were on and
// nothing had to wait.
type BalancerStatus struct {
	Mode         string
	MoveRate     int64         // bytes per second from a member, and to it; -1: no limit
	ReplaceAfter time.Duration // that a member may be away before its replicas are copied to others
	Waiting      string        // why replicas and leaders are not evened out now

	Moving, Planned, Blocked                []ReplicaMove
	MovingTotal, PlannedTotal, BlockedTotal int
	Transfers                               int      // leaders that are to go back to their preferred replica
	Pinned                                  []string // topics with something that was placed by hand
}

// BalancerChange changes settings of the balancer; what is zero stays. Unpin names topics that are left to it from now on.
type BalancerChange struct {
	Mode         string
	MoveRate     int64
	ReplaceAfter time.Duration
	Unpin        []string
}

// RecoveredPartition tells the replica that a partition goes on with, and the offset behind its last record. Empty says that none is
// left, and the partition begins anew on Member.
type RecoveredPartition struct {
	Member         record.MemberID
	End            record.Offset
	Empty, Damaged bool
	Dropped        []record.MemberID // the members of all other replicas
}

// operate asks an OperatingTransport, again where that may help.
func operate[A any](ctx context.Context, c *Client, ask func(OperatingTransport) (A, error)) (a A, err error) {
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

// ChangeMember drains a member, has it leave the cluster, or makes it active again. It returns when that is decided: ClusterState tells
// what the member still has, and no longer lists one that has left. Errors: fault.InvalidReplicaAssignment where the others cannot take
// over, fault.UnsupportedVersion during an upgrade.
func (c *Client) ChangeMember(ctx context.Context, change MemberChange) (MemberPlan, error) {
	return operate(ctx, c, func(t OperatingTransport) (MemberPlan, error) { return t.ChangeMember(ctx, change) })
}

// Balancer tells the settings of the balancer, what moves, what would, and what cannot.
func (c *Client) Balancer(ctx context.Context) (BalancerStatus, error) {
	return operate(ctx, c, func(t OperatingTransport) (BalancerStatus, error) { return t.Balancer(ctx) })
}

// AlterBalancer changes its settings for the whole cluster. Errors: fault.InvalidConfig, fault.UnknownTopicOrPartition,
// fault.UnsupportedVersion during an upgrade.
func (c *Client) AlterBalancer(ctx context.Context, change BalancerChange) error {
	_, err := operate(ctx, c, func(t OperatingTransport) (struct{}, error) { return struct{}{}, t.AlterBalancer(ctx, change) })
	return err
}

// RecoverPartition goes on with the best replica that is left of a partition that has lost its majority; without execute it only tells
// which that is. What only the others had is lost. Error: fault.InvalidRequest where the partition has a leader.
func (c *Client) RecoverPartition(ctx context.Context, p TopicPartition, execute bool) (RecoveredPartition, error) {
	return operate(ctx, c, func(t OperatingTransport) (RecoveredPartition, error) { return t.RecoverPartition(ctx, p, execute) })
}
