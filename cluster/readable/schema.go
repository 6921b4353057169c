package readable

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const headerBytes = 5 // a zero and the schema ID

// Compiler returns the decoder for the payloads of a schema, as schemaconvert.Decoder does. find resolves its references.
type Compiler = func(s schema.Schema, find func(schema.Reference) (schema.Schema, error)) (func([]byte) (data.Value, error), error)

// Schema decodes the payloads of one registered schema.
type Schema struct {
	Type schema.Type
	// Decode knows logical types. If it is nil, or rejects a value such as a date without a day, Transcoder writes the JSON that
	// the schema's language defines.
	Decode     func(payload []byte) (data.Value, error)
	Transcoder schema.Transcoder
}

var formats = map[schema.Type]Format{schema.Avro: Avro, schema.Protobuf: Protobuf, schema.JSON: JSONSchema}

func (d *Decoder) withSchema(b []byte) (*Payload, error) {
	id := schema.ID(binary.BigEndian.Uint32(b[1:]))
	s, err := d.find(id)
	if err != nil {
		return nil, err
	}
	text, err := s.json(b[headerBytes:])
	if err != nil {
		return nil, fmt.Errorf("it does not match schema %d: %w", id, err)
	}
	return &Payload{Text: string(text), Format: cmp.Or(formats[s.Type], JSON), SchemaID: id}, nil
}

func (s *Schema) json(payload []byte) ([]byte, error) {
	// JSON is shown as it was written, since it may have members that its schema does not name.
	if s.Decode != nil && s.Type != schema.JSON {
		if v, err := s.Decode(payload); err == nil {
			return appendJSON(nil, v), nil
		}
	}
	text, err := s.Transcoder.PayloadJSON(payload)
	if err != nil {
		return nil, err
	}
	var compact bytes.Buffer
	err = json.Compact(&compact, text)
	return compact.Bytes(), err
}
