package schemaformat_test

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/millstream-io/millstream/state/schema"
	language "github.com/millstream-io/millstream/state/schema/protobuf"
	"github.com/millstream-io/millstream/state/serde/protobuf"
)

const protobufOrder = `syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
	message Order {
		enum State { NEW = 0; PAID = 1; }
		int32 id = 1; State state = 2; uint64 hash = 3; sint32 delta = 4; fixed32 crc = 5; sfixed64 big = 6; float weight = 7;
		google.protobuf.Timestamp at = 8; google.protobuf.StringValue note = 9; repeated sint64 sizes = 10; map<int32, Line> lines = 11;
		oneof pay { string card = 12; bool cash = 13; }
		Order parent = 14;
	}
	message Line { string item = 1; int32 count = 2; }`

const protobufColumns = "id INT, state VARCHAR, hash DECIMAL(20,0), delta INT, crc BIGINT, big BIGINT, weight DOUBLE, at TIMESTAMP, " +
	"note VARCHAR, sizes ARRAY<BIGINT>, lines MAP<VARCHAR, STRUCT<item VARCHAR, `count` INT>>, card VARCHAR, cash BOOLEAN"

// message makes the first message of the topic's newest schema, as Protobuf's own library reads it from JSON.
func (w *world) message(text string) *dynamicpb.Message {
	w.Helper()
	parsed, err := language.Language{}.Parse(w.newest().Text, nil)
	w.must(err)
	m := dynamicpb.NewMessage(parsed.(*language.Schema).File.Messages().Get(0))
	w.must(protojson.Unmarshal([]byte(text), m))
	return m
}

// means wants Protobuf's own library to read a record as the JSON of want.
func (w *world) means(record, want string) {
	w.Helper()
	m := w.message(want)
	got := m.New().Interface()
	if err := proto.Unmarshal([]byte(record[6:]), got); err != nil || !proto.Equal(got, m) {
		w.Errorf("%q means %v, %v; want %v", record, got, err, m)
	}
}

// Goal: what Protobuf's library writes is read, and it reads what is written with someone else's schema. Method: many types.
func TestProtobufOfSomebodyElse(t *testing.T) {
	w := newWorld(t)
	header := w.given(schema.Protobuf, protobufOrder)
	const order = `{"id":-7,"state":"PAID","hash":18446744073709551615,"delta":-2,"crc":4294967295,"big":-3,"weight":1.5,` +
		`"at":"1969-12-31T23:59:59.999Z","note":"","sizes":[-1,0,300],"lines":{"-1":{"item":"a","count":0}},"card":null,"cash":false}`
	b, err := proto.Marshal(w.message(order))
	w.must(err)
	w.looksUp("PROTOBUF", protobufColumns)
	w.reads("PROTOBUF", protobufColumns, header+"\x00"+string(b), strings.Replace(order, "Z", "", 1))
	w.means(w.written("PROTOBUF", protobufColumns, order), order)
	w.misreads("PROTOBUF", "hash BIGINT", header+"\x00"+string(b), "column hash (BIGINT): it is too large")
	w.reads("PROTOBUF", "id INT, state VARCHAR, note VARCHAR, sizes ARRAY<INT>, card VARCHAR", header+"\x00",
		`{"id":0,"state":"NEW","note":null,"sizes":[],"card":null}`)
	// The last scalar counts, messages merge, packed and single elements add up, and a group is skipped.
	w.reads("PROTOBUF", "id INT, parent STRUCT<id INT, state VARCHAR>, sizes ARRAY<INT>",
		header+"\x00"+"\x08\x01\x72\x02\x08\x05\x50\x02\x7b\x08\x09\x7c\x52\x02\x04\x06\x72\x02\x10\x09\x08\x02",
		`{"id":2,"parent":{"id":5,"state":"9"},"sizes":[1,2,3]}`)
	if got := w.written("PROTOBUF", "item VARCHAR, `count` INT", `{"item":"a","count":0}`); got != header+"\x02\x02\x0a\x01a" {
		t.Errorf("the second message is written as %q", got)
	}
	w.miswrites("PROTOBUF", "card VARCHAR, cash BOOLEAN", `{"card":"secret","cash":true}`, "the oneof pay")
	w.miswrites("PROTOBUF", "crc BIGINT", `{"crc":-1}`, "column crc (BIGINT): it is beyond")
	w.miswrites("PROTOBUF", "other INT", `{}`, "the schema has no field other")
	for payload, words := range map[string]string{
		"": "place of a message", "\x02\x08": "place of a message", "\xfe\xff\xff\xff\x0f": "place of a message",
		"\x00\x72\xff\xff\xff\xff\xff\x0f": "ends too early", "\x00\x0a\x00": "not what the schema says",
		"\x00" + strings.Repeat("\x7b", 100_000): "1000 levels",
	} {
		w.misreads("PROTOBUF", "id INT", header+payload, words)
	}
}

// Goal: Protobuf's library reads what is written with a derived schema. Method: a record with the well-known types.
func TestProtobufForSomebodyElse(t *testing.T) {
	w := newWorld(t)
	w.means(w.written("PROTOBUF", allTypes, `{"i":0,"d":-0.0128,"day":1,"clock":"01:02:03.004","at":1500,"l":[1,-1],"o":{"l":[{}]}}`),
		`{"i":0,"d":{"value":"gA==","precision":38,"scale":4},"day":{"year":1970,"month":1,"day":2},
		"clock":{"hours":1,"minutes":2,"seconds":3,"nanos":4000000},"at":"1970-01-01T00:00:01.500Z","l":[1,-1],"o":{"l":[{}]}}`)
}

// Goal: rows and the typed serde read each other, also for a message inside another. Method: generated messages.
func TestProtobufWithTheTypedSerde(t *testing.T) {
	w := newWorld(t)
	durations := protobuf.Of[*durationpb.Duration](w)
	b, err := durations.Append(nil, topic, &durationpb.Duration{Seconds: 5})
	w.must(err)
	w.reads("PROTOBUF", "seconds BIGINT, nanos INT", string(b), `{"seconds":5,"nanos":0}`)
	got, err := durations.Decode([]byte(w.written("PROTOBUF", "NANOS INT", `{"nanos":9}`)), topic)
	if err != nil || got.GetNanos() != 9 {
		t.Errorf("%v, %v", got, err)
	}
	w = newWorld(t)
	b, err = protobuf.Of[*descriptorpb.DescriptorProto_ReservedRange](w).Append(nil, topic,
		&descriptorpb.DescriptorProto_ReservedRange{Start: new(int32(3))})
	w.must(err)
	w.reads("PROTOBUF", "`start` INT, `end` INT", string(b), `{"start":3,"end":null}`)
}
