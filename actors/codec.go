package actors

import (
	"fmt"
	"maps"
	"reflect"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/proto/fault"
	letterv1 "github.com/millstream-io/millstream/proto/letter/v1"
)

// Codec serializes one message type for other nodes. A message without a codec cannot leave its node.
type Codec struct {
	// Number identifies the type on the wire. It starts at 1 and is never reused for another type.
	Number uint32
	// Type is a value of the type: Heartbeat{}, or (*Heartbeat)(nil).
	Type any
	// Encode and Decode run on any goroutine and must not block. Encode's result belongs to the caller. Decode owns its input,
	// which comes from another node: an error closes the connection to that node.
	Encode func(m any) ([]byte, error)
	Decode func(b []byte) (any, error)
	// Bulk marks messages that are large and not urgent: they delay no other messages and are not ordered with them. Encode must
	// leave LetterRoom bytes free at the front, so that the payload is not copied again.
	Bulk bool
}

// LetterRoom is the headroom, in bytes, that a bulk codec's Encode leaves for the envelope of a remote message.
const LetterRoom = 256

// Protobuf is the codec of a protobuf message, as in Protobuf[pb.Example](1); actors see *pb.Example.
func Protobuf[T any, P interface {
	*T
	proto.Message
}](number uint32) Codec {
	return Codec{
		Number: number, Type: P(nil),
		Encode: func(m any) ([]byte, error) { return proto.Marshal(m.(P)) },
		Decode: func(b []byte) (any, error) {
			m := P(new(T))
			return m, proto.Unmarshal(b, m)
		},
	}
}

// codecs is the codec table of a system. It is copied on write.
type codecs struct {
	numbers map[uint32]*Codec
	types   map[reflect.Type]*Codec
}

// RegisterCodec enables a message type between all nodes that register it. It panics on an incomplete codec, and on a number or
// type that is already registered: those are programming errors.
func (s *System) RegisterCodec(c Codec) {
	must(c.Number > 0 && c.Type != nil && c.Encode != nil && c.Decode != nil, "register codec %d of %T: not complete",
		c.Number, c.Type)
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.codecs.Load()
	t := reflect.TypeOf(c.Type)
	must(old.numbers[c.Number] == nil && old.types[t] == nil, "register codec %d of %T twice", c.Number, c.Type)
	next := &codecs{maps.Clone(old.numbers), maps.Clone(old.types)}
	next.numbers[c.Number], next.types[t] = &c, &c
	s.codecs.Store(next)
}

// encode writes a remote message with the body m. A nil m has the type number 0.
func (c *codecs) encode(l *letterv1.Letter, m any) (letter []byte, bulk bool, err error) {
	if m == nil {
		letter, err = proto.Marshal(l)
		return letter, false, err
	}
	k := c.types[reflect.TypeOf(m)]
	if k == nil {
		return nil, false, fault.New(fault.InvalidRequest, "messages of type %T stay on their node", m)
	}
	b, err := k.Encode(m)
	if err != nil {
		return nil, false, fmt.Errorf("encode %T: %w", m, err)
	}
	l.Type = k.Number
	if k.Bulk {
		letter, err = prependEnvelope(b, l)
		return letter, true, err
	}
	l.Body = b
	letter, err = proto.Marshal(l)
	return letter, false, err
}

// envelopeBodyField is the protobuf field number of Letter.Body.
const envelopeBodyField protowire.Number = 6

// prependEnvelope writes the envelope into the headroom before the body.
func prependEnvelope(b []byte, l *letterv1.Letter) ([]byte, error) {
	head, err := proto.Marshal(l)
	if err != nil {
		return nil, err
	}
	head = protowire.AppendTag(head, envelopeBodyField, protowire.BytesType)
	head = protowire.AppendVarint(head, uint64(len(b)-LetterRoom))
	if len(head) > LetterRoom { // an actor with a long name
		return append(head, b[LetterRoom:]...), nil
	}
	at := LetterRoom - len(head)
	copy(b[at:], head)
	return b[at:], nil
}

// readEnvelope decodes the envelope of a remote message. The body, which comes last, is not copied.
func readEnvelope(b []byte) (*letterv1.Letter, error) {
	l := new(letterv1.Letter)
	for rest := b; len(rest) > 0; {
		num, typ, n := protowire.ConsumeTag(rest)
		if n < 0 {
			break
		}
		size := protowire.ConsumeFieldValue(num, typ, rest[n:])
		if size < 0 {
			break
		}
		if num == envelopeBodyField && typ == protowire.BytesType && n+size == len(rest) {
			body, _ := protowire.ConsumeBytes(rest[n:])
			err := proto.Unmarshal(b[:len(b)-len(rest)], l)
			l.Body = body
			return l, err
		}
		rest = rest[n+size:]
	}
	return l, proto.Unmarshal(b, l)
}

// decode decodes a message body from another node. known is false for a type number of a newer build.
func (c *codecs) decode(number uint32, b []byte) (m any, known bool, err error) {
	if number == 0 {
		return nil, true, nil
	}
	k := c.numbers[number]
	if k == nil {
		return nil, false, nil
	}
	if m, err = k.Decode(b); err != nil {
		return nil, true, fmt.Errorf("decode %T: %w", k.Type, err)
	}
	return m, true, nil
}

func refusalOf(err error) *letterv1.Refusal {
	if err == nil {
		return nil
	}
	w := fault.WordsOf(err)
	return &letterv1.Refusal{Code: w.Reason, Message: w.Message, Hint: w.Hint}
}

func errorOf(r *letterv1.Refusal) error {
	if r == nil {
		return nil
	}
	return fault.Words{Reason: r.Code, Message: r.Message, Hint: r.Hint}.Err()
}
