package readable_test

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/readable"
	"github.com/millstream-io/millstream/cluster/worker/schemaconvert"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
)

const noon = 1769860800000 // 2026-01-31T12:00:00Z

var registry = map[schema.ID]schema.Schema{
	1: {Type: schema.Avro, Text: `{"type":"record","name":"Order","fields":[
		{"name":"price","type":["null",{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}]},
		{"name":"day","type":{"type":"int","logicalType":"date"}},
		{"name":"at","type":{"type":"long","logicalType":"timestamp-micros"}},
		{"name":"tags","type":{"type":"map","values":{"type":"array","items":["null","string","long"]}}}]}`},
	2: {Type: schema.Protobuf, Text: `syntax = "proto3"; import "confluent/type/decimal.proto"; import "google/type/date.proto";
		message Order { int64 order_id = 1; confluent.type.Decimal price = 2; google.type.Date day = 3; }`},
	3: {Type: schema.JSON, Text: `{"type":"object","properties":{"id":{"type":"integer"}}}`},
	4: {Type: schema.Avro, Text: `{"type":"record","name":"Key","fields":[{"name":"id","type":"long"}]}`},
}

func newDecoder(t testing.TB) *readable.Decoder {
	known := map[schema.ID]*readable.Schema{}
	for id, s := range registry {
		parsed, err := schema.Parse(languages.All()[s.Type], s, nil)
		decode, compileErr := schemaconvert.Decoder(s, nil)
		if err = errors.Join(err, compileErr); err != nil {
			t.Fatal(err)
		}
		known[id] = &readable.Schema{Type: s.Type, Decode: decode, Transcoder: parsed.(schema.Transcoder)}
	}
	return readable.NewDecoder(func(id schema.ID) (*readable.Schema, error) {
		if known[id] == nil {
			return nil, errors.New("no such schema")
		}
		return known[id], nil
	})
}

func framed(id byte, payload string) string { return "\x00\x00\x00\x00" + string(id) + payload }
func long(n int64) string                   { return string(binary.BigEndian.AppendUint64(nil, uint64(n))) }

var examples = []struct {
	topic, bytes, want string
	format             readable.Format
}{
	{"t", framed(1, "\x02\x04\x00\xc8"+"\x02"+"\x02"+"\x02\x02a\x06\x00\x02\x02x\x04\x54\x00\x00"),
		`{"price":2.00,"day":"1970-01-02","at":"1970-01-01T00:00:00.000001Z","tags":{"a":[null,"x",42]}}`, readable.Avro},
	{"t", framed(2, "\x00"+"\x08\xff\xff\xff\xff\xff\xff\xff\xff\x7f"+"\x12\x06\x0a\x02\x00\xc8\x18\x02"+
		"\x1a\x07\x08\xea\x0f\x10\x01\x18\x1f"),
		`{"order_id":9223372036854775807,"price":2.00,"day":"2026-01-31"}`, readable.Protobuf},
	{"t", framed(2, "\x00\x1a\x03\x08\xea\x0f"), `{"orderId":"0","day":{"year":2026,"month":0,"day":0}}`, readable.Protobuf},
	{"t", framed(3, `{"id": 1, "more": 2.50}`), `{"id":1,"more":2.50}`, readable.JSONSchema},
	{"t", `{"schema":{"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}},"payload":"AMg="}`,
		"2.00", readable.Envelope},
	{"t", `{"schema":{"type":"struct","name":"io.debezium.data.VariableScaleDecimal","fields":[{"field":"scale","type":"int32"},
		{"field":"value","type":"bytes"}]},"payload":{"scale":3,"value":"AMg="}}`, "0.200", readable.Envelope},
	{"t", `{"schema":"public", "payload":1.10}`, `{"schema":"public", "payload":1.10}`, readable.JSON},
	{"t", "", "", readable.Text},
	{"t", "grüße\n", "grüße\n", readable.Text},
	{"t", long(-7), "-7", readable.Int64},
	{"t", long(noon), "1769860800000", readable.Int64},
	{"t", "\x00\x00\x00*", "42", readable.Int32},
	{"t", "\x3f\xf8\x00\x00\x00\x00\x00\x00", "3ff8000000000000", readable.Hex},
	{"t", "ann" + long(noon), "ann @ 2026-01-31T12:00:00Z", readable.Text},
	{"t", "ann" + long(noon+1500) + long(noon), "ann @ 2026-01-31T12:00:00Z/2026-01-31T12:00:01.5Z", readable.Text},
	{"t", long(42) + long(noon), "42 @ 2026-01-31T12:00:00Z", readable.Int64},
	{"t", framed(4, "\x54") + long(noon), `{"id":42} @ 2026-01-31T12:00:00Z`, readable.Avro},
	{"t", "ann" + long(42), "616e6e000000000000002a", readable.Hex},
	{"app-counts-changelog", long(noon) + "ann", "ann @ 2026-01-31T12:00:00Z", readable.Text},
	{"app-visits-changelog", "\x80\x03ann" + long(noon), "ann @ 2026-01-31T12:00:00Z", readable.Text},
}

