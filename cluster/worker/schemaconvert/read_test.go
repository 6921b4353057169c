package schemaconvert_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// foreign is a schema of someone else, perhaps with one that it refers to as "other", and a payload written by hand.
type foreign struct {
	text, other, payload string
	want                 string // the value as JSON, after "bare" where it has no schema; or a part of the error
}

func (f foreign) record(t *testing.T, r *registry, kind schema.Type) []byte {
	t.Helper()
	s := schema.Schema{Type: kind, Text: f.text}
	if f.other != "" {
		if _, err := r.Register(t.Context(), "other", schema.Schema{Type: kind, Text: f.other}); err != nil {
			t.Fatal(err)
		}
		s.References = []schema.Reference{{Name: "other", Subject: "other", Number: 1}}
	}
	v, err := r.Register(t.Context(), "t-value", s)
	if err != nil {
		t.Fatal(err)
	}
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(v.ID)), f.payload...)
}

func readAll(t *testing.T, kind schema.Type, cases []foreign) {
	for _, f := range cases {
		r := newRegistry()
		v, err := r.converter(t, "auto").Decode("t", f.record(t, r, kind))
		got := string(data.AppendJSON(nil, v))
		if v.Schema == nil {
			got = "bare " + got
		} else if _, err := r.converter(t, "avro").Append(nil, "copy", v); err != nil {
			t.Errorf("%s does not fit its own schema: %v", got, err)
		}
		if err == nil && got != f.want || err != nil && (!strings.Contains(err.Error(), f.want) || errors.Is(err, serde.ErrUnusable)) {
			t.Errorf("%s\ngot  %s, %v\nwant %s", f.text, got, err, f.want)
		}
	}
}

// record is one of Avro with fields a, b and so on.
func record(name string, types ...string) string {
	for i, t := range types {
		types[i] = fmt.Sprintf(`{"name":"%c","type":%s}`, 'a'+i, t)
	}
	return `{"type":"record","name":"` + name + `","fields":[` + strings.Join(types, ",") + `]}`
}

// Goal: Avro of others is read, and bytes that lie cost little. Method: a table with unions, enums, references and recursion.
func TestForeignAvro(t *testing.T) {
	list := record("L", `{"type":"int","logicalType":"date"}`, `["null","L"]`)
	readAll(t, schema.Avro, []foreign{
		{text: record("R", `["string","null"]`, `["null","int","string"]`, `{"type":"enum","name":"E","symbols":["X","Y"]}`, `"null"`),
			payload: "\x02\x04\x02s\x02", want: `{"a":null,"b":{"int":null,"string":"s"},"c":"Y","d":null}`},
		{text: record("R", `{"type":"long","logicalType":"timestamp-micros"}`, `{"type":"fixed","name":"F","size":2,"logicalType":"decimal",`+
			`"precision":4,"scale":2}`, `{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}`),
			payload: "\x01\xff\x7f0123456789abcdef",
			want:    `{"a":"1969-12-31T23:59:59.999999Z","b":-1.29,"c":"30313233-3435-3637-3839-616263646566"}`},
		{text: record("n.R", `"P"`, `{"type":"map","values":"n.P"}`), other: record("n.P", `"int"`),
			payload: "\x02\x01\x06\x02k\x04\x00", want: `{"a":{"a":1},"b":{"k":{"a":2}}}`},
		{text: "[" + record("A", `"int"`) + "," + record("B", `"boolean"`) + "]", payload: "\x02\x01", want: `{"a":true}`},
		{text: list, payload: "\x00\x02\x02\x00", want: `bare {"a":"1970-01-01","b":{"a":"1970-01-02","b":null}}`},
		{text: `"bytes"`, payload: "hi", want: `"aGk="`},
		{text: list, payload: strings.Repeat("\x00\x02", 200), want: "more than 128 deep"},
		{text: `{"type":"array","items":"null"}`, payload: "\xfe\xff\xff\xff\xff\x0f\x00", want: "far more values"},
		{text: `"string"`, payload: "\xfe\xff\xff\x0f", want: "ends too early"},
		{text: `"int"`, payload: "\x02\x02", want: "left behind"},
		{text: record("R", `["null","int"]`), payload: "\x04", want: `"a": the bytes are not`},
	})
}

