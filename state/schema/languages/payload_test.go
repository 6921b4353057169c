package languages

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/state/schema"
)

func transcoder(t *testing.T, of schema.Type, text string) schema.Transcoder {
	t.Helper()
	parsed, err := All()[of].Parse(text, nil)
	if err != nil {
		t.Fatal(err)
	}
	return parsed.(schema.Transcoder)
}

// Goal: JSON becomes the payload that each language's specification gives, and comes back; what does not fit is rejected. Method:
// a table with payloads that were worked out from the specifications.
func TestPayloadsAndJSON(t *testing.T) {
	const (
		user    = `{"type":"record","name":"U","fields":[{"name":"n","type":"string"},{"name":"a","type":["null","int","long"]}]}`
		message = `syntax="proto3"; message A { string n = 1; int32 a = 2; } message B { message C { bool c = 1; } }`
	)
	for _, c := range []struct {
		of                          schema.Type
		schema, text, payload, back string // no text: only read; no payload: rejected; no back: cannot be read
	}{
		{schema.Avro, user, `{"n":"x","a":{"long":1}}`, "\x02x\x04\x02", `{"n":"x","a":{"long":1}}`},
		{schema.Avro, user, `{"n":"x","a":1}`, "\x02x\x02\x02", `{"n":"x","a":{"int":1}}`},
		{schema.Avro, user, `{"n":"x","a":null}`, "\x02x\x00", `{"n":"x","a":null}`},
		{schema.Avro, `"bytes"`, `"ab"`, "ab", `"ab"`},
		{schema.Avro, `{"type":"long","logicalType":"timestamp-millis"}`, `3`, "\x06", `3`},
		{schema.Avro, user, `{"n":1}`, "", ""},
		{schema.Avro, user, "", "\x02x\x00\x00", ""},
		{schema.Protobuf, message, `{"n":"x"}`, "\x00\x0a\x01x", `{"n":"x","a":0}`},
		{schema.Protobuf, message, "", "\x04\x02\x00\x08\x01", `{"c":true}`},
		{schema.Protobuf, message, "", "\x02\x04", ""},
		{schema.Protobuf, message, "", "\x01", ""},
		{schema.Protobuf, message, `{"z":1}`, "", ""},
		{schema.JSON, `{"required":["n"]}`, `{ "n": 1 }`, `{"n":1}`, `{"n":1}`},
		{schema.JSON, `{"required":["n"]}`, `{}`, "", ""},
		{schema.JSON, `{}`, "", "{", ""},
	} {
		codec := transcoder(t, c.of, c.schema)
		if c.text != "" {
			got, err := codec.AppendPayload([]byte("id"), []byte(c.text))
			if (err != nil) != (c.payload == "") || err == nil && string(got) != "id"+c.payload || err != nil && err.Error() == "" {
				t.Errorf("%s %s: payload %q, %v; want %q", c.of, c.text, got, err, c.payload)
			}
		}
		if c.payload != "" {
			var compact bytes.Buffer
			got, err := codec.PayloadJSON([]byte(c.payload))
			if _ = json.Compact(&compact, got); (err != nil) != (c.back == "") || compact.String() != c.back {
				t.Errorf("%s %q: JSON %s, %v; want %s", c.of, c.payload, got, err, c.back)
			}
		}
	}
}

// Goal: a schema whose validation doubles with each definition costs no time. Method: 60 of them; the value is rejected.
func TestValidationIsBounded(t *testing.T) {
	var definitions []string
	for i := range 60 {
		definitions = append(definitions, fmt.Sprintf(`"d%d":{"allOf":[{"$ref":"#/definitions/d%d"},{"$ref":"#/definitions/d%[2]d"}]}`, i, i+1))
	}
	codec := transcoder(t, schema.JSON, `{"$ref":"#/definitions/d0","definitions":{`+strings.Join(definitions, ",")+`,"d60":{}}}`)
	if _, err := codec.AppendPayload(nil, []byte("1")); err == nil {
		t.Error("it was validated")
	}
}

// Goal: a small value that its schema blows up is rejected, and a large plain one is not. Method: lists of items that take next
// to no bytes, with long names or defaults.
func TestTranscodingIsBounded(t *testing.T) {
	long := strings.Repeat("n", 10_000)
	list := func(items string) string { return `{"type":"array","items":` + items + `}` }
	record := func(field string) string { return `{"type":"record","name":"a.R","fields":[` + field + `]}` }
	counted := func(n int, item string) string {
		return string(binary.AppendVarint(nil, int64(n))) + strings.Repeat(item, n) + "\x00"
	}
	for _, c := range []struct {
		of              schema.Type
		schema, payload string
		told            bool
	}{
		{schema.Avro, list(list(`"null"`)), counted(1200, counted(4000, "")), false},
		{schema.Avro, list(record(`{"name":"` + long + `","type":"int"}`)), counted(8000, "\x00"), false},
		{schema.Avro, list(`{"type":"enum","name":"E","symbols":["` + long + `"]}`), counted(8000, "\x00"), false},
		{schema.Avro, list(record(`{"name":"n","type":"int"}`)), counted(8000, "\x00"), true},
		{schema.Avro, record(`{"name":"f","type":{"type":"fixed","name":"F","size":2}},{"name":"g","type":"F"},` +
			`{"name":"r","type":["null","R"]},{"name":"m","type":{"type":"map","values":["boolean","float","double"]}}`),
			"aabb\x02ccdd\x00\x00" + "\x01\x08\x02k\x00\x01" + "\x04\x02l\x02aaaa\x02m\x04aaaaaaaa\x00", true},
		{schema.Protobuf, `syntax="proto3"; message A { repeated A a = 1; int32 ` + long + ` = 2; }`,
			"\x00" + strings.Repeat("\n\x00", 8000), false},
		{schema.Protobuf, `syntax="proto3"; message A { repeated A a = 1; map<int32,A> m = 2; }`,
			"\x00" + strings.Repeat("\n\x02\x12\x00", 8000), true},
	} {
		if _, err := transcoder(t, c.of, c.schema).PayloadJSON([]byte(c.payload)); (err == nil) != c.told {
			t.Errorf("%.100s: %v", c.schema, err)
		}
	}
	other := schema.Source{Name: "a.R"}
	other.Text = record(`{"name":"n","type":{"type":"int","logicalType":"date"}}`)
	referring, err := All()[schema.Avro].Parse(list(`"a.R"`), []schema.Source{other})
	if err == nil {
		_, err = referring.(schema.Transcoder).PayloadJSON([]byte(counted(2, "\x02")))
	}
	if err != nil {
		t.Errorf("with a reference: %v", err)
	}
	filled := transcoder(t, schema.Avro, list(record(`{"name":"n","type":"string","default":"`+long+`"}`)))
	for n, fits := range map[int]bool{10: true, 8000: false} {
		if _, err := filled.AppendPayload(nil, []byte("[{}"+strings.Repeat(",{}", n)+"]")); (err == nil) != fits {
			t.Errorf("%d defaults: %v", n, err)
		}
	}
}
