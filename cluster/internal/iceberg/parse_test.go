package iceberg_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// metadataMaker draws tables with all types and a history.
type metadataMaker struct {
	*rand.Rand
	lastID int
}

func (g *metadataMaker) field(name string, depth int) iceberg.Field {
	g.lastID++
	f, kinds := iceberg.Field{ID: g.lastID, Name: name, Required: g.IntN(2) == 0}, iceberg.Map
	if depth == 0 {
		kinds = iceberg.Binary
	}
	switch f.Type.Kind = iceberg.Kind(1 + g.IntN(int(kinds))); f.Type.Kind {
	case iceberg.Decimal:
		f.Type.Precision = 1 + g.IntN(iceberg.MaxPrecision)
		f.Type.Scale = g.IntN(f.Type.Precision + 1)
	case iceberg.Fixed:
		f.Type.Length = 1 + g.IntN(100)
	case iceberg.Struct:
		f.Type.Fields = g.fields(depth - 1)
	case iceberg.List:
		f.Type.Fields = []iceberg.Field{g.field("element", depth-1)}
	case iceberg.Map:
		f.Type.Fields = []iceberg.Field{g.field("key", depth-1), g.field("value", depth-1)}
		f.Type.Fields[0].Required = true
	}
	return f
}

func (g *metadataMaker) fields(depth int) (fields []iceberg.Field) {
	for range 1 + g.IntN(4) {
		fields = append(fields, g.field(fmt.Sprintf("é \"<%d", g.lastID), depth))
	}
	return fields
}

func drawMetadata(seed uint64) *iceberg.Metadata {
	g := &metadataMaker{Rand: rand.New(rand.NewPCG(seed, 0))}
	d := iceberg.Draft{Fields: g.fields(3)}
	if g.IntN(2) == 0 {
		d.Partitions = []iceberg.PartitionField{{SourceID: 1, ID: iceberg.FirstPartitionID, Name: "p", Transform: "bucket[4]"}}
	}
	m := iceberg.NewMetadata(d, "uuid", "s3://bucket/table", 1)
	for now := range g.Int64N(6) {
		id := m.CurrentSchemaID
		c := iceberg.Change{Properties: map[string]string{fmt.Sprint(g.IntN(3)): "value"}}
		if g.IntN(3) == 0 {
			id = m.NextSchemaID()
			c.Schema = &iceberg.Schema{ID: id, Fields: g.fields(2), Identifiers: []int{g.lastID}}
		}
		if len(m.Snapshots) > 0 && g.IntN(3) == 0 {
			c.Expired = []int64{m.Snapshots[g.IntN(len(m.Snapshots))].ID}
		}
		c.Snapshot = &iceberg.Snapshot{
			ID: g.Int64() | 1, ParentID: m.CurrentSnapshotID, Sequence: m.LastSequence + 1, TimestampMs: now, ManifestList: "list",
			Summary: map[string]string{"operation": "append"}, SchemaID: &id,
		}
		m = m.Apply(c, now)
	}
	return m
}

func metadataText(t testing.TB, m *iceberg.Metadata) []byte {
	text, err := json.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// Goal: metadata is read as it was written, and a part of it is rejected. Method: random tables, whole and cut at a random byte.
func TestParseMetadataRoundTrip(t *testing.T) {
	for seed := range uint64(300) {
		want := drawMetadata(seed)
		text := metadataText(t, want)
		if got, err := iceberg.ParseMetadata(text); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: %v\ngot  %+v\nwant %+v", seed, err, got, want)
		}
		if _, err := iceberg.ParseMetadata(text[:rand.New(rand.NewPCG(seed, 1)).IntN(len(text))]); err == nil {
			t.Fatalf("seed %d: a part of the file is accepted", seed)
		}
	}
}

// Goal: accepted metadata can be used without a panic, and written so that it reads the same. Method: mutations of random tables.
func FuzzParseMetadata(f *testing.F) {
	for seed := range uint64(8) {
		f.Add(metadataText(f, drawMetadata(seed)))
	}
	f.Add([]byte(`{"format-version":2,"table-uuid":"u","location":"l","current-snapshot-id":-1,"schemas":[{}],"partition-specs":[{}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		m, err := iceberg.ParseMetadata(text)
		if err != nil {
			return
		}
		for _, field := range m.Schema().Fields {
			if _, _, ok := m.Schema().Path(field.ID); !ok || field.Type.String() == "" {
				t.Fatalf("the field %+v has no path or no type", field)
			}
		}
		next := m.Apply(iceberg.Change{Schema: &iceberg.Schema{ID: m.NextSchemaID()}, Snapshot: &iceberg.Snapshot{ID: 1}}, 0)
		for _, m := range []*iceberg.Metadata{m, next} {
			written := metadataText(t, m)
			if again, err := iceberg.ParseMetadata(written); err != nil || !bytes.Equal(metadataText(t, again), written) {
				t.Fatalf("%s is read as %+v, %v", written, again, err)
			}
		}
	})
}
