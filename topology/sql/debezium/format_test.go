package debezium

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/connect/convert"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

func decoderOf(t testing.TB, columns []source.Column) *source.Decoder {
	t.Helper()
	s := source.Source{Table: true, Topic: "t", Columns: columns, KeyFormat: source.DebeziumFormat, ValueFormat: source.DebeziumFormat}
	formats := format.Formats{source.DebeziumFormat: New(convert.Auto(nil))}
	d, err := source.NewDecoder(s, formats, s.Slots(format.AllSlots(len(columns))), len(columns))
	if err != nil {
		t.Fatal(err)
	}
	return d
}

var orders = keyed([]row.Column{
	{Name: "id", Type: row.Of(row.Int)}, {Name: "total", Type: row.Type{Kind: row.Decimal, Precision: 30, Scale: 2}},
	{Name: "op", Type: row.Of(row.Varchar)},
}, []string{"id"})

const withSchema = `{"schema":{"type":"struct","fields":[{"field":"op","type":"string"},{"field":"after","type":"struct","fields":[
	{"field":"id","type":"int32"},{"field":"at","type":"int64","name":"io.debezium.time.MicroTimestamp"},
	{"field":"total","type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}}]}]},
	"payload":{"op":"c","after":{"id":1,"at":1700000000000123,"total":"A7Y="}}}`

var events = map[string]string{
	`{"before":null,"after":{"id":1,"total":12345678901234567890.12},"source":{},"op":"r"}`: "1 12345678901234567890.12 null",
	` { "op" : "u", "after" : {"total":2,"op":"x"} , "before":{"total":1}}`:                 `1 2.00 "x"`,
	`{"id":1,"total":12345678901234567890.12,"op":"payload"}`:                               `1 12345678901234567890.12 "payload"`,
	`{"id":1,"total":3,"op":"d"}`:                                                           `1 3.00 "d"`,
	`{"before":{"id":1},"after":null,"op":"d"}`:                                             "deleted 1 null null",
	`{"source":{},"op":"t"}`:                                                                "stops: the captured table was truncated",
	`{"after":{"op":"__debezium_unavailable_value"},"op":"u"}`:                              "error: column op (VARCHAR): the database",
	`{"before":{"id":1},"op":"d"`:                                                           "error: it is not JSON",
	"\x01\x02":                                                                              "error: it is binary",
	withSchema:                                                                              "1 9.50 null",
}

// Goal: every kind of record is a row, a deletion or an error. Method: a table of records, with keys in both spellings.
func TestEvents(t *testing.T) {
	d := decoderOf(t, orders)
	for value, want := range events {
		for _, key := range []string{`{"id":1}`, "1"} {
			r, got := make(row.Row, len(orders)), ""
			deleted, err := d.Decode([]byte(key), []byte(value), source.Position{}, r)
			switch {
			case errors.Is(err, serde.ErrUnusable):
				got = "stops: " + err.Error()
			case err != nil:
				got = "error: " + err.Error()
			case deleted:
				got = "deleted "
			}
			for i, c := range orders {
				got += string(row.AppendJSON(nil, c.Type, r[i])) + " "
			}
			if !strings.HasPrefix(got, want) {
				t.Errorf("%s: got %s, want %s", value, got, want)
			}
		}
	}
}

// Goal: the topic of an external Debezium gives key and types. Method: records with and without a schema or a key.
func TestInfer(t *testing.T) {
	for _, c := range []struct{ key, value, want string }{
		{`{"id":1}`, withSchema, "id INT true, at TIMESTAMP false, total NUMERIC false, guessed false, <nil>"},
		{`{"at":1}`, withSchema, "id INT false, at TIMESTAMP false, total NUMERIC false, ROWKEY VARCHAR true, guessed false, <nil>"},
		{`{"id":1}`, `{"op":"c","after":{"name":"a","id":1}}`, "name VARCHAR false, id BIGINT true, guessed true, <nil>"},
		{`{"id":1}`, `{"op":"d","before":{"id":1}}`, "guessed false, <nil>"},
		{"", withSchema, "guessed false, " + ErrNoKey.Error()},
	} {
		record := source.Record{Key: append([]byte(nil), c.key...), Value: []byte(c.value)}
		columns, guessed, err := New(convert.Auto(nil)).Infer("t", []source.Record{record})
		got := ""
		for _, column := range columns {
			got += fmt.Sprintf("%s %s %t, ", column.Name, column.Type, column.Key)
		}
		if got += fmt.Sprintf("guessed %t, %v", guessed, err); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

// Goal: no record makes the format panic. Method: mutations of the table's records.
func FuzzRecord(f *testing.F) {
	for _, value := range slices.Sorted(maps.Keys(events)) {
		f.Add([]byte(`{"id":1}`), []byte(value))
	}
	d := decoderOf(f, orders)
	f.Fuzz(func(t *testing.T, key, value []byte) {
		r := make(row.Row, len(orders))
		if deleted, _ := d.Decode(key, value, source.Position{}, r); deleted && r[1].Set {
			t.Fatal("a deletion has a value")
		}
		_, _, _ = New(convert.Auto(nil)).Infer("t", []source.Record{{Key: key, Value: value}})
	})
}
