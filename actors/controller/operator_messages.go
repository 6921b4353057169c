package controller

import (
	"time"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// ChangeMember drains a member, has it leave, or makes it active again; answered by MemberChanged as soon as that is decided. One
// that leaves is removed once it has neither replicas nor tasks nor a vote. Errors: fault.InvalidReplicaAssignment where the others
// cannot take over, fault.UnsupportedVersion during an upgrade.
type ChangeMember struct {
	Member    record.MemberID
	State     placement.State
	Successor record.MemberID // of one that leaves; 0: all others
	// Replace lets a member leave although some of its replicas cannot move, and during an upgrade: then only its replicas move.
	Replace      bool
	ValidateOnly bool
	Deadline     time.Time
}

// MemberChanged answers ChangeMember with the moves that follow from it.
type MemberChanged struct {
	Moves   []MoveState // the first MostMoves
	Total   int
	Bytes   int64
	Blocked []placement.Blocked
}

// MostMoves is how many moves of each kind an answer names.
const MostMoves = 1000

// MoveState is a move, planned or under way.
type MoveState struct {
	Partition   record.TopicPartition
	From, To    []record.MemberID // preferred leader first
	Reason      string            // empty where somebody asked for it, or an earlier controller planned it
	Bytes       int64             // of the log; 0 for a small one
	Done, Total uint64            // entries that were copied
	Waits       string            // why it does not go on
	Stalled     bool              // for StalledAfter
}

// Reassign puts partitions on the members that it names, and pins them there; answered by ReplicasAltered, with an error or nil for
// each partition, as soon as that is decided.
type Reassign struct {
	Partitions []Reassignment
	Deadline   time.Time
}

// Reassignment names the members of a partition, preferred leader first. Nil cancels its move.
type Reassignment struct {
	Topic     string
	Partition record.Partition
	Members   []record.MemberID
}

// PinLeader keeps the balancer from taking a partition's leadership from a member; answered by Done.
type PinLeader struct {
	Partition record.TopicPartition
	Member    record.MemberID
	Deadline  time.Time
}

// AlterBalancer changes settings of the balancer, and leaves the partitions of some topics to it; answered by Done. Errors:
// fault.InvalidConfig, fault.UnknownTopicOrPartition, fault.UnsupportedVersion during an upgrade.
type AlterBalancer struct {
	Change       meta.BalancerChange
	Unpin        []string
	ValidateOnly bool
	Deadline     time.Time
}

// DescribeBalancer asks what moves and what would; answered by BalancerDescribed.
type DescribeBalancer struct{}

// BalancerDescribed answers DescribeBalancer. Planned is what the balancer would do if it were on and nothing had to wait.
type BalancerDescribed struct {
	Waiting                                 string
	Moving, Planned                         []MoveState
	Blocked                                 []placement.Blocked
	MovingTotal, PlannedTotal, BlockedTotal int
	Transfers                               int // leaders that are not on their preferred replica
}

// RecoverPartition goes on with one replica of a partition that has lost its majority; answered by Done.
type RecoverPartition struct {
	Partition record.TopicPartition
	Survivor  meta.Survivor
	Deadline  time.Time
}
