package schemaformat_test

import (
	"encoding/binary"
	"fmt"
	"math/big"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde/avro"
)

const avroOrder = `{"type":"record","name":"Order","namespace":"shop","fields":[
	{"name":"id","type":"int"},
	{"name":"state","type":{"type":"enum","name":"State","symbols":["NEW","PAID"]},"default":"NEW"},
	{"name":"price","type":{"type":"fixed","name":"Price","size":6,"logicalType":"decimal","precision":10,"scale":2},
		"default":"\u0000\u0000\u0000\u0000\u0000\u00ff"},
	{"name":"at","type":{"type":"long","logicalType":"timestamp-micros"},"default":1000},
	{"name":"uuid","type":{"type":"fixed","name":"U","size":16,"logicalType":"uuid"},"default":"0123456789abcdef"},
	{"name":"weight","type":["float","null"],"default":0.5},
	{"name":"either","type":["null","long","string"]},
	{"name":"to","type":{"type":"record","name":"Address","fields":[{"name":"zip","type":"string","default":"z"}]},"default":{}},
	{"name":"tags","type":{"type":"map","values":{"type":"array","items":"State"}},"default":{"a":["PAID"]}}]}`

const avroColumns = "id INT, state VARCHAR, price DECIMAL(10,2), at TIMESTAMP, uuid VARCHAR, weight DOUBLE, either VARCHAR, " +
	"`to` STRUCT<zip VARCHAR>, tags MAP<VARCHAR, ARRAY<VARCHAR>>"

const avroTree = `{"type":"record","name":"Tree","fields":[{"name":"nothing","type":{"type":"array","items":"null"}},
	{"name":"children","type":{"type":"array","items":"Tree"}},{"name":"n","type":"int"}]}`

// Goal: what the typed serde writes is read, and written again to the same bytes with its schema. Method: a record of many types.
func TestAvroOfSomebodyElse(t *testing.T) {
	w := newWorld(t)
	const uuid = "00112233-4455-6677-8899-aabbccddeeff"
	b, err := avro.WithSchema[map[string]any](w, avroOrder).Append(nil, topic, map[string]any{
		"id": 7, "state": "PAID", "price": big.NewRat(-129, 100), "at": time.UnixMilli(-1), "uuid": uuid, "weight": float32(1.5),
		"either": "x", "to": map[string]any{"zip": "10115"}, "tags": map[string]any{"k": []string{"NEW"}},
	})
	w.must(err)
	const want = `{"id":7,"state":"PAID","price":-1.29,"at":"1969-12-31T23:59:59.999","uuid":"` + uuid + `","weight":1.5,"either":"x",` +
		`"to":{"zip":"10115"},"tags":{"k":["NEW"]}}`
	w.looksUp("AVRO", avroColumns)
	w.reads("AVRO", avroColumns, string(b), want)
	w.reads("AVRO", "TAGS VARCHAR, price DOUBLE, ID VARCHAR", string(b), `{"TAGS":"{\"k\":[\"NEW\"]}","price":-1.29,"ID":"7"}`)
	w.misreads("AVRO", "price BIGINT", string(b), "column price (BIGINT): it has a fraction")
	w.misreads("AVRO", "`to` INT", string(b), "column to (INT): the schema has it as STRUCT")
	w.misreads("AVRO", "id INT", string(b)+"x", "bytes are left")
	if got := w.written("AVRO", avroColumns, want); got != string(b) {
		t.Errorf("written as %q, want %q", got, b)
	}
	w.reads("AVRO", avroColumns, w.written("AVRO", "ID BIGINT, state VARCHAR", `{"id":1}`),
		`{"id":1,"state":"NEW","price":2.55,"at":"1970-01-01T00:00:00.001","uuid":"30313233-3435-3637-3839-616263646566","weight":0.5,`+
			`"either":null,"to":{"zip":"z"},"tags":{"a":["PAID"]}}`)
	w.miswrites("AVRO", "id BIGINT", `{"id":3000000000}`, "column id (BIGINT): it is too large")
	w.miswrites("AVRO", "id BIGINT", `{}`, "column id (BIGINT): it is NULL")
	w.miswrites("AVRO", "id INT, state VARCHAR", `{"id":1,"state":"secret"}`, "column state (VARCHAR): it is none of the names")
	w.miswrites("AVRO", "id VARCHAR", `{}`, "do not fit version 1 of \"t-value\": column id (VARCHAR): the schema has it as INT")
	if w.newest().Number != 1 {
		t.Error("a schema was registered")
	}
}

