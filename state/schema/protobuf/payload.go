package protobuf

import (
	"encoding/binary"
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

var errWireFormat = errors.New("a message has an invalid wire format")

// AppendPayload implements schema.Transcoder. The value is of the first message of the file, in Protobuf's JSON.
func (s *Schema) AppendPayload(dst, text []byte) ([]byte, error) {
	if s.File.Messages().Len() == 0 {
		return dst, errors.New("the schema has no message")
	}
	m := dynamicpb.NewMessage(s.File.Messages().Get(0))
	if err := (protojson.UnmarshalOptions{RecursionLimit: maxNesting}).Unmarshal(text, m); err != nil {
		return dst, err
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(append(dst, 0), m) // an empty path names the first message
}

// PayloadJSON implements schema.Transcoder. It also writes fields that have their default value.
func (s *Schema) PayloadJSON(payload []byte) ([]byte, error) {
	d, payload := s.message(payload)
	if d == nil {
		return nil, errors.New("it names no message of the schema")
	}
	m := dynamicpb.NewMessage(d)
	if err := Unmarshal(payload, m, proto.UnmarshalOptions{RecursionLimit: maxNesting}); err != nil {
		return nil, err
	}
	var w weight
	if !w.message(m) {
		return nil, fmt.Errorf("with its names and defaults the value may come to more than %d bytes", maxWeight)
	}
	return protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(m)
}

// Fits reports whether a payload is a message of the schema, without a field that its type lacks. Nested messages may have such fields.
func (s *Schema) Fits(payload []byte) bool {
	d, payload := s.message(payload)
	if d == nil {
		return false
	}
	m := dynamicpb.NewMessage(d)
	return Unmarshal(payload, m, proto.UnmarshalOptions{RecursionLimit: maxNesting}) == nil && len(m.GetUnknown()) == 0
}

// Unmarshal is options.Unmarshal for a message or an extension without generated code. For those, the library panics if the entry of a
// map repeats its key with another wire type. After an error, m may be partly filled.
func Unmarshal(b []byte, m proto.Message, options proto.UnmarshalOptions) (err error) {
	defer func() {
		if recover() != nil {
			err = errWireFormat
		}
	}()
	return options.Unmarshal(b, m)
}

// A payload has no names and no defaults, so a small one may be gigabytes as JSON.
const (
	maxWeight   = 64 << 20
	fieldWeight = 8
)

// weight estimates the bytes that the JSON has in addition to those of a payload. Its methods add to it, and report whether it is
// within its bound.
type weight int

func (w *weight) message(m protoreflect.Message) bool {
	fields, ok := m.Descriptor().Fields(), true
	for i := 0; ok && i < fields.Len(); i++ {
		f := fields.Get(i)
		*w += weight(fieldWeight + len(f.JSONName()))
		switch ok = *w <= maxWeight; {
		case !m.Has(f) && (f.HasPresence() || f.Cardinality() == protoreflect.Repeated):
		case f.IsMap():
			m.Get(f).Map().Range(func(_ protoreflect.MapKey, v protoreflect.Value) bool {
				ok = w.value(f.MapValue(), v)
				return ok
			})
		case f.IsList():
			for list, n := m.Get(f).List(), 0; ok && n < list.Len(); n++ {
				ok = w.value(f, list.Get(n))
			}
		default:
			ok = w.value(f, m.Get(f))
		}
	}
	return *w <= maxWeight
}

func (w *weight) value(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
	switch {
	case f.Message() != nil:
		return w.message(v.Message())
	case f.Enum() != nil:
		if named := f.Enum().Values().ByNumber(v.Enum()); named != nil {
			*w += weight(len(named.Name()))
		}
	}
	return *w <= maxWeight
}

// message follows the message indexes at the start of a payload. It returns nil if they are invalid.
func (s *Schema) message(payload []byte) (d protoreflect.MessageDescriptor, rest []byte) {
	steps, n := binary.Varint(payload)
	among := s.File.Messages()
	if n <= 0 || among.Len() == 0 {
		return nil, nil
	}
	if rest = payload[n:]; steps == 0 {
		return among.Get(0), rest
	}
	for range steps {
		index, n := binary.Varint(rest)
		if n <= 0 || index < 0 || index >= int64(among.Len()) {
			return nil, nil
		}
		d, rest = among.Get(int(index)), rest[n:]
		among = d.Messages()
	}
	return d, rest
}
