package actors

import (
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/actors/identity"
	"github.com/millstream-io/millstream/proto/fault"
	letterv1 "github.com/millstream-io/millstream/proto/letter/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// maxOpen limits the pending requests, and the watches, between two nodes.
const maxOpen = 1 << 16

// member is the state of one remote node: protoactor's process for every PID there, and the pending requests and watches. Refs
// point to it, so it lives as long as the system.
type member struct {
	sys  *System
	id   record.MemberID
	name string

	mu      sync.Mutex
	next    uint64                 // the next id of a request or watch; starts at random, so that a restart reuses none
	asks    map[uint64]*wait       // requests sent to the node
	watches map[uint64]func(error) // watches on the node's activations
	watched map[uint64]func()      // cancels the node's watches on local activations
	life    *life                  // owns the waits of asks; ends when the node disconnects
	closed  bool
}

func newMember(s *System, id record.MemberID) *member {
	m := &member{
		sys: s, id: id, name: "node " + strconv.FormatUint(uint64(id), 10), next: rand.Uint64() >> 1,
		asks: map[uint64]*wait{}, watches: map[uint64]func(error){}, watched: map[uint64]func(){},
	}
	m.life = m.newRequestOwner()
	return m
}

// newRequestOwner creates the owner of the pending requests: an incarnation without a kind.
func (m *member) newRequestOwner() *life {
	return &life{
		act: &activation{sys: m.sys, pidName: m.name}, id: Identity{Kind: "member", Name: m.name},
		shard: &m.sys.shards[uint64(m.id)%shards],
	}
}

// post sends a remote message that has a body.
func (m *member) post(letter []byte, bulk bool) error {
	switch c := m.sys.courier.Load(); {
	case c == nil:
		return m.alone()
	case bulk:
		return (*c).PostBulk(m.id, letter)
	default:
		return (*c).Post(m.id, letter, false)
	}
}

// postResponse is post for the response to a request.
func (m *member) postResponse(letter []byte, bulk bool) error {
	if c := m.sys.courier.Load(); c != nil && bulk {
		return (*c).PostResponse(m.id, letter)
	}
	return m.post(letter, bulk)
}

func (m *member) alone() error {
	return fault.New(fault.Unreachable, "%s cannot be reached: this node is not connected to others", m.name)
}

func (m *member) send(l *letterv1.Letter, owed bool) error {
	b, err := proto.Marshal(l)
	if err != nil {
		return fault.New(fault.InvalidRequest, "write to %s: %w", m.name, err)
	}
	if c := m.sys.courier.Load(); c != nil {
		return (*c).Post(m.id, b, owed)
	}
	return m.alone()
}

// await registers a pending request.
func (m *member) await(f remoteRef, at time.Duration, reply func(any, error)) (*wait, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed || m.sys.closing.Load() {
		return nil, closing(f.String())
	}
	if len(m.asks) >= maxOpen {
		return nil, fault.New(fault.ThrottlingQuotaExceeded, "ask %s: %d requests are pending", f, maxOpen).
			WithHint("retry later")
	}
	m.next++
	w := &wait{life: m.life, at: at, msg: &distant{f, m.next}, reply: reply}
	// gone takes this lock first, so the incarnation has not ended.
	must(m.life.shard.add(w), "%s: its incarnation has ended", m.name)
	m.asks[m.next] = w
	return w, nil
}

// settle removes and returns a pending request, or nil.
func (m *member) settle(n uint64) *wait {
	m.mu.Lock()
	defer m.mu.Unlock()
	w := m.asks[n]
	delete(m.asks, n)
	return w
}

// watch registers a watcher of a remote activation.
func (m *member) watch(ended func(error)) (n uint64, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.next++
	m.watches[m.next] = ended
	switch {
	case m.closed || m.sys.closing.Load():
		err = closing(m.name)
	case len(m.watches) > maxOpen:
		err = fault.New(fault.ThrottlingQuotaExceeded, "watch on %s: %d are open", m.name, maxOpen)
	}
	return m.next, err
}

func (m *member) unwatch(n uint64) func(error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	ended := m.watches[n]
	delete(m.watches, n)
	return ended
}

// ended notifies a watcher, once.
func (m *member) ended(n uint64, why error) {
	if ended := m.unwatch(n); ended != nil {
		m.sys.callWatcher(ended, why)
	}
}

// gone fails everything that waits for the node, and cancels the node's watches on local activations.
func (m *member) gone(why error) {
	m.end(fault.New(fault.Unreachable, "%s is gone: %w", m.name, why).
		WithHint("refresh the routing and retry; the first try may have taken effect"), false)
}

// close is a permanent gone, for when the system closes.
func (m *member) close() { m.end(closing(m.name), true) }

func (m *member) end(why error, closed bool) {
	m.mu.Lock()
	watches, watched, life := m.watches, m.watched, m.life
	m.asks, m.watches, m.watched = map[uint64]*wait{}, map[uint64]func(error){}, map[uint64]func(){}
	m.life = m.newRequestOwner()
	m.closed = m.closed || closed
	m.mu.Unlock()
	for w := life.shard.shut(life); w != nil; {
		next := w.next
		w.next = nil
		m.sys.answer(w.reply, nil, why)
		w = next
	}
	for _, ended := range watches {
		m.sys.callWatcher(ended, why)
	}
	for _, stop := range watched {
		stop()
	}
}

// SendUserMessage implements protoactor's Process: it sends a message to a PID on the remote node.
func (m *member) SendUserMessage(pid *actor.PID, message any) {
	if id, err := identity.Parse(pid.Id); err == nil {
		remoteRef{m, id}.tell(actor.UnwrapEnvelopeMessage(message))
	}
}

// SendSystemMessage implements protoactor's Process. System messages are not forwarded: Ref.Watch replaces them.
func (m *member) SendSystemMessage(*actor.PID, any) {}

// Stop implements protoactor's Process. An activation cannot be stopped remotely.
func (m *member) Stop(*actor.PID) {}
