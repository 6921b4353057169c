package convert_test

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/convert"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const kafkas = "org.apache.kafka.connect.json.JsonConverter"

func converter(t testing.TB, name string, c connect.Config) connect.Converter {
	t.Helper()
	for _, f := range convert.BuiltIn() {
		if f.Name == name || slices.Contains(f.Aliases, name) {
			c, problems := connect.Settle(f.Keys, c)
			made, more := f.New(c, false)
			if problems != nil || more != nil {
				t.Fatal(problems, more)
			}
			return made
		}
	}
	t.Fatalf("there is no converter %s", name)
	return nil
}

func described(v data.Value) string { return fmt.Sprintf("%T %s", v.Tree, data.AppendJSON(nil, v)) }

// Goal: each setting of json gives the text that it promises. Method: one row with a decimal, a date and a default, under each.
func TestJSONSettings(t *testing.T) {
	v := data.Value{
		Schema: &data.Schema{Type: data.TypeStruct, Name: "row", Fields: []data.Field{
			{Name: "price", Schema: data.DecimalSchema(2, false)}, {Name: "day", Schema: &data.Schema{Type: data.TypeInt32, Name: data.NameDate}},
			{Name: "rate", Schema: &data.Schema{Type: data.TypeFloat64, Optional: true, Default: 1e10}},
		}},
		Tree: data.Object{
			{Name: "price", Value: data.Decimal{Unscaled: big.NewInt(-129), Scale: 2}}, {Name: "day", Value: time.Unix(86400, 0)}, {Name: "rate"},
		},
	}
	const schema = `{"schema":{"type":"struct","fields":[` +
		`{"type":"bytes","optional":false,"name":"org.apache.kafka.connect.data.Decimal","version":1,"parameters":{"scale":"2"},` +
		`"field":"price"},{"type":"int32","optional":false,"name":"org.apache.kafka.connect.data.Date","field":"day"},` +
		`{"type":"double","optional":true,"default":1.0E10,"field":"rate"}],"optional":false,"name":"row"},"payload":`
	for want, c := range map[string]connect.Converter{
		`{"price":-1.29,"day":"1970-01-02","rate":null}`:   converter(t, "json", nil),
		schema + `{"price":"/38=","day":1,"rate":1.0E10}}`: converter(t, kafkas, nil),
		schema + `{"price":-1.29,"day":1,"rate":null}}`: converter(t, "json",
			connect.Config{"schemas.enable": "true", "decimal.format": "NUMERIC"}),
	} {
		if got, err := c.Append(nil, "t", v); err != nil || string(got) != want {
			t.Errorf("got %s, %v\nwant %s", got, err, want)
		}
	}
}

// Goal: a schema that is remembered does not keep the record in memory that it came with. Method: large records, each with a schema of
// its own, and the size of the heap.
func TestSchemasKeepNoRecords(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	c, large, before := converter(t, "auto", nil), strings.Repeat("x", 1<<20), heap()
	for i := range 16 {
		if _, err := c.Decode("t", fmt.Appendf(nil, `{"schema":{"type":"string","name":"n%d"},"payload":"%s"}`, i, large)); err != nil {
			t.Fatal(err)
		}
	}
	if kept := heap() - before; kept > 4<<20 {
		t.Errorf("%d bytes are kept", kept)
	}
	runtime.KeepAlive(c)
}

// Goal: schema and value come back from an envelope, equal schemas at one address, and damage is no panic. Method: random ones, each
// read twice by json and auto, and with a byte changed.
func TestEnvelopeRoundTrip(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	auto := converter(t, "auto", nil)
	for _, format := range []string{"base64", "numeric"} {
		c := converter(t, "json", connect.Config{"schemas.enable": "true", "decimal.format": format})
		for range 1500 {
			s := connecttest.RandomSchema(r, 3)
			v := data.Value{Schema: s, Tree: connecttest.RandomTree(r, s)}
			b, err := c.Append(nil, "t", v)
			for _, reader := range []connect.Converter{c, auto} {
				first, firstErr := reader.Decode("t", b)
				again, againErr := reader.Decode("t", b)
				if err != nil || !reflect.DeepEqual(first, v) || !reflect.DeepEqual(again, v) || first.Schema != again.Schema {
					t.Fatalf("%s has become %s: %v, %v, %v", b, described(first), err, firstErr, againErr)
				}
			}
			b[r.IntN(len(b))] = `0"a,`[r.IntN(4)]
			if v, err := c.Decode("t", b); err == nil {
				if _, err := c.Append(nil, "t", v); err != nil {
					t.Fatalf("%s was read as what does not fit its schema: %v", b, err)
				}
			}
		}
	}
}

