package convert

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Decoder is the decoding half of a connect.Converter.
type Decoder func(topic string, b []byte) (data.Value, error)

// Auto returns the format that detects the encoding from the bytes. registered creates the decoder for bytes that start with a
// schema ID; if it is nil, such bytes are rejected.
func Auto(registered func(isKey bool) Decoder) connect.Format {
	return connect.Format{
		Name: "auto", Doc: "Detects the encoding: a registry schema, an envelope, JSON, text or bytes.",
		New: func(_ connect.Config, isKey bool) (connect.Converter, []connect.Problem) {
			a := &auto{plain: plain{isKey: isKey}, envelopes: envelope{isKey: isKey}}
			if registered != nil {
				a.registered = registered(isKey)
			}
			return a, nil
		},
	}
}

type auto struct {
	plain
	envelopes  envelope
	registered Decoder
}

// Append writes text and bytes unchanged, so that a key that was read keeps its bytes and its partition.
func (a *auto) Append(dst []byte, topic string, v data.Value) ([]byte, error) {
	switch v.Tree.(type) {
	case string, []byte:
		return data.AppendText(dst, v), nil
	}
	return a.plain.Append(dst, topic, v)
}

func (a *auto) Decode(topic string, b []byte) (data.Value, error) {
	if HasSchemaID(b) {
		if a.registered == nil {
			return data.Value{}, fmt.Errorf("it begins with a zero and the id of a schema, and this program has no converter for a registry: "+
				"link them, or set %s=bytes", Setting(a.isKey))
		}
		return a.registered(topic, b)
	}
	if v, ok := a.envelopes.likeRecent(b); ok {
		return v, nil
	}
	tree, ok := a.surelyJSON(b)
	switch {
	case ok && isEnvelope(tree):
		return a.envelopes.open(tree.(data.Object), len(b))
	case ok:
		return data.Value{Tree: tree}, nil
	case isText(b):
		return data.Text(string(b)), nil
	}
	return data.Bytes(slices.Clone(b)), nil
}

// surelyJSON accepts a number or a boolean only if it would be written back unchanged, since 1e3 may be an ID. The text null is
// not a tombstone.
func (a *auto) surelyJSON(b []byte) (tree any, ok bool) {
	rest := bytes.TrimLeft(bytes.TrimPrefix(b, []byte("\ufeff")), " \t\r\n")
	if len(rest) == 0 || !bytes.ContainsAny(rest[:1], `{["-0123456789tf`) {
		return nil, false
	}
	tree, err := a.parse(b)
	if err != nil || bytes.ContainsAny(rest[:1], `{["`) {
		return tree, err == nil
	}
	var room [32]byte
	if bytes.Equal(data.AppendJSON(room[:0], data.Value{Tree: tree}), b) {
		return tree, true
	}
	d, ok := data.ParseDecimal(string(b)) // 21.50 keeps its zero
	return d, ok && d.String() == string(b)
}

// isText reports whether b is text. It allows the control characters that terminals use.
func isText(b []byte) bool {
	return utf8.Valid(b) && !slices.ContainsFunc(b, func(c byte) bool { return c < '\a' })
}

// HasSchemaID reports whether b starts with the header of a schema registry's serializers. Small longs also start with zeros, but
// no schema has the ID 0.
func HasSchemaID(b []byte) bool {
	return len(b) >= 5 && b[0] == 0 && int32(binary.BigEndian.Uint32(b[1:])) > 0
}

// Setting returns the name of the setting that selects the key or value converter.
func Setting(isKey bool) string {
	if isKey {
		return "key.converter"
	}
	return "value.converter"
}

// Advice describes what b looks like, and which setting would decode it.
func Advice(b []byte, isKey bool) string {
	setting, first := Setting(isKey), b[:min(len(b), 12)]
	tree, err := data.ParseJSON(b)
	switch {
	case HasSchemaID(b):
		return fmt.Sprintf("it begins with a zero and the id of a schema: set %s=avro, protobuf or json-schema, or auto for all", setting)
	case err == nil && isEnvelope(tree):
		return fmt.Sprintf("it is JSON in an envelope: set %[1]s=json and %[1]s.schemas.enable=true", setting)
	case err == nil:
		return fmt.Sprintf("it is JSON that begins with %q: set %s=json", first, setting)
	case isText(b):
		return fmt.Sprintf("it is text that begins with %q: set %s=string to take it as that", first, setting)
	}
	return fmt.Sprintf("it begins with the bytes % x: set %s=bytes to take it as it is", first, setting)
}
