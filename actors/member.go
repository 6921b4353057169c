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

// maxOpen bounds what one member may have open with another: questions, and watches.
const maxOpen = 1 << 16

// member is what a system knows of another member: the library's process behind every PID there, and what is open
// between the two. A Ref leads to it, so it lives as long as the system.
type member struct {
	sys  *System
	id   record.MemberID
	name string

	mu      sync.Mutex
	next    uint64                 // the name of a question or a watch; begins anywhere, so that a restart repeats none
	asks    map[uint64]*wait       // that were sent there
	watches map[uint64]func(error) // of activations there
	watched map[uint64]func()      // of activations here, for the member: they end the watch
	life    *life                  // holds asks; ends when the member goes
	closed  bool
}

func newMember(s *System, id record.MemberID) *member {
	m := &member{
		sys: s, id: id, name: "member " + strconv.FormatUint(uint64(id), 10), next: rand.Uint64() >> 1,
		asks: map[uint64]*wait{}, watches: map[uint64]func(error){}, watched: map[uint64]func(){},
	}
	m.life = m.born()
	return m
}

// born makes what the waits of questions hang on: a life of no kind.
func (m *member) born() *life {
	return &life{
		act: &activation{sys: m.sys, pidName: m.name}, id: Identity{Kind: "member", Name: m.name},
		shard: &m.sys.shards[uint64(m.id)%shards],
	}
}

// post sends a letter that has a message.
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

func (m *member) alone() error {
	return fault.New(fault.Unreachable, "%s cannot be reached: this member is not connected to others", m.name)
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

// await begins a wait for an answer.
func (m *member) await(f far, at time.Duration, reply func(any, error)) (*wait, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed || m.sys.closing.Load() {
		return nil, closing(f.String())
	}
	if len(m.asks) >= maxOpen {
		return nil, fault.New(fault.ThrottlingQuotaExceeded, "ask %s: %d questions are open", f, maxOpen).
			WithHint("retry later")
	}
	m.next++
	w := &wait{life: m.life, at: at, msg: &distant{f, m.next}, reply: reply}
	// Under the lock that gone takes first: the life has not ended.
	must(m.life.shard.add(w), "%s: its life has ended", m.name)
	m.asks[m.next] = w
	return w, nil
}

// settle takes a question that has its answer, or nil.
func (m *member) settle(n uint64) *wait {
	m.mu.Lock()
	defer m.mu.Unlock()
	w := m.asks[n]
	delete(m.asks, n)
	return w
}

// watch notes who hears of an end there.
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

// ended tells whoever watches, once.
func (m *member) ended(n uint64, why error) {
	if ended := m.unwatch(n); ended != nil {
		m.sys.tellEnd(ended, why)
	}
}

// gone refuses everything that waits for the member, and ends what it watches here.
func (m *member) gone(why error) {
	m.end(fault.New(fault.Unreachable, "%s is gone: %w", m.name, why).
		WithHint("refresh the routing and retry; the first try may have taken effect"), false)
}

// close is gone for good: the system closes.
func (m *member) close() { m.end(closing(m.name), true) }

func (m *member) end(why error, closed bool) {
	m.mu.Lock()
	watches, watched, life := m.watches, m.watched, m.life
	m.asks, m.watches, m.watched = map[uint64]*wait{}, map[uint64]func(error){}, map[uint64]func(){}
	m.life = m.born()
	m.closed = m.closed || closed
	m.mu.Unlock()
	for w := life.shard.shut(life); w != nil; {
		next := w.next
		w.next = nil
		m.sys.answer(w.reply, nil, why)
		w = next
	}
	for _, ended := range watches {
		m.sys.tellEnd(ended, why)
	}
	for _, stop := range watched {
		stop()
	}
}

// SendUserMessage implements the library's Process: what it sends to a PID on the member goes there.
func (m *member) SendUserMessage(pid *actor.PID, message any) {
	if id, err := identity.Parse(pid.Id); err == nil {
		far{m, id}.tell(actor.UnwrapEnvelopeMessage(message))
	}
}

// SendSystemMessage implements the library's Process. Its own messages stay here: Ref.Watch does what they would.
func (m *member) SendSystemMessage(*actor.PID, any) {}

// Stop implements the library's Process. Nobody stops an activation from another member.
func (m *member) Stop(*actor.PID) {}
