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

// The subjects that the service handles, besides those of streams.
const (
	ownPrefix    = "$JS."
	apiPrefix    = "$JS.API."
	nextPrefix   = "$JS.API.CONSUMER.MSG.NEXT."
	ackPrefix    = "$JS.ACK."
	flowPrefix   = "$JS.FC."
	getPrefix    = "$JS.API.STREAM.MSG.GET."
	directPrefix = "$JS.API.DIRECT.GET."
)

// session is the service's side of one connection. Only the reader calls its methods.
type session struct {
	s        *Service
	client   router.Client
	who      caller.Who
	own      *router.Scope // nil without authentication
	requests *budget.Bytes // counts requests, not bytes

	publisher publisher
	acks      acks
	pulls     atomic.Int64              // waiting pulls; pumps update it too
	heldUntil atomic.Pointer[time.Time] // throttled by its quota until then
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
	case hasPrefix(m.Subject, transferPrefix):
		return c.serveTransfer(m)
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
func (c *session) Close() {
	c.Flush()
	c.publisher.abandonBatches()
}

// request serves an API request on its own goroutine, once the connection's earlier publishes have completed. It blocks while too
// many requests are in flight.
func (c *session) request(m *nats.Message) {
	earlier := c.publisher.pendingBatches()
	c.s.consumers.flush(c)
	release, ok := c.admit(m)
	if !ok {
		return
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

// admit blocks until an API request may run, and returns what ends it. ok is false if the connection ends first.
func (c *session) admit(m *nats.Message) (release func(), ok bool) {
	weight, releaseGet := int64(1+len(m.Payload)/bodyBytesPerRequest), func() {}
	if _, ok := c.requests.Take(c.client.Gone(), weight); !ok {
		return nil, false
	}
	if hasPrefix(m.Subject, getPrefix) || hasPrefix(m.Subject, directPrefix) {
		c.awaitThrottle()
		if releaseGet, ok = c.reserveGet(m); !ok {
			c.requests.Give(weight)
			return nil, false
		}
	}
	if _, ok := c.s.requests.Take(c.client.Gone(), weight); !ok {
		releaseGet()
		c.requests.Give(weight)
		return nil, false
	}
	return func() {
		c.s.requests.Give(weight)
		releaseGet()
		c.requests.Give(weight)
	}, true
}

func hasPrefix(b []byte, prefix string) bool {
	return len(b) >= len(prefix) && string(b[:len(prefix)]) == prefix
}
