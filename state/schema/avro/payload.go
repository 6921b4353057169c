package avro

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/avro"
)

// AppendPayload implements schema.Transcoder. The value of a union may name its branch, as in Avro's JSON, but need not.
func (s *Schema) AppendPayload(dst, text []byte) ([]byte, error) {
	if s.defaults > 0 && bytes.Count(text, []byte("{")) > maxWeight/s.defaults {
		return dst, errHeavy
	}
	var v any
	if err := s.Compiled.DecodeJSON(text, &v, avro.TaggedUnions()); err != nil {
		return dst, err
	}
	b, err := s.Compiled.AppendEncode(dst, &v)
	if err != nil {
		return dst, err
	}
	if s.bare {
		_, n := binary.Varint(b[len(dst):])
		b = slices.Delete(b, len(dst), len(dst)+n)
	}
	return b, nil
}

// PayloadJSON implements schema.Transcoder. It writes Avro's JSON: the value of a union names its branch.
func (s *Schema) PayloadJSON(payload []byte) ([]byte, error) {
	if s.bare {
		payload = append(binary.AppendVarint(nil, int64(len(payload))), payload...)
	}
	payload, err := s.Prepare(payload, Limits{Depth: maxDepth, Values: math.MaxInt, Weight: maxWeight})
	if err != nil {
		return nil, err
	}
	var v any
	rest, err := s.Compiled.Decode(payload, &v, avro.TaggedUnions())
	if err != nil {
		return nil, err
	}
	if len(rest) > 0 {
		return nil, fmt.Errorf("%d bytes follow the value", len(rest))
	}
	return s.Compiled.EncodeJSON(&v, avro.TaggedUnions())
}
