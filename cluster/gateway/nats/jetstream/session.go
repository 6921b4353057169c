package jetstream

import (
	"bytes"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/proto/nats"
)

// The subjects that the service listens to, beside those of streams.
const (
	ownPrefix    = "$JS."
	apiPrefix    = "$JS.API."
	nextPrefix   = "$JS.API.CONSUMER.MSG.NEXT."
	ackPrefix    = "$JS.ACK."
	flowPrefix   = "$JS.FC."
	getPrefix    = "$JS.API.STREAM.MSG.GET."
	directPrefix = "$JS.API.DIRECT.GET."
)

// session is the service's side of one connection. Its methods are the reader's.
type session struct {
	s        *Service
	client   router.Client
	who      caller.Who
	own      *router.Circle // nil without a login
	requests *budget.Bytes  // counts requests, not bytes

	publisher publisher
	acks      acks
	pulls     atomic.Int64              // that wait; pumps count too
	heldUntil atomic.Pointer[time.Time] // by its quota, it gets no records before
}

// Publish implements router.Session.
func (c *session) Publish(m *nats.Message) bool {
	if !hasPrefix(m.Subject, ownPrefix) {
		return c.publisher.publish(m)
	}
	stored := !c.s.guarded && c.s.current().storesOwn && c.publisher.publish(m)
	return c.serveOwn(m) || stored
}

// serveOwn serves the subjects that begin with ownPrefix.
func (c *session) serveOwn(m *nats.Message) bool {
	switch {
	case hasPrefix(m.Subject, ackPrefix):
		return c.s.consumers.ack(c, m)
	case hasPrefix(m.Subject, nextPrefix):
		name, _, _ := bytes.Cut(m.Subject[len(nextPrefix):], []byte{'.'})
		c.publisher.awaitSilent(name)
		return c.s.consumers.next(c, m)
	case hasPrefix(m.Subject, flowPrefix):
		return c.s.consumers.flow(c, m)
	case hasPrefix(m.Subject, apiPrefix):
		c.request(m)
		return true
	}
	return false
}

// Flush implements router.Session.
func (c *session) Flush() {
	c.publisher.rest()
	c.s.consumers.flush(c)
}

// Close implements router.Session.
func (c *session) Close() { c.Flush() }

// request has a request of the API served on a goroutine of its own, when the earlier publishes are over. It waits
// while too many are under way.
func (c *session) request(m *nats.Message) {
	earlier := c.publisher.underWay()
	c.s.consumers.flush(c)
	if hasPrefix(m.Subject, getPrefix) || hasPrefix(m.Subject, directPrefix) {
		c.awaitShare()
	}
	if _, ok := c.requests.Take(c.client.Gone(), 1); !ok {
		return
	}
	if _, ok := c.s.requests.Take(c.client.Gone(), 1); !ok {
		c.requests.Give(1)
		return
	}
	release := func() {
		c.s.requests.Give(1)
		c.requests.Give(1)
	}
	op := string(m.Subject[len(apiPrefix):])
	r := &request{s: c.s, session: c, who: c.who, inbox: bytes.Clone(m.Reply), body: bytes.Clone(m.Payload)}
	level, asked := headerValue(m.Header, headerRequiredLevel)
	r.tooNew = asked && !levelServed(string(level))
	serve := func() {
		defer release()
		for _, f := range earlier {
			select {
			case <-f.done:
			case <-c.s.closing:
				r.fail(errUnavailable)
				return
			}
		}
		c.s.serve(op, r)
	}
	if !c.s.spawn(serve) {
		release()
	}
}

func hasPrefix(b []byte, prefix string) bool {
	return len(b) >= len(prefix) && string(b[:len(prefix)]) == prefix
}
