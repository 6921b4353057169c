package liveness

import (
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
)

// State is what is known of another node.
type State uint8

// The states.
const (
	// Unknown is a node that is connected and sends no heartbeats: it runs an older build. Groups use raft's own heartbeats with it.
	Unknown State = iota
	// Down is a node that is not connected, is silent, or does not receive this node's heartbeats.
	Down
	// Up is a node in a session with this one.
	Up
)

// Contact is the state of another node. Session is 0 unless it is Up.
type Contact struct {
	State   State
	Session uint64
}

// Contacts has the nodes that are not Down. It is immutable.
type Contacts map[record.MemberID]Contact

// Of returns the contact with a node.
func (c Contacts) Of(node record.MemberID) Contact {
	if is, ok := c[node]; ok {
		return is
	}
	return Contact{State: Down}
}

// Heartbeat is the message that one node sends another each Interval.
type Heartbeat struct {
	From, To record.MemberID
	Epoch    uint64 // of the sender towards this node; it increases whenever the sender loses a session
	Sequence uint64 // orders the heartbeats of an epoch
	Echo     uint64 // the receiver's epoch as last received by the sender; 0 if it receives nothing

	Ended  []Ended // that were not acknowledged yet
	Offset uint64  // how many came before them in this epoch
	Ack    uint64  // how many of the receiver's Ended have arrived, in the epoch Echo
}

// Ended says that other replicas of a group cannot rely on a replica any more.
type Ended struct {
	Group       record.TopicPartition
	Replica     record.ReplicaID
	Term        uint64 // not 0: it has stopped leading in this term
	Incarnation uint64 // not 0: this incarnation has stopped

	Session uint64 // in which it arrived; incarnations restart with each process
}

// EndedBetween reports what has ended between two views of a replica. Either is nil where the replica has none.
func EndedBetween(group record.TopicPartition, before, now *segment.View) (e Ended, ok bool) {
	if before == nil {
		return Ended{}, false
	}
	e = Ended{Group: group, Replica: before.Replica}
	if before.Leader && (now == nil || !now.Leader || now.Epoch != before.Epoch) {
		e.Term = uint64(before.Epoch)
	}
	if now == nil {
		e.Incarnation = uint64(before.Incarnation)
	}
	return e, e.Term != 0 || e.Incarnation != 0
}

// Input is one event. A Heartbeat comes from another node, an Ended from a local replica.
type Input interface{ input() }

// Tick says that Interval has passed.
type Tick struct{}

// Connected says that the link to a node is up.
type Connected struct{ Node record.MemberID }

// Disconnected says that the link to a node is down.
type Disconnected struct{ Node record.MemberID }

// Want asks for a permit for a replica. It may be repeated.
type Want struct{ Replica record.ReplicaID }

// Release gives a permit back, or withdraws a Want.
type Release struct{ Replica record.ReplicaID }

func (Tick) input()         {}
func (Connected) input()    {}
func (Disconnected) input() {}
func (Heartbeat) input()    {}
func (Ended) input()        {}
func (Want) input()         {}
func (Release) input()      {}

// Effects is what must happen because of one Step.
type Effects struct {
	Contacts Contacts // not nil: they have changed, and every replica must be notified
	Ended    []Ended  // from other nodes, for the local replicas of their groups
	Send     []Heartbeat
	Permit   []record.ReplicaID
}
