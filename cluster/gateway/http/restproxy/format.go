package restproxy

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/state/schema"
)

// format says how keys and values are embedded in JSON. The names are those of v2; v3 has them in capitals.
type format string

const (
	formatBinary     format = "binary"
	formatJSON       format = "json"
	formatString     format = "string" // v3 only
	formatAvro       format = "avro"
	formatJSONSchema format = "jsonschema"
	formatProtobuf   format = "protobuf"
)

var v2Formats = []format{formatBinary, formatJSON, formatAvro, formatJSONSchema, formatProtobuf}

// languageOf has the formats that need the registry.
var languageOf = map[format]schema.Type{formatAvro: schema.Avro, formatJSONSchema: schema.JSON, formatProtobuf: schema.Protobuf}

func (f format) mediaType() string { return "application/vnd.kafka." + string(f) + ".v2+json" }

// formatsIn returns the formats whose media type a header names.
func formatsIn(header string) (named []format) {
	for _, f := range v2Formats {
		if strings.Contains(strings.ToLower(header), f.mediaType()) {
			named = append(named, f)
		}
	}
	return named
}

// writer serializes keys or values.
type writer struct {
	format format
	// Set with a schema. subject and version are set only if they were needed to find it.
	codec   schema.Transcoder
	id      schema.ID
	subject string
	version schema.Number
}

// schemaHeaderBytes is the prefix of a payload in the registry's wire format: a zero, and the schema id.
const schemaHeaderBytes = 5

// bytes serializes a key or a value. It returns nil for JSON's null and for an absent one.
func (w writer) bytes(text json.RawMessage) ([]byte, error) {
	switch {
	case isNull(text):
		return nil, nil
	case w.format == formatJSON:
		return compact(text)
	case w.codec != nil:
		b, err := w.codec.AppendPayload(binary.BigEndian.AppendUint32([]byte{0}, uint32(w.id)), text)
		if err != nil {
			return nil, refuse(invalidPayload, "it does not fit the schema %d: %.500v", w.id, err)
		}
		return b, nil
	}
	var s string
	if json.Unmarshal(text, &s) != nil {
		return nil, refuse(unprocessable, "the format %s needs a string; send other JSON in the format json", w.format)
	}
	if w.format == formatString {
		return append([]byte{}, s...), nil
	}
	b, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(s, "=\r\n"))
	if err != nil {
		return nil, refuse(unprocessable, "the format binary needs base64: %v", err)
	}
	return b, nil
}

// text deserializes a key or a value to JSON. An error with the code misfit means that the bytes are invalid.
func (s *schemas) text(ctx context.Context, f format, b []byte) (json.RawMessage, error) {
	var err error
	switch {
	case b == nil, len(b) == 0 && f == formatJSON:
		return json.RawMessage("null"), nil
	case f == formatBinary:
		return append(base64.StdEncoding.AppendEncode([]byte{'"'}, b), '"'), nil
	case f == formatJSON:
	case len(b) < schemaHeaderBytes || b[0] != 0:
		err = errors.New("it does not begin with a zero and the id of a schema")
	default:
		w, refused := s.writer(ctx, choice{format: f, id: schema.ID(binary.BigEndian.Uint32(b[1:]))})
		if r, ok := errors.AsType[*apiError](refused); ok && r.Code == invalidSchema {
			return nil, refuse(invalidPayload, "%v", r)
		}
		if refused != nil {
			return nil, refused
		}
		b, err = w.codec.PayloadJSON(b[schemaHeaderBytes:])
	}
	if err != nil {
		return nil, refuse(invalidPayload, "%.500v", err)
	}
	return compact(b)
}

func compact(text []byte) (json.RawMessage, error) {
	var b bytes.Buffer
	if !utf8.Valid(text) {
		return nil, refuse(invalidPayload, "it is not text in UTF-8")
	}
	if err := json.Compact(&b, text); err != nil {
		return nil, refuse(invalidPayload, "it is no JSON: %v", err)
	}
	return b.Bytes(), nil
}
