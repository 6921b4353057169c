package placement

import (
	"cmp"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Mode says what the balancer does automatically. In every mode, leaving nodes are emptied and damaged replicas are renewed. The
// numbers are stored.
type Mode uint8

// The modes.
const (
	// LeadersOnly is the mode of a cluster founded by release 0.2.0 or earlier, whose table does not record which replicas were
	// placed manually.
	LeadersOnly Mode = iota
	Balancing
	Paused
)

// String returns the mode as the command line shows it.
func (m Mode) String() string {
	if m > Paused {
		return "unknown"
	}
	return [...]string{"leaders only", "on", "paused"}[m]
}

// The defaults and limits of the balancer.
const (
	// DefaultMoveRate is how many bytes per second moves may copy from a node, and how many to it.
	DefaultMoveRate = 32 << 20
	// DefaultReplaceAfter is how long a node may be away before its replicas are copied to others.
	DefaultReplaceAfter = 15 * time.Minute
	// Unlimited is the rate without a limit.
	Unlimited = -1
	// Slots is how many replicas are copied from a node at a time, and how many to it.
	Slots = 2
	// Steady is how long all nodes must have been healthy before replicas and leaders are balanced.
	Steady = 30 * time.Second
	// Rest is the cooldown of a replica that was moved for balance: it does not move again, nor return to the node that it left.
	Rest = 10 * time.Minute
)

// Balancer holds the settings of the balancer. A zero rate or duration means the default.
type Balancer struct {
	Mode         Mode
	MoveRate     int64
	ReplaceAfter time.Duration
}

// Rate is MoveRate or its default.
func (b Balancer) Rate() int64 { return cmp.Or(b.MoveRate, DefaultMoveRate) }

// Patience is ReplaceAfter or its default.
func (b Balancer) Patience() time.Duration { return cmp.Or(b.ReplaceAfter, DefaultReplaceAfter) }

// Pin says what an operator has placed manually. A pinned placement changes only to repair, drain or remove a node. The numbers
// are stored.
type Pin uint8

// What may be pinned.
const (
	NotPinned Pin = iota
	LeaderPinned
	Pinned
	Unpin // only in a Move
)

// Why a replica moves.
const (
	ForRepair  = "its node is away"
	ForDamage  = "it is damaged"
	ForLeaving = "its node leaves"
	ForRacks   = "to spread over racks"
	ForDisk    = "its disk is nearly full"
	ForCount   = "to even out replicas"
	ForBytes   = "to even out bytes"
	ForLeaders = "to even out leaders"
	ForStuck   = "its new node cannot take it"
)

// Observed is the planner's input beside the table.
type Observed struct {
	Nodes  Nodes
	Absent map[record.MemberID]time.Duration // for how long nodes have been away
	Steady map[record.MemberID]time.Duration // for how long they have been healthy without a restart
	Freed  map[record.MemberID]int64         // bytes recently moved away; disks free the space late

	// Leader returns a partition's leader, or 0, and the nodes whose voters are in sync.
	Leader  func(record.TopicPartition) (record.MemberID, []record.MemberID)
	Size    func(record.TopicPartition) int64
	Resting func(record.TopicPartition, record.MemberID) bool

	Upgrading bool // a node does not know the balancer's commands, or runs another build than the others
	DryRun    bool // plan everything at once, as if the balancer were on and the nodes steady
}

// Plan is the balancer's next steps.
type Plan struct {
	Moves     []Planned
	Transfers []Transfer // they wait while Waiting is set
	Blocked   []Blocked
	Waiting   string // why replicas and leaders are not balanced now
}

// Planned is a move with its reason.
type Planned struct {
	Move
	Reason string
	Bytes  int64 // to be copied
}

// Transfer moves a partition's leadership to its preferred leader.
type Transfer struct {
	Partition record.TopicPartition
	To        Replica
}

// Blocked is a replica that has to move, and cannot.
type Blocked struct {
	Partition record.TopicPartition
	Member    record.MemberID
	Reason    string // of the move
	Why       string // why it cannot move

	To record.MemberID `json:",omitempty"` // the node that has no room for it; 0 if no node is chosen
}
