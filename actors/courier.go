package actors

import (
	"math"
	"strconv"
	"strings"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/millstream-io/millstream/proto/record"
)

// AnyEpoch makes On address whichever activation holds the name when a message arrives.
const AnyEpoch uint64 = math.MaxUint64

// Courier is the transport that delivers remote messages to other nodes, in order. link.Link implements it.
type Courier interface {
	// Post takes ownership of a message and never blocks. After nil, either the message arrives or System.Gone is called. owed
	// marks a message that the other node is waiting for, which no queue limit may reject.
	Post(to record.MemberID, letter []byte, owed bool) error
	// PostBulk is Post for large messages that are not urgent. They are not ordered with the others.
	PostBulk(to record.MemberID, letter []byte) error
	// PostResponse is PostBulk for a response, which needs no order at all: a small one may overtake the large messages.
	PostResponse(to record.MemberID, letter []byte) error
}

// Attach connects the system to other nodes. Call it once, before any peer is connected. The transport passes what it receives to
// Letter and Gone:
//
//	system := actors.New(…)
//	l, err := link.Open(link.Options{Letter: system.Letter, Gone: system.Gone, …})
//	system.Attach(l)
//	l.Connect(2)
func (s *System) Attach(c Courier) {
	must(c != nil && s.courier.CompareAndSwap(nil, &c), "attach: called twice, or with nil")
}

// On returns a Ref to an activation on any node, whether or not it exists: the name is resolved when a message arrives. Tell, Ask
// and Watch behave as they do locally, except that remote messages and their responses need a Codec.
func (s *System) On(at record.MemberID, kind, name string, epoch uint64) Ref {
	id := Identity{Kind: kind, Name: name, Epoch: epoch}
	process, found := s.lib.ProcessRegistry.Get(actor.NewPID(addressOf(at), id.String()))
	must(found, "%s on node %d does not resolve", id, at)
	return remoteRefOf(remoteRef{process.(*member), id})
}

// memberAddress is the prefix of a node's address in protoactor.
const memberAddress = "member:"

func addressOf(id record.MemberID) string { return memberAddress + strconv.FormatUint(uint64(id), 10) }

// resolve finds the process of a PID on another node. Protoactor caches the result for the lifetime of the PID, so each node has
// one process for the lifetime of the system.
func (s *System) resolve(pid *actor.PID) (actor.Process, bool) {
	text, ok := strings.CutPrefix(pid.Address, memberAddress)
	id, err := strconv.ParseUint(text, 10, 64)
	if !ok || err != nil {
		return nil, false
	}
	return s.member(record.MemberID(id)), true
}

// member returns the process of another node, and creates it if needed.
func (s *System) member(id record.MemberID) *member {
	if m, ok := s.members.Load(id); ok {
		return m.(*member)
	}
	m, _ := s.members.LoadOrStore(id, newMember(s, id))
	return m.(*member)
}

// Gone is called by the transport when a node disconnects. All requests and watches on that node fail at once.
func (s *System) Gone(id record.MemberID, why error) { s.member(id).gone(why) }
