package router

import (
	"bytes"
	"sync/atomic"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/nats"
)

// What a subscription takes of the memory at worst, beside its names: for itself, and for each token of its filter.
const (
	subscriptionBytes = 384
	tokenBytes        = 320
)

const (
	// ownBytes is what a connection may hold in subscriptions however much the others have taken.
	ownBytes = 16 << 10
	// endedAtOnce is how many subscriptions of a connection that closes end under one lock, for which all publishers wait.
	endedAtOnce = 512
)

// Outlet is where the messages for a connection go. It is safe for concurrent use, and no call blocks.
type Outlet interface {
	// Deliver copies a message for the subscription id. False says that the connection takes no more.
	Deliver(id string, m nats.Message) bool
	// Wake has what was delivered written.
	Wake()
	// Crowded is Sender.Crowded for this connection. It must neither call the router nor call room itself.
	Crowded(room func()) bool
}

// Conn is a connection as the router sees it. Its methods are for the connection's reader, one at a time.
type Conn struct {
	r      *Router
	outlet Outlet
	who    caller.Who
	round  round
	stamp  atomic.Uint64 // of the last round that has something for it

	subscriptions map[string]*subscription // by id; under the router's lock, as is held
	held          holding
}

// holding is what subscriptions take.
type holding struct{ count, bytes int }

func (h *holding) add(count, bytes int) { h.count, h.bytes = h.count+count, h.bytes+bytes }

func (h holding) fits(bytes, mostCount, mostBytes int) bool {
	return h.count < mostCount && h.bytes+bytes <= mostBytes
}

// Attach begins a connection. Close ends it.
func (r *Router) Attach(o Outlet) *Conn {
	return &Conn{r: r, outlet: o, round: round{r: r}, subscriptions: map[string]*subscription{}}
}

// Subscribe begins a subscription, in a queue group unless queue is empty. An id that is in use changes nothing. Errors:
// nats.ErrFilter, nats.ErrManySubscriptions.
func (c *Conn) Subscribe(filter, queue, id []byte) error {
	if !nats.ValidFilter(filter) {
		return nats.ErrFilter
	}
	r := c.r
	size := subscriptionBytes + 2*len(filter) + len(queue) + len(id) + tokenBytes*(1+bytes.Count(filter, []byte(".")))
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.subscriptions[string(id)] != nil {
		return nil
	}
	if !c.held.fits(size, r.o.ConnectionSubscriptions, r.o.ConnectionBytes) ||
		c.held.bytes+size > ownBytes && !r.held.fits(size, r.o.MemberSubscriptions, r.o.MemberBytes) {
		r.o.Observer.SubscriptionRefused()
		return nats.ErrManySubscriptions
	}
	s := &subscription{conn: c, id: string(id), bytes: size}
	c.subscriptions[s.id] = s
	c.held.add(1, size)
	r.held.add(1, size)
	r.insert(s, interest{string(filter), string(queue)})
	r.o.Observer.Subscribed(1)
	c.round.changed = true
	return nil
}

// Unsubscribe ends a subscription when it has got so many messages in all, which may be now. An unknown id changes nothing.
func (c *Conn) Unsubscribe(id []byte, after int64) {
	c.r.mu.Lock()
	defer c.r.mu.Unlock()
	switch s := c.subscriptions[string(id)]; {
	case s == nil:
	case after > s.got.Load():
		s.most = after
	default:
		c.end(s)
		c.round.changed = true
	}
}

// Publish copies a message to those who listen, and reports whether anybody does. Without echo the connection's own
// subscriptions do not count. Flush has it written.
func (c *Conn) Publish(m *nats.Message, echo bool) (heard bool) { return c.PublishAmong(m, echo, nil) }

// PublishAmong is Publish to a circle.
func (c *Conn) PublishAmong(m *nats.Message, echo bool, among *Circle) (heard bool) {
	if echo {
		return c.round.route(m.Subject, m, origin{among: among})
	}
	return c.round.route(m.Subject, m, origin{except: c, among: among})
}

// Answer is Publish to one subscription of this connection, and to nobody else.
func (c *Conn) Answer(m *nats.Message) { c.round.route(m.Subject, m, origin{only: c}) }

// Flush has all written that was published, and tells other members of subscriptions. Where much waits for one of them, it
// waits a moment, or until stop is closed: what does not fit is lost.
func (c *Conn) Flush(stop <-chan struct{}) {
	if behind := c.round.wake(); behind != nil {
		behind.awaitRoom(stop)
	}
}

// Close ends all subscriptions.
func (c *Conn) Close() {
	c.r.mu.Lock()
	for _, s := range c.subscriptions {
		c.end(s)
		c.round.changed = true
		if c.held.count%endedAtOnce == 0 {
			c.r.mu.Unlock()
			c.round.wake()
			c.r.mu.Lock()
		}
	}
	c.r.mu.Unlock()
	c.round.wake()
}

// end ends a subscription unless somebody else has. The caller has the lock.
func (c *Conn) end(s *subscription) {
	if s.group == nil {
		return
	}
	delete(c.subscriptions, s.id)
	c.held.add(-1, -s.bytes)
	c.r.held.add(-1, -s.bytes)
	c.r.remove(s)
	c.r.o.Observer.Subscribed(-1)
}
