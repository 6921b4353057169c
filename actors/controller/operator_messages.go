package controller

import (
	"time"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// ChangeMember drains a node, removes it, or makes it active again. The response is MemberChanged, as soon as the decision is
// committed. A leaving node is removed once it has no replicas, tasks or vote. Errors: fault.InvalidReplicaAssignment if the
// other nodes cannot take over, fault.UnsupportedVersion during an upgrade.
type ChangeMember struct {
	Member    record.MemberID
	State     placement.State
	Successor record.MemberID // of a leaving node; 0: all other nodes
	// Replace lets a node leave although some of its replicas cannot move, and during an upgrade: then only its replicas move.
	Replace      bool
	ValidateOnly bool
	Deadline     time.Time
}

// MemberChanged is the response to ChangeMember, with the resulting moves.
type MemberChanged struct {
	Moves   []MoveState // the first MostMoves
	Total   int
	Bytes   int64
	Blocked []placement.Blocked
}

// MostMoves limits the moves of each kind in a response.
const MostMoves = 1000

// MoveState is a move, planned or under way.
type MoveState struct {
	Partition   record.TopicPartition
	From, To    []record.MemberID // preferred leader first
	Reason      string            // empty for a manual move, or one that an earlier controller planned
	Bytes       int64             // of the log; 0 for a small one
	Done, Total uint64            // entries that were copied
	Waits       string            // why it makes no progress
	Stalled     bool              // no progress for StalledAfter
}

// Reassign moves partitions to the given nodes and pins them there (KIP-455). The response is ReplicasAltered, with an error or
// nil for each partition, as soon as the decision is committed.
type Reassign struct {
	Partitions []Reassignment
	Deadline   time.Time
}

// Reassignment names the nodes of a partition, preferred leader first. Nil cancels its move.
type Reassignment struct {
	Topic     string
	Partition record.Partition
	Members   []record.MemberID
}

// PinLeader keeps the balancer from moving a partition's leadership. The response is Done.
type PinLeader struct {
	Partition record.TopicPartition
	Member    record.MemberID
	Deadline  time.Time
}

// AlterBalancer changes settings of the balancer, and unpins the partitions of some topics. The response is Done. Errors:
// fault.InvalidConfig, fault.UnknownTopicOrPartition, fault.UnsupportedVersion during an upgrade.
type AlterBalancer struct {
	Change       meta.BalancerChange
	Unpin        []string
	ValidateOnly bool
	Deadline     time.Time
}

// DescribeBalancer requests the running and the planned moves. The response is BalancerDescribed.
type DescribeBalancer struct{}

// BalancerDescribed is the response to DescribeBalancer. Planned is what the balancer would do if it were on and nothing had to
// wait.
type BalancerDescribed struct {
	Waiting                                 string
	Moving, Planned                         []MoveState
	Blocked                                 []placement.Blocked
	MovingTotal, PlannedTotal, BlockedTotal int
	Transfers                               int // leaders that are not on their preferred replica
}

// RecoverPartition continues with one replica of a partition that has lost its majority. The response is Done.
type RecoverPartition struct {
	Partition record.TopicPartition
	Survivor  meta.Survivor
	Deadline  time.Time
}
