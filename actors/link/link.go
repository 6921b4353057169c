package link

import (
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/proto/record"
)

// Link reaches the other members. Safe for concurrent use; none of its methods but Close blocks.
type Link interface {
	// Connect makes a member a peer: it is dialled until Forget, and may dial this one. Again for a peer: nothing
	// happens.
	Connect(id record.MemberID)
	// Forget ends what leads to and from a peer and refuses it from now on. Options.Gone hears of it soon.
	Forget(id record.MemberID)
	// Send gives a message of raft to a member that has the replica m.To. bulk says that the message may wait for more
	// urgent ones: appends to a learner, entries from the disk. m itself is not kept; the data of its entries is, and
	// must never change. What cannot be sent is dropped, and Options.Lost hears of it, maybe before Send returns.
	Send(to record.MemberID, m *raftpb.Message, bulk bool)
	// Post sends a letter, which is the link's from now on. Nil means that it is on its way: it arrives, or
	// Options.Gone is called, maybe before Post returns. owed says that the member waits for it: it is taken whatever
	// else waits, so it has to be small. Errors: fault.Unreachable when the member is not connected both ways,
	// fault.ThrottlingQuotaExceeded when too much waits for it, fault.RecordTooLarge.
	Post(to record.MemberID, letter []byte, owed bool) error
	// PostBulk is Post for a letter that is large and may wait: it goes by the bulk lane, and no order holds between it
	// and those of Post.
	PostBulk(to record.MemberID, letter []byte) error
	// Close ends everything and returns when it is quiet. It may be called again. It must not be called by a function
	// of Options.
	Close()
}

// Lane is one of the streams between two members.
type Lane uint8

// The lanes.
const (
	// Control has what is small and urgent: votes, heartbeats, answers, most letters.
	Control Lane = iota
	// Log has the appends to voters.
	Log
	// Bulk has what may take long: snapshots, appends to learners, old entries, large letters.
	Bulk
	// Lanes is their number.
	Lanes = 3
)

// String returns the lane in one word.
func (l Lane) String() string {
	if l >= Lanes {
		return "unknown"
	}
	return [Lanes]string{"control", "log", "bulk"}[l]
}

// laneOf says where a message of raft goes.
func laneOf(m *raftpb.Message, bulk bool) Lane {
	switch {
	case m.Type == raftpb.MsgSnap, bulk && m.Type == raftpb.MsgApp:
		return Bulk
	case m.Type == raftpb.MsgApp:
		return Log
	}
	return Control
}

// Arrival is a message of raft from another member, for the replica Message.To. The data of each entry is a buffer of
// its own, which is the receiver's.
type Arrival struct {
	From    record.MemberID
	Message raftpb.Message
	claim   claim
}

// Done gives back the room that the message takes in the window of its lane. It must be called once the receiver does
// not count the message as waiting any more, also when it is thrown away: a lane whose window is full stands still. An
// actor that is asked instead of told gives an exact moment for it: the answer, or the refusal. It may be called again
// and by any goroutine.
func (a Arrival) Done() { a.claim.release() }

// Place is the room of an Arrival in its window, without the message.
type Place struct{ claim claim }

// Place returns what has to be kept for Done.
func (a Arrival) Place() Place { return Place{a.claim} }

// Done is Arrival.Done.
func (p Place) Done() { p.claim.release() }

// Holds reports whether the message was given room in a window. If not, as on the control lane, Done does nothing and need
// not be called.
func (a Arrival) Holds() bool { return a.claim.held != nil }

// Lost names a message of raft that was not sent. Raft wants to hear of a lost append (ReportUnreachable) and of a lost
// snapshot (ReportSnapshot). What was on its way when a connection broke may be lost too: only Options.Gone tells of
// that.
type Lost struct {
	Member   record.MemberID  // that it was for
	From, To record.ReplicaID // its sender, who is here, and its receiver
	Type     raftpb.MessageType
	Why      Drop
}

// Append reports whether it has entries of the log, or asks for an answer to some.
func (l Lost) Append() bool { return l.Type == raftpb.MsgApp }

// LogStart reports whether it is what a replica begins with.
func (l Lost) LogStart() bool { return l.Type == raftpb.MsgSnap }

// Drop says why a message was lost.
type Drop uint8

// The reasons of drops.
const (
	// DropAbsent: the member is not connected, or no peer.
	DropAbsent Drop = iota
	// DropFull: too many bytes wait for the member.
	DropFull
	// DropBroken: the connection broke while the message waited or was sent.
	DropBroken
	// DropTooLarge: the message is larger than any member would take.
	DropTooLarge
)

// String returns the reason in one word.
func (d Drop) String() string {
	if d > DropTooLarge {
		return "unknown"
	}
	return [...]string{"absent", "full", "broken", "too large"}[d]
}

// Peer is what a member said of itself when it connected.
type Peer struct {
	Member   record.MemberID
	Start    uint64 // how often it has been started
	Life     uint64 // which life of its data this is
	Versions Versions
	Skew     time.Duration // its wall clock less ours, as far as the way there allows to tell
}
