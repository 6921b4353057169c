package readable

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/convert"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Format is the encoding that a key or value was taken for.
type Format string

// The formats. The text of all but Text and Hex is JSON.
const (
	Avro       Format = "avro"
	Protobuf   Format = "protobuf"
	JSONSchema Format = "json-schema"
	Envelope   Format = "connect-json" // {"schema":…,"payload":…} of Kafka Connect's JsonConverter
	JSON       Format = "json"
	Int32      Format = "int32"
	Int64      Format = "int64"
	Text       Format = "text"
	Hex        Format = "hex"
)

// Payload is a decoded key or value.
type Payload struct {
	Text     string    `json:"text"`
	Format   Format    `json:"format"`
	SchemaID schema.ID `json:"schema_id,omitempty"`
	Window   *Window   `json:"window,omitempty"` // Text is the key without it
	Error    string    `json:"error,omitempty"`  // why bytes that start with a schema ID are shown in hex
}

// IsJSON reports whether p.Text is JSON.
func (p *Payload) IsJSON() bool { return p.Format != Text && p.Format != Hex }

// String returns the text, followed by the window if there is one.
func (p *Payload) String() string {
	if p.Window == nil {
		return p.Text
	}
	return p.Text + " @ " + p.Window.String()
}

// Decoder decodes keys and values. It is not safe for concurrent use.
type Decoder struct {
	find      func(schema.ID) (*Schema, error)
	envelopes connect.Converter
}

// NewDecoder returns a Decoder. It calls find for each key or value that starts with a schema ID, so find should have a cache.
func NewDecoder(find func(schema.ID) (*Schema, error)) *Decoder {
	envelopes, _ := convert.Auto(nil).New(nil, false) // it has no settings to reject
	return &Decoder{find, envelopes}
}

// Value decodes a value. It returns nil for null.
func (d *Decoder) Value(b []byte) *Payload {
	if b == nil {
		return nil
	}
	if isText(b) {
		return d.text(b)
	}
	var reason string
	if convert.HasSchemaID(b) {
		p, err := d.withSchema(b)
		if err == nil {
			return p
		}
		reason = err.Error()
	}
	if p := integer(b); p != nil {
		return p
	}
	return &Payload{Text: hex.EncodeToString(b), Format: Hex, Error: reason}
}

// Key decodes the key of a record with the given topic and timestamp, which help to recognize a window. It returns nil for null.
func (d *Decoder) Key(b []byte, topic string, timestampMs int64) *Payload {
	if key, w := splitWindow(b, topic, timestampMs); w != nil {
		if p := d.Value(key); p.Error == "" {
			p.Window = w
			return p
		}
	}
	return d.Value(b)
}

// isText allows no control characters but white space and escape, since binary numbers are often valid UTF-8.
func isText(b []byte) bool {
	const escape = 0x1b
	return utf8.Valid(b) && !slices.ContainsFunc(b, func(c byte) bool { return c < ' ' && (c < '\t' || c > '\r') && c != escape })
}

func (d *Decoder) text(b []byte) *Payload {
	if !json.Valid(b) {
		return &Payload{Text: string(b), Format: Text}
	}
	if v, ok := d.InEnvelope(b); ok {
		return &Payload{Text: string(appendJSON(nil, v)), Format: Envelope}
	}
	return &Payload{Text: string(b), Format: JSON}
}

// InEnvelope returns the value of JSON that has the format Envelope.
func (d *Decoder) InEnvelope(b []byte) (data.Value, bool) {
	if !bytes.Contains(b, []byte(`"schema"`)) || !bytes.Contains(b, []byte(`"payload"`)) {
		return data.Value{}, false
	}
	// The converter returns other JSON without a schema, or as text if it is nested too deeply.
	v, err := d.envelopes.Decode("", b)
	return v, err == nil && v.Schema != nil && v.Tree != any(string(b))
}

// integer recognizes big-endian integers by their first byte, which is only the sign. Floats and hashes hardly ever start so.
func integer(b []byte) *Payload {
	if len(b) == 0 || b[0] != 0 && b[0] != 0xff {
		return nil
	}
	switch len(b) {
	case 4:
		return &Payload{Text: strconv.Itoa(int(int32(binary.BigEndian.Uint32(b)))), Format: Int32}
	case 8:
		return &Payload{Text: strconv.FormatInt(int64(binary.BigEndian.Uint64(b)), 10), Format: Int64}
	}
	return nil
}
