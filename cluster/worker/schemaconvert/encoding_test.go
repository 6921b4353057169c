package schemaconvert_test

import (
	"encoding/hex"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Goal: a value keeps its bytes from release to release, since keys are partitioned and compacted by them. Method: each line of
// testdata/encodings.txt has a schema, a value, and its payloads in Avro and in Protobuf; each value is encoded twice.
func TestEncodingsAreStable(t *testing.T) {
	text, err := os.ReadFile("testdata/encodings.txt")
	if err != nil {
		t.Fatal(err)
	}
	for n, line := range strings.Split(strings.TrimSuffix(string(text), "\n"), "\n") {
		columns, budget := strings.Split(line, "\t"), new(typed.BudgetOf(0))
		described, _ := data.ParseJSON([]byte(columns[0]))
		tree, _ := data.ParseJSON([]byte(columns[1]))
		s, err := typed.ReadSchema(described, budget)
		if err == nil {
			tree, err = typed.Payload{}.Read(s, tree, budget)
		}
		if err != nil {
			t.Fatalf("line %d: %v", n+1, err)
		}
		for i, name := range []string{"avro", "protobuf"} {
			c := newRegistry().converter(t, name)
			for range 2 {
				b, err := c.Append(nil, "t", data.Value{Schema: s, Tree: tree})
				if err != nil || hex.EncodeToString(b[5:]) != columns[2+i] {
					t.Errorf("line %d in %s: %x, %v; want %s after the header", n+1, name, b, err, columns[2+i])
				}
			}
		}
	}
}

// order is a row of eleven columns, most of them nullable.
func order() data.Value {
	s, o := &data.Schema{Type: data.TypeStruct, Name: "shop.orders.Value", Optional: true}, data.Object{}
	of := func(t data.Type) *data.Schema { return &data.Schema{Type: t, Optional: true} }
	text := of(data.TypeString)
	for i, c := range []data.Value{
		{Schema: &data.Schema{Type: data.TypeInt64}, Tree: int64(48151623)}, {Schema: text, Tree: "c-20931"}, {Schema: text, Tree: "DE"},
		{Schema: numeric(9, 2), Tree: decimal("129.95")}, {Schema: of(data.TypeFloat64), Tree: 0.19},
		{Schema: &data.Schema{Type: data.TypeInt64, Name: data.NameTimestamp}, Tree: time.UnixMilli(1704207845000).UTC()},
		{Schema: of(data.TypeBoolean), Tree: false}, {Schema: text, Tree: "Espresso machine, stainless steel"},
		{Schema: of(data.TypeInt32), Tree: int32(2)}, {Schema: text}, {Schema: text, Tree: "Mozilla/5.0 (X11; Linux x86_64) Fx"},
	} {
		name := "column" + strconv.Itoa(i)
		s.Fields, o = append(s.Fields, data.Field{Name: name, Schema: c.Schema}), append(o, data.Member{Name: name, Value: c.Tree})
	}
	return data.Value{Schema: s, Tree: o}
}

// Goal: to measure the converters. Method: a row, and a change event with that row before and after.
func BenchmarkConvert(b *testing.B) {
	flat, event := order(), row("op", "u", "ts_ms", int64(1704207845000))
	for _, name := range []string{"before", "after"} {
		event.Schema.Fields = append(event.Schema.Fields, data.Field{Name: name, Schema: flat.Schema})
		event.Tree = append(event.Tree.(data.Object), data.Member{Name: name, Value: flat.Tree})
	}
	for _, name := range []string{"avro", "protobuf"} {
		for i, v := range []data.Value{flat, event} {
			c, shape := newRegistry().converter(b, name), []string{"row", "event"}[i]
			record, err := c.Append(nil, "t", v)
			measure := func(verb string, convert func()) {
				b.Run(name+"/"+shape+"/"+verb, func(b *testing.B) {
					b.ReportAllocs()
					b.SetBytes(int64(len(record)))
					for b.Loop() {
						if convert(); err != nil {
							b.Fatal(err)
						}
					}
				})
			}
			measure("encode", func() { record, err = c.Append(record[:0], "t", v) })
			measure("decode", func() { _, err = c.Decode("t", record) })
		}
	}
}
