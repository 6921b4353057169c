package schemajson

// The payload of a JSON Schema is passed on as it was written, so that its numbers keep their digits. Only dates and times change: SQL,
// Kafka Connect and Debezium write them as integers, and say so in the schema.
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

// times is the part of a schema that leads to dates and times. nil has none.
type times struct {
	schema  *data.Schema // of a date or time
	fields  map[string]*times
	element *times // of an array, or of the other members of an object
}

func newJSONDecoder(schemaText string) decoder {
	tree, _ := data.ParseJSON([]byte(schemaText)) // one that is too deep has no times
	t := timesOf(tree)
	return func(payload []byte) ([]byte, error) {
		if !json.Valid(payload) {
			return nil, errors.New("its schema is a JSON Schema, and it is not JSON")
		}
		return t.toText(bytes.TrimSpace(payload)), nil
	}
}

// timesOf follows no $ref, and of several alternatives takes the first that has times.
func timesOf(tree any) *times {
	o, _ := tree.(data.Object)
	if o == nil {
		return nil
	}
	if s := timeSchema(typed.Get[string](o, "title")); s != nil {
		return &times{schema: s}
	}
	for _, choice := range append(typed.Get[[]any](o, "oneOf"), typed.Get[[]any](o, "anyOf")...) {
		if t := timesOf(choice); t != nil {
			return t
		}
	}
	t := &times{fields: map[string]*times{}, element: timesOf(typed.Get[any](o, "items"))}
	if t.element == nil {
		t.element = timesOf(typed.Get[any](o, "additionalProperties"))
	}
	hasTimes := t.element != nil
	for _, m := range typed.Get[data.Object](o, "properties") {
		t.fields[m.Name] = timesOf(m.Value)
		hasTimes = hasTimes || t.fields[m.Name] != nil
	}
	if !hasTimes {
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

// toText returns valid JSON with ISO text for its dates and times. It leaves what does not fit the schema as it is.
func (t *times) toText(written []byte) []byte {
	var fields map[string]json.RawMessage
	var items []json.RawMessage
	switch {
	case t == nil:
	case t.schema != nil:
		if n, err := strconv.ParseInt(string(written), 10, 64); err == nil {
			if tree, err := typed.FromWhole(t.schema, n); err == nil {
				return data.AppendJSON(nil, data.Value{Schema: t.schema, Tree: tree})
			}
		}
	case written[0] == '{' && json.Unmarshal(written, &fields) == nil:
		for name, part := range fields {
			inner, isNamed := t.fields[name]
			if !isNamed {
				inner = t.element
			}
			fields[name] = inner.toText(part)
		}
		written, _ = json.Marshal(fields) // its parts are valid JSON
	case written[0] == '[' && json.Unmarshal(written, &items) == nil:
		for i := range items {
			items[i] = t.element.toText(items[i])
		}
		written, _ = json.Marshal(items)
	}
	return written
}
