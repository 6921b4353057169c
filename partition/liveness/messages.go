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
	// Down is a node that is not connected, is silent, or does not hear this one.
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

// Heartbeat is what one node tells another each Interval.
type Heartbeat struct {
	From, To record.MemberID
	Epoch    uint64 // of the sender towards this node; it goes up whenever the sender loses a session
	Sequence uint64 // orders the heartbeats of an epoch
	Echo     uint64 // the receiver's epoch as the sender has heard it; 0 where it hears nothing

	Ended  []Ended // that were not acknowledged yet
	Offset uint64  // how many came before them in this epoch
	Ack    uint64  // how many of the receiver's have arrived, in the epoch Echo
}

// Ended says that other replicas of a group cannot rely on a replica any more.
type Ended struct {
	Group       record.TopicPartition
	Replica     record.ReplicaID
	Term        uint64 // not 0: it has stopped leading this term
	Incarnation uint64 // not 0: this life of it is over

	Session uint64 // in which it arrived; incarnations begin anew with each process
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

// Input is one thing that happened. A Heartbeat is one of another node, an Ended one of a replica here.
type Input interface{ input() }

// Tick says that Interval has passed.
type Tick struct{}

// Connected says that the link to a node is up.
type Connected struct{ Node record.MemberID }

// Disconnected says that it is not any more.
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
	Contacts Contacts // not nil: they have changed, and every replica has to hear so
	Ended    []Ended  // of other nodes, for the replicas of their groups here
	Send     []Heartbeat
	Permit   []record.ReplicaID
}