// Goal: what the Avro library would decode differently keeps its value, and many small blocks cost linear time. Method: a table with
// unsorted and repeated map keys, a boolean of 2, values out of range, and nested arrays in several blocks; then 300,000 blocks.
func TestAvroBeyondTheLibrary(t *testing.T) {
	const ints = `{"type":"array","items":"int"}`
	readAll(t, schema.Avro, []foreign{
		{text: `{"type":"map","values":"int"}`, payload: "\x04\x02z\x02\x02a\x04\x02\x02z\x06\x00", want: `{"z":1,"a":2,"z":3}`},
		{text: `"boolean"`, payload: "\x02", want: "true"},
		{text: record("R", `"int"`), payload: "\x80\x80\x80\x80\x10", want: `"a": a number does not fit`},
		{text: record("R", `{"type":"enum","name":"E","symbols":["X"]}`), payload: "\x02", want: `"a": the bytes are not`},
		{text: record("R", `{"type":"map","values":`+record("S", `"int"`, `"string"`)+`}`), payload: "\x02\x00\x00\x7e", want: `"a.b": it ends`},
		{text: `["null",` + ints + `,{"type":"map","values":"int"}]`, payload: "\x04\x00", want: "{}"},
		{text: `{"type":"array","items":` + ints + `}`, payload: "\x02\x02\x02\x01\x02\x04\x00\x04\x00\x02\x06\x00\x00", want: "[[1,2],[],[3]]"},
		{text: `{"type":"array","items":"null"}`, payload: "\x82\x80\x80\x01\x00", want: "far more values"},
		{text: ints, payload: strings.Repeat("\x02\x00", 300_000) + "\x00", want: "[" + strings.Repeat("0,", 299_999) + "0]"},
	})
}

// Goal: Protobuf of others is read. Method: a table with oneofs, enums, maps, Google's types, references and recursion.
func TestForeignProtobuf(t *testing.T) {
	const head = `syntax = "proto3"; `
	const own = head + `package millstream.connect; import "confluent/meta.proto"; message M { int32 a = 1;
		option (confluent.message_meta) = {params: [{key: "connect.schema", value: "{\"type\":\"string\"}"}]}; }`
	readAll(t, schema.Protobuf, []foreign{
		{text: head + `enum E { X = 0; Y = 1; } message M { oneof o { int32 a = 1; string b = 2; } E c = 3; repeated E d = 4; uint64 e = 5;
			map<int32, bool> f = 6; sint32 g = 7; }`,
			payload: "\x00\x12\x01s\x22\x02\x01\x09\x28\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x32\x04\x08\x07\x10\x01\x78\x01",
			want:    `{"a":null,"b":"s","c":"X","d":["Y","9"],"e":18446744073709551615,"f":{"7":true},"g":0}`},
		{text: head + `import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto"; import "google/protobuf/struct.proto";
			message M { google.protobuf.Timestamp a = 1; google.protobuf.Int32Value b = 2; google.protobuf.Struct c = 3; }`,
			payload: "\x00\x0a\x04\x08\x01\x10\x01\x12\x00\x1a\x09\x0a\x07\x0a\x01k\x12\x02\x20\x01",
			want:    `{"a":"1970-01-01T00:00:01.000000001Z","b":0,"c":{"k":true}}`},
		{text: head + `import "other"; message A {} message B { message C { P p = 1; } }`, other: head + `message P { int32 x = 1; }`,
			payload: "\x04\x02\x00\x0a\x02\x08\x05", want: `{"p":{"x":5}}`},
		{text: head + `import "confluent/type/decimal.proto"; message M { confluent.type.Decimal d = 1; }`,
			payload: "\x00\x0a\x05\x0a\x01\x7b\x18\x02", want: `bare {"d":1.23}`},
		{text: head + `message N { N next = 1; }`, payload: "\x00\x0a\x00", want: `bare {"next":{"next":null}}`},
		{text: head + `message M {}`, payload: "\x02\x02", want: "place of a message"},
		{text: head + `message M { string s = 1; }`, payload: "\x00\x0a\x05", want: "the bytes are not"},
		{text: own, payload: "\x00\x08\x01", want: "describes another message"},
	})
}