// Goal: the typed serde reads what is written with a derived schema. Method: a record with logical types.
func TestAvroForSomebodyElse(t *testing.T) {
	w := newWorld(t)
	record := w.written("AVRO", allTypes, `{"n":-5,"d":-128.5,"day":1,"at":1000,"l":[1,null],"o":{"message":"m"}}`)
	got, err := avro.WithSchema[map[string]any](w, w.newest().Text).Decode([]byte(record), topic)
	w.must(err)
	for name, want := range map[string]string{
		"n": "-5", "d": "-257/2", "day": "1970-01-02 00:00:00 +0000 UTC", "at": "1970-01-01 00:00:01 +0000 UTC", "l": "[1 <nil>]",
		"o": "map[l:<nil> message:m]", "s": "<nil>",
	} {
		if fmt.Sprint(got[name]) != want {
			t.Errorf("%s is %v, want %s", name, got[name], want)
		}
	}
	w = newWorld(t)
	bare := w.written("AVRO", "=b BYTES", `{"b":"YWI="}`)
	w.reads("AVRO", "=b BYTES", bare, `{"b":"YWI="}`)
	if got, err := avro.WithSchema[[]byte](w, `"bytes"`).Decode([]byte(bare), topic); err != nil || !reflect.DeepEqual(got, []byte("ab")) {
		t.Errorf("%q, %v", got, err)
	}
}

// Goal: references are resolved, and a union of events is read by the columns of each. Method: two referenced records.
func TestAvroReferences(t *testing.T) {
	w := newWorld(t)
	var references []schema.Reference
	for _, name := range []string{"a", "b"} {
		_, err := w.Register(t.Context(), name, schema.Schema{
			Text: `{"type":"record","name":"x.` + name + `","fields":[{"name":"` + name + `","type":"int"}]}`,
		})
		w.must(err)
		references = append(references, schema.Reference{Name: "x." + name, Subject: name, Number: 1})
	}
	header := w.given(schema.Avro, `["x.a","x.b"]`, references...)
	w.reads("AVRO", "a INT, b INT", header+"\x02\x06", `{"a":null,"b":3}`)
	if got := w.written("AVRO", "b INT", `{"b":3}`); got != header+"\x02\x06" {
		t.Errorf("%q", got)
	}
}

// Goal: a schema that holds itself is read as deep as the columns go, and false lengths and counts are rejected at once. Method:
// bytes.
func TestAvroWithoutAnEnd(t *testing.T) {
	w := newWorld(t)
	header, huge := w.given(schema.Avro, avroTree), string(binary.AppendVarint(nil, 1<<60))
	w.looksUp("AVRO", "n INT")
	w.reads("AVRO", "children ARRAY<STRUCT<n INT>>", header+"\x00"+"\x01\x06\x00\x00\x04\x00"+"\x02", `{"children":[{"n":2}]}`)
	for _, columns := range []string{"n INT", "nothing ARRAY<INT>"} {
		w.misreads("AVRO", columns, header+huge, "claims more values")
		w.misreads("AVRO", columns, header+strings.Repeat("\xfe\x7f", 1000), "claims more values")
	}
	w.misreads("AVRO", "n INT", header+strings.Repeat("\x00\x02", 100_000), "1000 levels")
	w = newWorld(t)
	header = w.given(schema.Avro, `["null","string"]`)
	w.misreads("AVRO", "=s VARCHAR", header+"\x02"+huge, "ends too early")
	w.misreads("AVRO", "=s VARCHAR", header+"\x02\x01", "ends too early")
	w.misreads("AVRO", "=s VARCHAR", header+"\x04", "not what the schema says")
}
