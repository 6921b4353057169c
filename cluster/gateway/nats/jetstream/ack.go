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

// Limits of what one connection acknowledges. At the first two, what was gathered is sent; at the third, the reader waits.
const (
	mostGatheredAcks      = 4096
	mostGatheredConsumers = 32
	mostAcksInFlight      = 1 << 16
)

// acks is what a connection has acknowledged since its last flush. It is the reader's.
type acks struct {
	subject  nats.Ack // the newest, which lends its names to the next
	gathered []*gatheredAcks
	count    int
	inFlight *budget.Bytes // counts acknowledgements, not bytes; nil before the first
}

// gatheredAcks becomes one Settle.
type gatheredAcks struct {
	key         consumerKey
	st          *streamView // the life of the stream that they were meant for
	settlements []queue.Settlement
	replies     []router.Outgoing
}

// ack gathers what a client says of a message. It runs on the reader, and reports whether the subject names a stream and
// the client may read it: clients take any other answer than "no responders" for a yes.
func (cs *consumers) ack(c *session, m *nats.Message) bool {
	a := &c.acks
	if !nats.ParseAck(m.Subject, &a.subject) || a.subject.StreamSequence == 0 {
		return false
	}
	g, err := cs.gatheredFor(c, consumerKey{a.subject.Stream, a.subject.Consumer})
	if cs.s.guarded && errors.Is(err, errStreamNotFound) { // the door would call it a violation
		c.refusePull(m.Reply, nobodyThere)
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
	if a.count >= mostGatheredAcks {
		cs.flush(c)
	}
	return true
}

// gatheredFor finds where the acknowledgements of a consumer are gathered. Errors: errStreamNotFound, and those of the guard.
func (cs *consumers) gatheredFor(c *session, key consumerKey) (*gatheredAcks, error) {
	for _, g := range c.acks.gathered {
		if g.key == key {
			return g, nil
		}
	}
	if err := cs.s.permit(c.who, access.Read, key.stream); err != nil {
		return nil, err
	}
	st, err := cs.s.lookup(key.stream)
	if err != nil {
		return nil, err
	}
	if len(c.acks.gathered) >= mostGatheredConsumers {
		cs.flush(c)
	}
	g := &gatheredAcks{key: key, st: st}
	c.acks.gathered = append(c.acks.gathered, g)
	return g, nil
}

// settlementOf reads the payload of an acknowledgement. As in JetStream, one that it does not know says nothing, and a delay
// that cannot be read is none.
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

// flush settles what a connection has gathered. The reader calls it at the end of a read, before each request of the API and
// each pull, which therefore see the acknowledgements before them, and when the connection ends.
func (cs *consumers) flush(c *session) {
	a := &c.acks
	if len(a.gathered) == 0 {
		return
	}
	if a.inFlight == nil {
		a.inFlight = budget.New(mostAcksInFlight)
	}
	for _, g := range a.gathered {
		cs.settle(c, g)
	}
	clear(a.gathered)
	a.gathered, a.count = a.gathered[:0], 0
}

// settle sends one Settle. Who has asked for an answer gets it when that is durable, and "no responders" when it fails.
func (cs *consumers) settle(c *session, g *gatheredAcks) {
	const costOfCall = 16 // bounds the calls too
	inFlight, cost := c.acks.inFlight, int64(costOfCall+len(g.settlements)+len(g.replies))
	if _, ok := inFlight.Take(c.client.Gone(), cost); !ok {
		inFlight.Force(cost) // a client may acknowledge and leave; no more is read from it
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
				replies[i].Header = nobodyThere.header()
			}
		}
		client.Send(replies)
	})
}