// Goal: JSON of others gets the types of its schema, and loses nothing where that says too little. Method: a table.
func TestForeignJSON(t *testing.T) {
	const open = `{"type":"object","properties":{"b":{"type":"number"},"a":{"type":"string"}}}`
	readAll(t, schema.JSON, []foreign{
		{text: open, payload: `{"b":1}`, want: `{"b":1.0,"a":null}`},
		{text: open, payload: `{"b":1,"c":2}`, want: `bare {"b":1,"c":2}`},
		{text: `{"type":"object","properties":{"p":{"$ref":"other#/definitions/day"},"q":{"oneOf":[{"type":"null"},{"type":"integer"}]}}}`,
			other:   `{"definitions":{"day":{"type":"integer","connect.type":"int32","title":"org.apache.kafka.connect.data.Date"}}}`,
			payload: `{"p":1,"q":2}`, want: `{"p":"1970-01-02","q":2}`},
		{text: `{"type":"object","properties":{"l":{"$ref":"#"},"r":{"$ref":"#"}}}`, payload: `{"l":{}}`, want: `bare {"l":{}}`},
		{text: `{"type":["string","integer"]}`, payload: `1`, want: `bare 1`},
		{text: open, payload: `{`, want: "not JSON"},
	})
}

// Goal: bytes for another converter are rejected with the setting that fits, and as the record's fault. Method: a table, twice.
func TestWrongConverter(t *testing.T) {
	r := newRegistry()
	c := r.converter(t, "avro")
	for want, b := range map[string][]byte{
		"set value.converter=json-schema": foreign{text: "{}", payload: "1"}.record(t, r, schema.JSON),
		"set value.converter=json":        []byte(`{"id":1}`),
		"the schema 9":                    {0, 0, 0, 0, 9, 1},
	} {
		for range 2 {
			if _, err := c.Decode("t", b); !strings.Contains(fmt.Sprint(err), want) || errors.Is(err, serde.ErrUnusable) {
				t.Errorf("%q: %v; want %s", b, err, want)
			}
		}
	}
}

// Goal: records have their values whether their fields fit the decoder's slots or not. Method: widths around that limit.
func TestWideAvroRecords(t *testing.T) {
	var cases []foreign
	for _, width := range []int{0, 1, 64, 65, 300} {
		var fields, members []string
		var payload []byte
		for i := range width {
			fields = append(fields, fmt.Sprintf(`{"name":"s%d","type":"string"},{"name":"l%[1]d","type":"long"},`+
				`{"name":"n%[1]d","type":["null","long"]}`, i))
			members = append(members, fmt.Sprintf(`"s%d":"%03[1]d","l%[1]d":%[1]d,"n%[1]d":%d`, i, -i))
			payload = binary.AppendVarint(fmt.Appendf(payload, "\x06%03d", i), int64(i))
			payload = binary.AppendVarint(append(payload, 2), int64(-i))
		}
		cases = append(cases, foreign{
			text:    `{"type":"record","name":"Wide","fields":[` + strings.Join(fields, ",") + `]}`,
			payload: string(payload), want: "{" + strings.Join(members, ",") + "}",
		})
	}
	readAll(t, schema.Avro, cases)
}
