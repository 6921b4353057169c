package schemajson

// The payload of a JSON Schema is passed on as it was written, so that its numbers keep their digits. Only dates and times change: SQL,
// Kafka Connect and Debezium write them as integers, and say so in the schema. It also says which strings are bytes.
//
//	{"properties": {"due": {"type": "integer", "title": "org.apache.kafka.connect.data.Date"}}}    {"due":19814} → {"due":"2024-04-01"}

import (
	"bytes"
	"encoding/json"
	"errors"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// conversions is the part of a schema that leads to dates, times and bytes. nil has none.
type conversions struct {
	isBytes bool
	schema  *data.Schema // of a date or time
	fields  map[string]*conversions
	element *conversions // of an array, or of the other members of an object
}

func newJSONDecoder(schemaText string) decoder {
	tree, _ := data.ParseJSON([]byte(schemaText)) // one that is too deep has no conversions
	t := conversionsOf(tree)
	return func(payload []byte) (Value, error) {
		if !json.Valid(payload) {
			return Value{}, errors.New("its schema is a JSON Schema, and it is not JSON")
		}
		var f pointerFinder
		text := t.toText(bytes.TrimSpace(payload), &f)
		return f.value(text)
	}
}

// conversionsOf follows no $ref, and of several alternatives takes the first that has any.
func conversionsOf(tree any) *conversions {
	o, _ := tree.(data.Object)
	if o == nil {
		return nil
	}
	if s := timeSchema(typed.Get[string](o, "title")); s != nil {
		return &conversions{schema: s}
	}
	// These are the marks of SQL, of Kafka Connect and of JSON Schema itself.
	if typed.Get[string](o, "$comment") == "BYTES" || typed.Get[string](o, "connect.type") == "bytes" ||
		typed.Get[string](o, "contentEncoding") == "base64" {
		return &conversions{isBytes: true}
	}
	for _, choice := range append(typed.Get[[]any](o, "oneOf"), typed.Get[[]any](o, "anyOf")...) {
		if t := conversionsOf(choice); t != nil {
			return t
		}
	}
	t := &conversions{fields: map[string]*conversions{}, element: conversionsOf(typed.Get[any](o, "items"))}
	if t.element == nil {
		t.element = conversionsOf(typed.Get[any](o, "additionalProperties"))
	}
	hasAny := t.element != nil
	for _, m := range typed.Get[data.Object](o, "properties") {
		t.fields[m.Name] = conversionsOf(m.Value)
		hasAny = hasAny || t.fields[m.Name] != nil
	}
	if !hasAny {
		return nil
	}
	return t
}

func timeSchema(name string) *data.Schema {
	switch {
	case name == data.NameDate, name == data.NameTime, name == data.NameDays, name == data.NameMilliTime:
		return &data.Schema{Type: data.TypeInt32, Name: name}
	case name == data.NameTimestamp, strings.HasPrefix(name, "io.debezium.time."):
		return &data.Schema{Type: data.TypeInt64, Name: name}
	}
	return nil
}

// toText returns valid JSON with ISO text for its dates and times, and finds its bytes. It leaves what does not fit the schema as it is.
func (t *conversions) toText(written []byte, f *pointerFinder) []byte {
	var fields map[string]json.RawMessage
	var items []json.RawMessage
	switch {
	case t == nil:
	case t.isBytes:
		if written[0] == '"' { // Kafka Connect also marks decimals so, which are numbers
			f.addCurrent(&f.bytes)
		}
	case t.schema != nil:
		if n, err := strconv.ParseInt(string(written), 10, 64); err == nil {
			if tree, err := typed.FromWhole(t.schema, n); err == nil {
				tree = withInfinities(data.Value{Schema: t.schema, Tree: tree})
				return data.AppendJSON(nil, data.Value{Schema: t.schema, Tree: tree})
			}
		}
	case written[0] == '{' && json.Unmarshal(written, &fields) == nil:
		for name, part := range fields {
			inner, isNamed := t.fields[name]
			if !isNamed {
				inner = t.element
			}
			f.below(name, func() { fields[name] = inner.toText(part, f) })
		}
		written, _ = json.Marshal(fields) // its parts are valid JSON
	case written[0] == '[' && json.Unmarshal(written, &items) == nil:
		for i := range items {
			f.below(strconv.Itoa(i), func() { items[i] = t.element.toText(items[i], f) })
		}
		written, _ = json.Marshal(items)
	}
	return written
}
