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

// MaxRooms is how many senders may wait for room at one connection or node. Further senders get no backpressure, and the limit on
// pending output applies instead.
const MaxRooms = 1 << 16

// TrustedBytes is how much a connection must have read to count as one that keeps up. The kernel's buffers take less than that for a
// client that is frozen.
const TrustedBytes = 512 << 10

// Options configures a router. The zero value is useful: every zero field means its default.
type Options struct {
	// ConnectionSubscriptions and ConnectionBytes bound the subscriptions of one connection: their number, and their worst-case
	// memory, in bytes.
	ConnectionSubscriptions, ConnectionBytes int
	// MemberSubscriptions and MemberBytes bound those of all connections. A connection's first few subscriptions are never
	// rejected because of what others hold.
	MemberSubscriptions, MemberBytes int
	// OutboxBytes bounds the messages pending for one other node.
	OutboxBytes int
	// Post sends a frame, in parts that it may retain, to Receive of another node's router, and does not block. done is called
	// once, with Receive's result or the reason why that is unknown: fault.NotLeader and fault.UnsupportedVersion mean that the
	// node has no router. Post is needed only if Came is called.
	Post func(to record.MemberID, parts [][]byte, done func(error))
	// Observer receives events, and may be nil.
	Observer Observer
}

// Observer receives a router's events. Its methods are called from many goroutines and must not block.
type Observer interface {
	// Subscribed is called with 1 for a subscription of a client that begins, and with -1 for one that ends.
	Subscribed(change int)
	// SubscriptionRefused is called for a subscription that exceeded a limit.
	SubscriptionRefused()
	// Dropped is called for messages that did not fit the queue for another node, or may not have reached it.
	Dropped(messages int)
}

type noopObserver struct{}

func (noopObserver) Subscribed(int)       {}
func (noopObserver) SubscriptionRefused() {}
func (noopObserver) Dropped(int)          {}

// Router routes the core NATS subjects of one node. It is safe for concurrent use.
type Router struct {
	o         Options
	rounds    sync.Pool     // of *round
	stamps    atomic.Uint64 // numbers the rounds
	heard     atomic.Pointer[func(note []byte)]
	callbacks callbacks

	mu      sync.RWMutex // acquired before a peer's lock
	filters node[audience]
	watched node[watches]
	held    holding // by all connections
	peers   map[record.MemberID]*peer
	address string // of this node's listener
	moved   *watch // watches the addresses
	closed  bool
}

var _ Sender = (*Router)(nil)

// New returns a router without subscriptions. It must be closed.
func New(o Options) *Router {
	o.ConnectionSubscriptions = cmp.Or(o.ConnectionSubscriptions, DefaultConnectionSubscriptions)
	o.ConnectionBytes = cmp.Or(o.ConnectionBytes, DefaultConnectionBytes)
	o.MemberSubscriptions = cmp.Or(o.MemberSubscriptions, DefaultMemberSubscriptions)
	o.MemberBytes = cmp.Or(o.MemberBytes, DefaultMemberBytes)
	o.OutboxBytes = cmp.Or(o.OutboxBytes, DefaultOutboxBytes)
	if o.Observer == nil {
		o.Observer = noopObserver{}
	}
	r := &Router{o: o, peers: map[record.MemberID]*peer{}}
	r.rounds.New = func() any { return &round{r: r} }
	return r
}

// Close forgets the other nodes, and returns when no goroutine of the router is left.
func (r *Router) Close() {
	r.mu.Lock()
	r.closed = true
	for _, p := range r.peers {
		r.removePeer(p)
	}
	r.mu.Unlock()
	r.callbacks.close()
}

// Send implements Sender.
func (r *Router) Send(out []Outgoing) (unheard []int) {
	d := r.rounds.Get().(*round)
	for i := range out {
		if !d.route(out[i].To, &out[i].Message, origin{among: out[i].Among, advisory: out[i].Advisory}) {
			unheard = append(unheard, i)
		}
	}
	d.wake()
	r.rounds.Put(d)
	return unheard
}

// SendAmong is Send for one message to its own subject. It reports whether the scope has a subscriber.
func (r *Router) SendAmong(m *nats.Message, among *Scope) (heard bool) {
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

// Crowded implements Sender. For a connection on another node, it knows only what is pending for that node.
func (r *Router) Crowded(subject string, room func()) bool {
	return r.audiences(subject, func(a *audience) bool {
		for g := range a.all {
			for _, s := range g.here {
				if s.conn.output.Crowded(room) {
					return true
				}
			}
			for _, s := range g.remote {
				if s.peer.crowded(room) {
					return true
				}
			}
		}
		return false
	})
}

// audiences reports whether an audience that matches the subject satisfies is.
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
