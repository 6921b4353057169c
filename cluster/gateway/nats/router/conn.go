package router

import (
	"bytes"
	"sync/atomic"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/nats"
)

// The worst-case memory of a subscription besides its names: for itself, and for each token of its filter.
const (
	subscriptionBytes = 384
	tokenBytes        = 320
)

const (
	// ownBytes is the subscription memory that a connection may use regardless of what others have taken.
	ownBytes = 16 << 10
	// removeBatch is how many subscriptions of a closing connection are removed per acquisition of the lock, which blocks all
	// publishers.
	removeBatch = 512
)

// Output receives the messages for a connection. It is safe for concurrent use, and no call blocks.
type Output interface {
	// Deliver copies a message for the subscription id. It returns false if the connection accepts no more.
	Deliver(id string, m nats.Message) bool
	// Wake starts writing what was delivered.
	Wake()
	// Crowded is Sender.Crowded for this connection. It must neither call the router nor call room itself.
	Crowded(room func()) bool
}

// Conn is a connection as the router sees it. Its methods are for the connection's reader, one at a time.
type Conn struct {
	r       *Router
	output  Output
	who     caller.Who
	round   round
	mayHear func(advisory *nats.Message) bool
	stamp   atomic.Uint64 // of the last round that delivered to it

	subscriptions map[string]*subscription // by ID; guarded by the router's lock, as is held
	held          holding
}

// holding is the number and the memory of subscriptions.
type holding struct{ count, bytes int }

func (h *holding) add(count, bytes int) { h.count, h.bytes = h.count+count, h.bytes+bytes }

func (h holding) fits(bytes, mostCount, mostBytes int) bool {
	return h.count < mostCount && h.bytes+bytes <= mostBytes
}

// Attach registers a connection. Close removes it.
func (r *Router) Attach(o Output) *Conn {
	return &Conn{r: r, output: o, round: round{r: r}, subscriptions: map[string]*subscription{}}
}

// Subscribe adds a subscription, in a queue group unless queue is empty. An id that is in use changes nothing. Errors:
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

// Unsubscribe removes a subscription once it has received after messages in total, which may be now. An unknown id changes
// nothing.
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

// Publish copies a message to its subscribers, and reports whether there are any. Without echo the connection's own subscriptions
// do not count. Flush starts the writes.
func (c *Conn) Publish(m *nats.Message, echo bool) (heard bool) { return c.PublishAmong(m, echo, nil) }

// PublishAmong is Publish restricted to a scope.
func (c *Conn) PublishAmong(m *nats.Message, echo bool, among *Scope) (heard bool) {
	if echo {
		return c.round.route(m.Subject, m, origin{among: among})
	}
	return c.round.route(m.Subject, m, origin{except: c, among: among})
}

// Answer is Publish to one subscription of this connection, and to nobody else.
func (c *Conn) Answer(m *nats.Message) { c.round.route(m.Subject, m, origin{only: c}) }

// Flush starts writing everything that was published, and sends subscription changes to other nodes. If much is pending for one
// of those nodes, Flush waits briefly, or until stop is closed, because messages that do not fit are dropped.
func (c *Conn) Flush(stop <-chan struct{}) {
	if behind := c.round.wake(); behind != nil {
		behind.awaitRoom(stop)
	}
}

// Close removes all subscriptions.
func (c *Conn) Close() {
	c.r.mu.Lock()
	for _, s := range c.subscriptions {
		c.end(s)
		c.round.changed = true
		if c.held.count%removeBatch == 0 {
			c.r.mu.Unlock()
			c.round.wake()
			c.r.mu.Lock()
		}
	}
	c.r.mu.Unlock()
	c.round.wake()
}

// end removes a subscription, unless it has been removed already. The caller holds the lock.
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
