package schemaconvert_test

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/schemaconvert"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/topology/connect/data"
)

type cuttingRegistry struct{ *registry }

func (cuttingRegistry) CutRecursion() {}

// Goal: on request, all that is not recursive keeps its type. Method: the value has to fit its schema, which is the same each time.
func TestCutRecursion(t *testing.T) {
	const (
		decimal, date = `{"type":"bytes","logicalType":"decimal","precision":20,"scale":2}`, `{"type":"int","logicalType":"date"}`
		head          = `syntax = "proto3"; import "confluent/type/decimal.proto"; `
	)
	for f, kind := range map[foreign]schema.Type{
		{text: record("N", decimal, date, `["null","N"]`), payload: "\x02\x0a\x02\x02\x02\x0b\x04\x00",
			want: `{"a":0.10,"b":"1970-01-02","c":{"a":0.11,"b":"1970-01-03","c":null}}`}: schema.Avro,
		{text: record("Top", record("Box", date, record("N", `{"type":"array","items":"N"}`))), payload: "\x02\x02\x00\x00",
			want: `{"a":{"a":"1970-01-02","b":{"a":[{"a":[]}]}}}`}: schema.Avro,
		{text: head + `message N { repeated N all = 1; confluent.type.Decimal d = 2; }`, payload: "\x00\x0a\x00\x12\x05\x0a\x01\x7b\x18\x02",
			want: `{"all":[{"all":[],"d":null}],"d":"1.23"}`}: schema.Protobuf,
	} {
		r := newRegistry()
		c, _ := schemaconvert.Auto(cuttingRegistry{r}).New(nil, false)
		b := f.record(t, r, kind)
		first, _ := c.Decode("t", b)
		v, err := c.Decode("t", b)
		if got := string(data.AppendJSON(nil, v)); err != nil || got != f.want || v.Schema == nil || v.Schema != first.Schema {
			t.Fatalf("got  %s, %v\nwant %s", got, err, f.want)
		}
		if _, err := r.converter(t, "avro").Append(nil, "copy", v); err != nil {
			t.Errorf("%s does not fit its own schema: %v", f.want, err)
		}
	}
}
