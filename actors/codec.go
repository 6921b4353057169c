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

// Codec says how the messages of one type travel to other members. A message without one stays on its member.
type Codec struct {
	// Number names the type between members: from 1, and never given to another type.
	Number uint32
	// Type is a value of the type: Heartbeat{}, or (*Heartbeat)(nil).
	Type any
	// Encode and Decode run on any goroutine and must not block. Encode gives the bytes up; those of Decode are its own,
	// and come from another member: an error ends the connection to it.
	Encode func(m any) ([]byte, error)
	Decode func(b []byte) (any, error)
	// Bulk says that messages of the type are large and may wait: they delay no others, and keep no order with them.
	// Encode leaves LetterRoom bytes free in front of them, so that they are not copied again.
	Bulk bool
}

// LetterRoom is the room in bytes that Encode leaves in front of the messages of a bulk codec.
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

// codecs are those of a system. They are replaced and never changed.
type codecs struct {
	numbers map[uint32]*Codec
	types   map[reflect.Type]*Codec
}

// RegisterCodec makes a type of messages known to all members that do the same. It panics on a codec that is not
// complete, and on a number or type that has one: those are mistakes in the program.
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

// encode writes a letter that says m. No message has the number 0.
func (c *codecs) encode(l *letterv1.Letter, m any) (letter []byte, bulk bool, err error) {
	if m == nil {
		letter, err = proto.Marshal(l)
		return letter, false, err
	}
	k := c.types[reflect.TypeOf(m)]
	if k == nil {
		return nil, false, fault.New(fault.InvalidRequest, "messages of type %T stay on their member", m)
	}
	b, err := k.Encode(m)
	if err != nil {
		return nil, false, fmt.Errorf("encode %T: %w", m, err)
	}
	l.Type = k.Number
	if k.Bulk {
		letter, err = around(b, l)
		return letter, true, err
	}
	l.Body = b
	letter, err = proto.Marshal(l)
	return letter, false, err
}

// letterBody is the number of Letter.Body.
const letterBody protowire.Number = 6

// around writes a letter in the room in front of its body.
func around(b []byte, l *letterv1.Letter) ([]byte, error) {
	head, err := proto.Marshal(l)
	if err != nil {
		return nil, err
	}
	head = protowire.AppendTag(head, letterBody, protowire.BytesType)
	head = protowire.AppendVarint(head, uint64(len(b)-LetterRoom))
	if len(head) > LetterRoom { // an actor with a long name
		return append(head, b[LetterRoom:]...), nil
	}
	at := LetterRoom - len(head)
	copy(b[at:], head)
	return b[at:], nil
}

// readLetter reads a letter. The body that ends it is not copied.
func readLetter(b []byte) (*letterv1.Letter, error) {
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
		if num == letterBody && typ == protowire.BytesType && n+size == len(rest) {
			body, _ := protowire.ConsumeBytes(rest[n:])
			err := proto.Unmarshal(b[:len(b)-len(rest)], l)
			l.Body = body
			return l, err
		}
		rest = rest[n+size:]
	}
	return l, proto.Unmarshal(b, l)
}

// decode makes a message of what another member sent. known is false for a number of a newer build.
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
