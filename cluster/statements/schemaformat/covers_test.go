package schemaformat_test

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/statements/internal/mutation"
	"github.com/millstream-io/millstream/cluster/statements/schemaformat"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// Goal: only a field without a column counts as left out, however a record is encoded, and also if it repeats the key.
func TestFieldsWithoutColumns(t *testing.T) {
	const (
		avro = `{"type":"record","name":"R","fields":[{"name":"id","type":"int"},` +
			`{"name":"s","type":["null",{"type":"record","name":"S","fields":[`
		proto = `syntax = "proto3"; message R { int32 id = 1; S s = 2; } message S { int32 a = 1; } message T { int32 other = 1; }`
	)
	for _, c := range []struct {
		format        string
		kind          schema.Type
		text, payload string
		want          bool
	}{
		{"JSON_SR", schema.JSON, `{"type":"object"}`, ` { "s": {"a": 1}, "id": 2 }`, true},
		{"JSON_SR", schema.JSON, `{"type":"object"}`, `{"s":{"b":1}}`, false},
		{"AVRO", schema.Avro, avro + `{"name":"a","type":"int"}]}]}]}`, "\x02\x00", true},
		{"AVRO", schema.Avro, avro + `{"name":"b","type":"int"}]}]}]}`, "\x02\x02\x02", false},
		{"PROTOBUF", schema.Protobuf, proto, "\x00\x12\x00\x08\x01", true},
		{"PROTOBUF", schema.Protobuf, proto, "\x02\x04\x08\x01", false},
	} {
		w := newWorld(t)
		columns := w.spec("id INT, s STRUCT<a INT>").Columns
		covers := mutation.FieldCheck(source.Source{ValueFormat: c.format, Columns: []source.Column{
			{Column: columns[0], Key: true, OnlyInKey: true}, {Column: columns[1]},
		}}, schemaformat.All(w))
		if covers([]byte(w.given(c.kind, c.text)+c.payload)) != c.want {
			t.Errorf("%s %q: want %t", c.format, c.payload, c.want)
		}
	}
}
