//go:build integration

package main

import (
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/topologytest"
)

// Goal: JSON goes in and Avro comes out. Method: the bytes of both topics; 64 and "foo" are the examples of Avro's specification.
func TestConverter(t *testing.T) {
	topo, err := Converter("w")
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, topo)
	topologytest.SendRaw(d, AsJSON.Name, record.Record{Key: []byte("ada"), Value: []byte(`{"number":64,"device":"foo"}`)})
	topologytest.Expect(d, topology.NewTopic(AsAvro.Name, serde.String, serde.String), topologytest.P("ada", "\x80\x01\x06foo\x02w"))
}

// Goal: any bytes are decoded or refused, and what is decoded comes back the same. Method: decode, encode, decode.
func FuzzAvro(f *testing.F) {
	for _, seed := range []string{"\x80\x01\x06foo\x02w", "\x00\x7f", "\x00\x08foo", ""} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := avro{}.Decode(b, serde.Info{})
		if err != nil {
			return
		}
		b, _ = avro{}.Append(nil, serde.Info{}, c)
		if again, err := (avro{}).Decode(b, serde.Info{}); err != nil || again != c {
			t.Errorf("%v comes back as %v, %v", c, again, err)
		}
	})
}
