package jetstream

import (
	"bytes"
	"encoding/json"
	"errors"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// Limits on the acknowledgements of one connection. At the first two, the buffered acks are sent; at the third, the reader waits.
const (
	maxBufferedAcks      = 4096
	maxBufferedConsumers = 32
	maxAcksInFlight      = 1 << 16
)

// acks is a connection's acknowledgements since its last flush. The reader goroutine owns it.
type acks struct {
	subject  nats.Ack // the latest ack subject, whose strings the next one reuses
	gathered []*bufferedAcks
	count    int
	inFlight *budget.Bytes // counts acknowledgements, not bytes; nil before the first
}

// bufferedAcks becomes one Settle.
type bufferedAcks struct {
	key         consumerKey
	st          *streamView // the incarnation of the stream that they are for
	settlements []queue.Settlement
	replies     []router.Outgoing
}

// ack buffers a client's acknowledgement of a message. It runs on the reader, and reports whether the subject names a stream that
// the client may read, because clients treat every response but "no responders" as success.
func (cs *consumers) ack(c *session, m *nats.Message) bool {
	a := &c.acks
	if !nats.ParseAck(m.Subject, &a.subject) || a.subject.StreamSequence == 0 {
		return false
	}
	g, err := cs.ackBufferFor(c, consumerKey{a.subject.Stream, a.subject.Consumer})
	if cs.s.guarded && errors.Is(err, errStreamNotFound) { // the gateway would report a permissions violation
		c.refusePull(m.Reply, statusNoResponders)
		return true
	} else if err != nil {
		return false
	}
	body, more := bytes.CutPrefix(m.Payload, []byte("+NXT"))
	if s, ok := settlementOf(m.Payload); ok {
		s.Offset, s.Count = record.Offset(a.subject.StreamSequence-1), int(a.subject.Deliveries)
		g.settlements = append(g.settlements, s)
	}
	a.count++
	if more {
		cs.pull(c, g.key, m.Reply, body)
	} else if len(m.Reply) > 0 {
		g.replies = append(g.replies, router.Outgoing{To: bytes.Clone(m.Reply)})
	}
	if a.count >= maxBufferedAcks {
		cs.flush(c)
	}
	return true
}

// ackBufferFor returns the buffer for a consumer's acknowledgements. Errors: errStreamNotFound, and those of the authorizer.
func (cs *consumers) ackBufferFor(c *session, key consumerKey) (*bufferedAcks, error) {
	for _, g := range c.acks.gathered {
		if g.key == key {
			return g, nil
		}
	}
	if err := cs.s.authorize(c.who, access.Read, key.stream); err != nil {
		return nil, err
	}
	st, err := cs.s.lookup(key.stream)
	if err != nil {
		return nil, err
	}
	if len(c.acks.gathered) >= maxBufferedConsumers {
		cs.flush(c)
	}
	g := &bufferedAcks{key: key, st: st}
	c.acks.gathered = append(c.acks.gathered, g)
	return g, nil
}

// settlementOf parses the payload of an acknowledgement. As in JetStream, an unknown payload is ignored, and an invalid delay
// means no delay.
func settlementOf(payload []byte) (s queue.Settlement, ok bool) {
	switch {
	case len(payload) == 0, string(payload) == "+ACK", string(payload) == "+OK", hasPrefix(payload, "+NXT"):
		s.Outcome = queue.Ack
	case string(payload) == "+WPI":
		s.Outcome = queue.Working
	case hasPrefix(payload, "-NAK"):
		s.Outcome, s.Delay = queue.Later, max(delayOf(bytes.TrimSpace(payload[len("-NAK"):])), 0)
	case hasPrefix(payload, "+TERM"):
		reason := bytes.TrimSpace(payload[len("+TERM"):])
		s.Outcome, s.Reason = queue.Reject, string(reason[:min(len(reason), queue.MaxReasonBytes)])
	default:
		return s, false
	}
	return s, true
}

// delayOf reads {"delay": nanoseconds}, or a duration such as 1m30s.
func delayOf(text []byte) time.Duration {
	if len(text) == 0 {
		return 0
	}
	var options struct {
		Delay time.Duration `json:"delay"`
	}
	if json.Unmarshal(text, &options) != nil {
		options.Delay, _ = time.ParseDuration(string(text))
	}
	return options.Delay
}

// flush settles a connection's buffered acknowledgements. The reader calls it at the end of a read, when the connection ends, and
// before each API request and each pull, which therefore see the earlier acknowledgements.
func (cs *consumers) flush(c *session) {
	a := &c.acks
	if len(a.gathered) == 0 {
		return
	}
	if a.inFlight == nil {
		a.inFlight = budget.New(maxAcksInFlight)
	}
	for _, g := range a.gathered {
		cs.settle(c, g)
	}
	clear(a.gathered)
	a.gathered, a.count = a.gathered[:0], 0
}

// settle sends one Settle. An ack with a reply subject gets its reply when the Settle is durable, or "no responders" if it fails.
func (cs *consumers) settle(c *session, g *bufferedAcks) {
	const costOfCall = 16 // bounds the calls too
	inFlight, cost := c.acks.inFlight, int64(costOfCall+len(g.settlements)+len(g.replies))
	if _, ok := inFlight.Take(c.client.Gone(), cost); !ok {
		inFlight.Force(cost) // a client may acknowledge and disconnect; no more is read from it
	}
	client, replies := c.client, g.replies
	s := stream.Settle{Name: g.key.name, Settlements: g.settlements, Durable: len(replies) > 0}
	cs.s.port.Settle(g.st.at(c.who, cs.s.deadline()), s, func(_ stream.Done, err error) {
		inFlight.Give(cost)
		if len(replies) == 0 {
			return
		}
		if err != nil {
			for i := range replies {
				replies[i].Header = statusNoResponders.header()
			}
		}
		client.Send(replies)
	})
}
