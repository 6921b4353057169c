package router

import (
	"cmp"
	"sync"
	"sync/atomic"

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// The defaults of Options.
const (
	DefaultConnectionSubscriptions = 100_000
	DefaultConnectionBytes         = 128 << 20
	DefaultMemberSubscriptions     = 1_000_000
	DefaultMemberBytes             = 512 << 20
	DefaultOutboxBytes             = 32 << 20
)

// MaxRooms is how many may wait for room at one connection or member. Further ones are told that it is not crowded, and the
// limit of what waits there does the rest.
const MaxRooms = 1 << 16

// Options says how a router behaves. The zero value is useful: every zero field means its default.
type Options struct {
	// ConnectionSubscriptions and ConnectionBytes bound the subscriptions of one connection: their number, and the memory that
	// they take at worst, in bytes.
	ConnectionSubscriptions, ConnectionBytes int
	// MemberSubscriptions and MemberBytes bound those of all connections. The first few of a connection are never refused for
	// what others hold.
	MemberSubscriptions, MemberBytes int
	// OutboxBytes bounds the messages that wait for one other member.
	OutboxBytes int
	// Post gives a letter, in parts that it may keep, to Receive of another member's router, and does not block. done gets what
	// that returned, once, or why it is not known: fault.NotLeader and fault.UnsupportedVersion say that the member has no
	// router. It is needed only where Came is called.
	Post func(to record.MemberID, parts [][]byte, done func(error))
	// Observer is told what happens; nil means nobody.
	Observer Observer
}

// Observer is told what a router does. Its calls come from many goroutines and must not block.
type Observer interface {
	// Subscribed is called with 1 for a subscription of a client that begins, and with -1 for one that ends.
	Subscribed(change int)
	// SubscriptionRefused is called for a subscription that was one too many.
	SubscriptionRefused()
	// Dropped is called for messages that did not fit what waits for another member, or may not have reached it.
	Dropped(messages int)
}

type nobody struct{}

func (nobody) Subscribed(int)       {}
func (nobody) SubscriptionRefused() {}
func (nobody) Dropped(int)          {}

// Router is the plain subjects of one member. It is safe for concurrent use.
type Router struct {
	o       Options
	rounds  sync.Pool     // of *round
	stamps  atomic.Uint64 // names rounds
	heard   atomic.Pointer[func(note []byte)]
	callers callers

	mu      sync.RWMutex // taken before that of a peer
	filters node[audience]
	watched node[watches]
	held    holding // by all connections
	peers   map[record.MemberID]*peer
	address string // of this member's door
	moved   *watch // of the addresses
	closed  bool
}

var _ Sender = (*Router)(nil)

// New makes a router to which nobody listens. Close ends it.
func New(o Options) *Router {
	o.ConnectionSubscriptions = cmp.Or(o.ConnectionSubscriptions, DefaultConnectionSubscriptions)
	o.ConnectionBytes = cmp.Or(o.ConnectionBytes, DefaultConnectionBytes)
	o.MemberSubscriptions = cmp.Or(o.MemberSubscriptions, DefaultMemberSubscriptions)
	o.MemberBytes = cmp.Or(o.MemberBytes, DefaultMemberBytes)
	o.OutboxBytes = cmp.Or(o.OutboxBytes, DefaultOutboxBytes)
	if o.Observer == nil {
		o.Observer = nobody{}
	}
	r := &Router{o: o, peers: map[record.MemberID]*peer{}}
	r.rounds.New = func() any { return &round{r: r} }
	return r
}

// Close forgets the other members, and returns when no goroutine of the router is left.
func (r *Router) Close() {
	r.mu.Lock()
	r.closed = true
	for _, p := range r.peers {
		r.dismiss(p)
	}
	r.mu.Unlock()
	r.callers.close()
}

// Send implements Sender.
func (r *Router) Send(out []Outgoing) (unheard []int) {
	d := r.rounds.Get().(*round)
	for i := range out {
		if !d.route(out[i].To, &out[i].Message, origin{among: out[i].Among}) {
			unheard = append(unheard, i)
		}
	}
	d.wake()
	r.rounds.Put(d)
	return unheard
}

// SendAmong is Send for one message to its own subject. It reports whether one of the circle listens.
func (r *Router) SendAmong(m *nats.Message, among *Circle) (heard bool) {
	d := r.rounds.Get().(*round)
	heard = d.route(m.Subject, m, origin{among: among})
	d.wake()
	r.rounds.Put(d)
	return heard
}

// Listening implements Sender.
func (r *Router) Listening(subject string) (anywhere, here bool) {
	r.audiences(subject, func(a *audience) bool {
		anywhere, here = true, a.here > 0
		return here
	})
	return anywhere, here
}

// Subscribed implements Sender.
func (r *Router) Subscribed(subject, queue string) (anywhere, here bool) {
	r.audiences(subject, func(a *audience) bool {
		if a.filter != subject {
			return false
		}
		if queue == "" {
			anywhere, here = true, a.here > 0
		} else if g := a.queues[queue]; g != nil {
			anywhere, here = true, len(g.here) > 0
		}
		return true
	})
	return anywhere, here
}

// Crowded implements Sender. Of a connection at another member it knows only what waits for that member.
func (r *Router) Crowded(subject string, room func()) bool {
	return r.audiences(subject, func(a *audience) bool {
		for g := range a.all {
			for _, s := range g.here {
				if s.conn.outlet.Crowded(room) {
					return true
				}
			}
			for _, s := range g.far {
				if s.peer.crowded(room) {
					return true
				}
			}
		}
		return false
	})
}

// audiences reports whether one of those that listen to a subject is as asked for.
func (r *Router) audiences(subject string, is func(*audience) bool) bool {
	var few [8]*audience
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, a := range r.filters.match(few[:0], []byte(subject)) {
		if is(a) {
			return true
		}
	}
	return false
}
