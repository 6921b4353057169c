package link

import (
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/proto/record"
)

// Link connects this node to the others. Safe for concurrent use; only Close blocks.
type Link interface {
	// Connect makes a node a peer: it is dialled until Forget, and may dial this node. It is idempotent.
	Connect(id record.MemberID)
	// Forget closes the connections to and from a peer, and rejects it from now on. Options.Gone is called soon afterwards.
	Forget(id record.MemberID)
	// Send sends a raft message to the node that has the replica m.To. bulk marks a message that is not urgent: appends to a
	// learner, or entries read from disk. m is not retained, but the data of its entries is, and must never change. A message
	// that cannot be sent is dropped and reported to Options.Lost, possibly before Send returns.
	Send(to record.MemberID, m *raftpb.Message, bulk bool)
	// Post sends a remote message and takes ownership of it. After nil, either the message arrives or Options.Gone is called,
	// possibly before Post returns. owed marks a message that the node is waiting for: it bypasses the queue limit, so it must be
	// small. Errors: fault.Unreachable if the node is not connected in both directions, fault.ThrottlingQuotaExceeded if its
	// queue is full, fault.RecordTooLarge.
	Post(to record.MemberID, letter []byte, owed bool) error
	// PostBulk is Post for a large message that is not urgent. It uses the bulk lane, and is not ordered with the messages of
	// Post.
	PostBulk(to record.MemberID, letter []byte) error
	// PostResponse is PostBulk for a message that needs no order at all. A small one uses the control lane while little waits
	// there, so that a reader who keeps up is not delayed or rejected because others read much.
	PostResponse(to record.MemberID, letter []byte) error
	// Close closes all connections and waits for the link's goroutines. It is idempotent, and must not be called from a callback
	// in Options.
	Close()
}

// Lane is one of the streams between two nodes.
type Lane uint8

// The lanes.
const (
	// Control carries small, urgent messages: votes, heartbeats, responses, and most remote messages.
	Control Lane = iota
	// Log carries the appends to voters.
	Log
	// Bulk carries large transfers: snapshots, appends to learners, old entries, and large remote messages.
	Bulk
	// Lanes is the number of lanes.
	Lanes = 3
)

// String returns the lane in one word.
func (l Lane) String() string {
	if l >= Lanes {
		return "unknown"
	}
	return [Lanes]string{"control", "log", "bulk"}[l]
}

// laneOf returns the lane of a raft message.
func laneOf(m *raftpb.Message, bulk bool) Lane {
	switch {
	case m.Type == raftpb.MsgSnap, bulk && m.Type == raftpb.MsgApp:
		return Bulk
	case m.Type == raftpb.MsgApp:
		return Log
	}
	return Control
}

// Arrival is a raft message from another node, for the replica Message.To. Each entry's data is a separate buffer, which the
// receiver owns.
type Arrival struct {
	From    record.MemberID
	Message raftpb.Message
	claim   claim
}

// Done releases the message's share of its lane's receive window. It must be called once the message is no longer queued at the
// receiver, also if it is discarded: a lane with a full window stalls. With Ask, the response or the error marks that moment
// exactly. Done is idempotent and may be called on any goroutine.
func (a Arrival) Done() { a.claim.release() }

// Place is an Arrival's reservation in the receive window, without the message.
type Place struct{ claim claim }

// Place returns the part of the Arrival that Done needs.
func (a Arrival) Place() Place { return Place{a.claim} }

// Done is Arrival.Done.
func (p Place) Done() { p.claim.release() }

// Holds reports whether the message has a reservation in a window. If not, as on the control lane, Done is a no-op.
func (a Arrival) Holds() bool { return a.claim.held != nil }

// Lost identifies a raft message that was not sent. Raft needs to know of a lost append (ReportUnreachable) and a lost snapshot
// (ReportSnapshot). Messages in flight when a connection broke may be lost too; only Options.Gone indicates that.
type Lost struct {
	Member   record.MemberID  // the destination
	From, To record.ReplicaID // the local sender, and the receiver
	Type     raftpb.MessageType
	Why      Drop
}

// Append reports whether the message was a log append, possibly without entries.
func (l Lost) Append() bool { return l.Type == raftpb.MsgApp }

// LogStart reports whether the message was a snapshot, from which a replica starts.
func (l Lost) LogStart() bool { return l.Type == raftpb.MsgSnap }

// Drop says why a message was lost.
type Drop uint8

// The reasons of drops.
const (
	// DropAbsent: the node is not connected, or is not a peer.
	DropAbsent Drop = iota
	// DropFull: the node's queue is full.
	DropFull
	// DropBroken: the connection broke while the message was queued or being sent.
	DropBroken
	// DropTooLarge: the message is larger than any node would accept.
	DropTooLarge
)

// String returns the reason in one word.
func (d Drop) String() string {
	if d > DropTooLarge {
		return "unknown"
	}
	return [...]string{"absent", "full", "broken", "too large"}[d]
}

// Peer is what a node reported about itself in its greeting.
type Peer struct {
	Member   record.MemberID
	Start    uint64 // how many times the node has started
	Life     uint64 // the incarnation of its data directory
	Versions Versions
	Skew     time.Duration // its wall clock minus ours, within the uncertainty of the network delay
}