// Goal: auto tells the kinds of bytes apart, and leaves text that only looks like JSON as it is. Method: a table.
func TestAuto(t *testing.T) {
	c := converter(t, "auto", nil)
	for text, want := range map[string]string{
		"007": `string "007"`, "true story": `string "true story"`, "1e3": `string "1e3"`, "null": `string "null"`, "": `string ""`,
		"-0": `string "-0"`, "42\n": `string "42\n"`, `{"a":`: `string "{\"a\":"`, "\x1b[1mgröße": `string "\u001B[1mgröße"`,
		"42": "int64 42", "true": "bool true", "1.5": "float64 1.5", "21.50": "data.Decimal 21.50", `"a"`: `string "a"`,
		"\ufeff [1]\r\n":                              "[]interface {} [1]",
		`{"schema":"v1","payload":1}`:                 `data.Object {"schema":"v1","payload":1}`,
		`{"schema":null,"payload":1}`:                 "int64 1",
		`{ "payload": 1, "schema": {"type":"int8"} }`: "int8 1",
		"\xff\xfe":                         `[]uint8 "//4="`,
		"\x00\x00\x00\x00\x00\x00\x00\x07": `[]uint8 "AAAAAAAAAAc="`,
	} {
		if v, err := c.Decode("t", []byte(text)); err != nil || described(v) != want {
			t.Errorf("%q: %s, %v; want %s", text, described(v), err, want)
		}
	}
}

// Goal: what a converter cannot read is reported with the setting or the field to look at. Method: a table of wrong pairs.
func TestErrorsHelp(t *testing.T) {
	const begin = `{"schema":{"type":"struct","fields":[{"field":"a","type":"struct","fields":[{"field":"b","type":"int8"}]}]},"payload":`
	bomb := `{"schema":{"type":"array","items":{"type":"string","default":"` + strings.Repeat("x", 1<<16) + `"}},"payload":[` +
		strings.Repeat("null,", 1000) + `null]}`
	for _, c := range [][3]string{
		{"json", "\x00\x00\x00\x00\x01\x02", "set value.converter=avro"},
		{"auto", "\x00\x00\x00\x00\x01\x02", "set value.converter=bytes"},
		{"json", "hello", `"hello": set value.converter=string`},
		{"json", "\xff", "ff: set value.converter=bytes"},
		{"long", "12", "set value.converter=json"},
		{kafkas, `{"id":1}`, "set value.converter.schemas.enable=false"},
		{kafkas, begin + `{"a":{"b":128}}}`, `"a.b": a number does not fit`},
		{kafkas, begin + `{"a":{}}}`, `"a.b": null does not fit`},
		{kafkas, `{"schema":{"type":"text"},"payload":1}`, "its type is none of"},
		{kafkas, `{"schema":{"type":"string","name":"` + data.NameDate + `"},"payload":"x"}`, "needs the type int32"},
		{kafkas, `{"schema":{"type":"bytes","name":"` + data.NameDecimal + `","parameters":{"scale":"999999999"}},"payload":1}`, "scale"},
		{kafkas, bomb, "far more values"},
	} {
		if _, err := converter(t, c[0], nil).Decode("t", []byte(c[1])); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%s of %.80q: %v; want %s", c[0], c[1], err, c[2])
		}
	}
}

// Goal: the simple converters have the bytes of Kafka's serializers, and reject what does not fit. Method: a table, there and
// back.
func TestSimple(t *testing.T) {
	for _, c := range []struct {
		name         string
		tree, misfit any
		bytes        string
	}{
		{"org.apache.kafka.connect.storage.StringConverter", "é", nil, "é"},
		{"ByteArrayConverter", []byte{}, int64(1), ""},
		{"boolean", true, int64(1), "\x01"},
		{"short", int16(-2), int64(1 << 15), "\xff\xfe"},
		{"org.apache.kafka.connect.converters.IntegerConverter", int32(258), 1.5, "\x00\x00\x01\x02"},
		{"long", int64(-1), "1", "\xff\xff\xff\xff\xff\xff\xff\xff"},
		{"float", float32(1), 1e300, "\x3f\x80\x00\x00"},
		{"double", -2.0, true, "\xc0\x00\x00\x00\x00\x00\x00\x00"},
	} {
		conv := converter(t, c.name, nil)
		b, err := conv.Append([]byte("="), "t", data.Value{Tree: c.tree})
		back, backErr := conv.Decode("t", []byte(c.bytes))
		if err != nil || backErr != nil || string(b) != "="+c.bytes || !reflect.DeepEqual(back.Tree, c.tree) {
			t.Errorf("%s: %q and %s: %v, %v", c.name, b, described(back), err, backErr)
		}
		if _, err := conv.Append(nil, "t", data.Value{Tree: c.misfit}); err == nil && c.misfit != nil {
			t.Errorf("%s takes %v", c.name, c.misfit)
		}
	}
}
