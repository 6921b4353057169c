package mailbox

import (
	"fmt"
	"math"

	"github.com/millstream-io/millstream/proto/record"
)

// Header is the key of the envelope, which is the last header of a message or reply. Key and value of the record stay the id and the
// payload, so that tools and dead letters show them as they are.
const Header = "ms-actor"

// Kind says where a message comes from, and who gets the reply. The numbers are stored.
type Kind uint8

// The kinds of messages.
const (
	Send     Kind = iota // from a client, without a reply; also any record without an envelope
	Call                 // from a client, which gets a Reply
	Read                 // from a client, which gets the state in a Reply; no handler runs
	Input                // from a stream of the topology
	Tell                 // from an actor, without a reply
	Ask                  // from an actor, which gets a Response
	Response             // the reply to an Ask
	Timer                // a timer is due, unless it has been cancelled or replaced since
	Expire               // the state has expired, unless the actor has been active since
)

// FromClient reports whether messages of this kind come from outside the application.
func (k Kind) FromClient() bool { return k <= Read }

// Address names an actor within its application.
type Address struct{ Type, ID string }

// Position names a record.
type Position struct {
	Topic     string
	Partition record.Partition
	Offset    record.Offset
}

// String is "topic/partition@offset", or empty without a topic.
func (p Position) String() string {
	if p.Topic == "" {
		return ""
	}
	return fmt.Sprintf("%s/%d@%d", p.Topic, p.Partition, p.Offset)
}

// Message is a record of a mailbox. Its envelope has the version, the kind, and then the fields of that kind in the order below.
type Message struct {
	Kind    Kind
	ID      string          // of the receiver
	Payload []byte          // nil: null
	TimeMs  int64           // the event time; clients set their wall clock, by which request ids expire
	Headers []record.Header // without the envelope and the method
	Method  string          // "": none; a Response has that of its Ask

	// Of Send, Call and Read. A repeated (ID, User, RequestID) has no second effect.
	User      string
	RequestID string // "": no deduplication
	Token     []byte // is repeated in the Reply

	// Of Input: the record from which it was derived. Topic is empty if there is none.
	Source Position

	// Of Tell, Ask and Response.
	From   Address
	Hops   int    // how many sends in a row have passed the event time on
	Tag    string // of an Ask, and repeated in its Response
	Status Status // of a Response; unless it is OK, Payload is the text of an error

	// Of Timer.
	Timer string
	DueMs int64
}

// AppendEnvelope appends the value of the message's Header.
func (m *Message) AppendEnvelope(b []byte) []byte {
	kind := m.Kind
	if kind == Call && m.Method != "" { // see method.go
		kind = Read
	}
	b = appendNumber(appendNumber(b, Version), kind)
	switch m.Kind {
	case Send, Call, Read:
		b = appendBytes(appendText(appendText(b, m.User), m.RequestID), m.Token)
	case Input:
		b = appendNumber(appendNumber(appendText(b, m.Source.Topic), m.Source.Partition), m.Source.Offset)
	case Tell, Ask, Response:
		b = appendNumber(appendText(appendText(b, m.From.Type), m.From.ID), m.Hops)
		b = appendNumber(appendText(b, m.Tag), m.Status)
	case Timer:
		b = appendNumber(appendText(b, m.Timer), m.DueMs)
	}
	if m.Method != "" && kind != Read {
		b = appendNumber(b, methodMark)
	}
	return b
}

// Record encodes the message, and shares its payload. It belongs into the partition record.PartitionFor(Key, partitions).
func (m *Message) Record() record.Record { return *new(Encoder).Encode(m) }

// Encoder encodes one message after the other into the same buffers.
type Encoder struct {
	rec      record.Record
	envelope []byte
	method   []byte
}

// Encode is Message.Record. The result is valid until the next call.
func (e *Encoder) Encode(m *Message) *record.Record {
	r := &e.rec
	e.envelope = m.AppendEnvelope(e.envelope[:0])
	r.TimestampMs, r.Key, r.Value = m.TimeMs, append(r.Key[:0], m.ID...), m.Payload
	r.Headers = append(r.Headers[:0], m.Headers...)
	if m.Method != "" {
		e.method = append(e.method[:0], m.Method...)
		r.Headers = append(r.Headers, record.Header{Key: MethodHeader, Value: e.method})
	}
	r.Headers = append(r.Headers, record.Header{Key: Header, Value: e.envelope})
	return r
}

// maxEnvelopeBytes exceeds every valid envelope, and keeps stored messages and replies within a batch.
const maxEnvelopeBytes = 16 << 10

// Decode sets m to the message in a record, whose bytes it shares. Errors: fault.CorruptRecord, fault.UnsupportedVersion.
func (m *Message) Decode(rec *record.Record) error {
	const what = "the envelope of an actor's message"
	topic, from := m.Source.Topic, m.From.Type
	*m = Message{ID: string(rec.Key), Payload: rec.Value, TimeMs: rec.TimestampMs, Headers: rec.Headers}
	envelope, ok := envelopeOf(rec)
	if !ok {
		m.Method, m.Headers = CutMethod(rec.Headers)
		return nil
	}
	r := reader{rest: envelope, broken: len(envelope) > maxEnvelopeBytes}
	if _, err := r.version(what, Version); err != nil {
		return err
	}
	m.Kind = Kind(r.upTo(int64(Expire)))
	m.Headers = rec.Headers[:len(rec.Headers)-1]
	switch m.Kind {
	case Send, Call, Read:
		m.User, m.RequestID, m.Token = r.text(), r.text(), r.bytes()
	case Input:
		m.Source = Position{r.textLike(topic), record.Partition(r.number()), record.Offset(r.number())}
	case Tell, Ask, Response:
		m.From, m.Hops = Address{r.textLike(from), r.text()}, int(r.upTo(math.MaxInt16))
		m.Tag, m.Status = r.text(), r.status()
	case Timer:
		m.Timer, m.DueMs = r.text(), r.number()
	}
	// Without the mark, the header is one of an input record for a type without methods.
	switch method, others := CutMethod(m.Headers); {
	case method == "":
	case m.Kind == Read:
		m.Kind, m.Method, m.Headers = Call, method, others
	case len(r.rest) > 0:
		m.Method, m.Headers, r.broken = method, others, r.number() != methodMark || r.broken
	}
	return r.end(what)
}

func envelopeOf(rec *record.Record) (envelope []byte, ok bool) {
	if n := len(rec.Headers); n > 0 && rec.Headers[n-1].Key == Header {
		return rec.Headers[n-1].Value, true
	}
	return nil, false
}