// Goal: each encoding is shown as people read it. Method: bytes written by hand from the specifications of the encodings.
func TestExamples(t *testing.T) {
	d := newDecoder(t)
	for _, e := range examples {
		if p := d.Key([]byte(e.bytes), e.topic, noon+5000); p.String() != e.want || p.Format != e.format || p.Error != "" {
			t.Errorf("%q is %#v, want %s as %s", e.bytes, p, e.want, e.format)
		}
	}
	if d.Value(nil) != nil || d.Key(nil, "t-changelog", noon) != nil {
		t.Error("null is not nil")
	}
}

// Goal: bytes that name a schema and cannot be read are shown in full, with the reason. Method: a wrong ID, and a wrong payload.
func TestUnreadable(t *testing.T) {
	d := newDecoder(t)
	for b, reason := range map[string]string{framed(9, "x"): "no such schema", framed(4, "\x54x"): "does not match schema 4"} {
		if p := d.Value([]byte(b)); p.Text != hex.EncodeToString([]byte(b)) || !strings.Contains(p.Error, reason) {
			t.Errorf("%q is %#v", b, p)
		}
	}
}

// Goal: a row of a state store is shown without its time, and no other value loses bytes. Method: states of each kind, and values that
// begin alike.
func TestRowsOfChangelogs(t *testing.T) {
	registry[100_001] = registry[4]
	defer delete(registry, 100_001)
	d := newDecoder(t)
	for b, want := range map[string]string{
		long(noon) + `{"balance":1}`: `{"balance":1}`, long(noon) + long(-7): "-7", long(noon) + "ada": "ada", long(noon): "1769860800000",
		long(noon) + framed(4, "\x54"): `{"id":42}`, framed(4, "\x80\x80\x80\x80\x01"): `{"id":134217728}`,
		"\x00\x00\x01\x86\xa1" + "\x80\x80\x80\x80\x01": `{"id":134217728}`,
	} {
		if p := d.ValueIn([]byte(b), "bank-account-changelog"); p.Text != want || p.Error != "" {
			t.Errorf("%q is %#v, want %s", b, p, want)
		}
	}
	if p := d.ValueIn([]byte(long(noon)+"{}"), "other"); p.Format != readable.Hex {
		t.Errorf("a value of another topic is %#v", p)
	}
}

// Goal: a search finds a key by the whole or by one field, and never by a part of a value. Method: a table.
func TestKeyQuery(t *testing.T) {
	d := newDecoder(t)
	for _, c := range []struct {
		query, key string
		want       bool
	}{
		{"42", `{"id":42}`, true}, {"42", `{"shop":1,"id":"42"}`, true}, {"42", `"42"`, true}, {"42", long(42), true},
		{"42", framed(4, "\x54") + long(noon), true}, {`{ "id": 42 }`, `{"id":42}`, true},
		{"ann @ 2026-01-31T12:00:00Z", "ann" + long(noon), true}, {"ann @ 2026-01-31T12:00:00Z", "ann" + long(noon+1), false},
		{"42", `{"id":420}`, false}, {"id", `{"id":42}`, false}, {"an", "ann", false},
		{"9007199254740993", `{"id":9007199254740992}`, false},
	} {
		if got := readable.NewKeyQuery(c.query).Matches(d.Key([]byte(c.key), "t", noon)); got != c.want {
			t.Errorf("%s in %q: %t", c.query, c.key, got)
		}
	}
}

func checkProperties(t *testing.T, d *readable.Decoder, b []byte, topic string, timestampMs int64) {
	p := d.Key(append([]byte{}, b...), topic, timestampMs)
	_, err := json.Marshal(p)
	switch {
	case err != nil, p.IsJSON() && !json.Valid([]byte(p.Text)), !readable.NewKeyQuery(p.String()).Matches(p),
		p.Window == nil && p.Format == readable.Hex && p.Text != hex.EncodeToString(b),
		p.Window == nil && (p.Format == readable.Text || p.Format == readable.JSON) && p.Text != string(b):
		t.Fatalf("%q is %#v: %v", b, p, err)
	}
}

// Goal: any bytes give valid JSON, unchanged text or complete hex, by which a search finds them. Method: seeded damage to the examples.
func TestDamagedBytes(t *testing.T) {
	d, random := newDecoder(t), rand.New(rand.NewPCG(1, 2))
	for range 10_000 {
		e := examples[random.IntN(len(examples))]
		b := append([]byte(e.bytes), 0)
		b[random.IntN(len(b))] = byte(random.Uint32())
		checkProperties(t, d, b[:max(0, len(b)-random.IntN(3))], e.topic, noon)
	}
}

func FuzzKey(f *testing.F) {
	d := newDecoder(f)
	for _, e := range examples {
		f.Add([]byte(e.bytes), e.topic, int64(noon))
	}
	f.Fuzz(func(t *testing.T, b []byte, topic string, timestampMs int64) {
		checkProperties(t, d, b, topic, timestampMs)
	})
}
