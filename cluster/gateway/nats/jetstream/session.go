package jetstream

import (
	"bytes"
	"sync/atomic"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/proto/nats"
)

// The subjects that the service listens to, beside those of streams.
const (
	ownPrefix  = "$JS."
	apiPrefix  = "$JS.API."
	nextPrefix = "$JS.API.CONSUMER.MSG.NEXT."
	ackPrefix  = "$JS.ACK."
	flowPrefix = "$JS.FC."
)

// session is the service's side of one connection. Its methods are the reader's.
type session struct {
	s        *Service
	client   router.Client
	who      caller.Who
	requests *budget.Bytes // counts requests, not bytes

	publisher publisher
	acks      acks
	pulls     atomic.Int64 // that wait; pumps count too
}

// Publish implements router.Session.
func (c *session) Publish(m *nats.Message) bool {
	if !hasPrefix(m.Subject, ownPrefix) {
		return c.publisher.publish(m)
	}
	stored := c.s.current().storesOwn && c.publisher.publish(m)
	return c.own(m) || stored
}

// own serves the subjects that begin with ownPrefix.
func (c *session) own(m *nats.Message) bool {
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
	r := &request{s: c.s, client: c.client, who: c.who, inbox: bytes.Clone(m.Reply), body: bytes.Clone(m.Payload)}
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
