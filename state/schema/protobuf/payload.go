package protobuf

import (
	"encoding/binary"
	"errors"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// AppendPayload is that of schema.Transcoder. The value is of the first message of the file, in Protobuf's JSON.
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

// PayloadJSON is that of schema.Transcoder. Fields that have their default are written too.
func (s *Schema) PayloadJSON(payload []byte) ([]byte, error) {
	d, payload := s.message(payload)
	if d == nil {
		return nil, errors.New("it names no message of the schema")
	}
	m := dynamicpb.NewMessage(d)
	if err := (proto.UnmarshalOptions{RecursionLimit: maxNesting}).Unmarshal(payload, m); err != nil {
		return nil, err
	}
	return protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(m)
}

// message follows the path of indexes with which a payload begins. It returns nil where that leads nowhere.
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
