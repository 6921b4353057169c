package manifest

import (
	"math/big"
	"reflect"
	"testing"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// sample returns a manifest that is partitioned by a column of each type, with one added file.
func sample(t testing.TB) (file []byte, info Info, p *cell.Partitioner, entry Entry) {
	var schema iceberg.Schema
	var spec iceberg.Spec
	row := cell.Value{Set: true}
	for k := iceberg.Boolean; k <= iceberg.Binary; k++ {
		f, v := iceberg.Field{ID: int(k), Type: iceberg.Type{Kind: k}}, cell.FromInt(-5)
		switch k {
		case iceberg.Boolean, iceberg.Time:
			v = cell.FromInt(1)
		case iceberg.Float, iceberg.Double:
			v = cell.FromFloat(-0.5)
		case iceberg.Decimal:
			f.Type.Precision, f.Type.Scale, v = 30, 2, cell.FromBig(new(big.Int).Lsh(big.NewInt(-3), 80))
		case iceberg.String, iceberg.UUID, iceberg.Fixed, iceberg.Binary:
			f.Type.Length, v = 16, cell.FromBytes([]byte("sixteen bytes ok"))
		}
		f.Name = f.Type.String()
		schema.Fields, row.Parts = append(schema.Fields, f), append(row.Parts, v)
		spec.Fields = append(spec.Fields, iceberg.PartitionField{SourceID: f.ID, ID: 1000 + f.ID, Name: f.Name, Transform: "identity"})
	}
	p, err := cell.NewPartitioner(spec, schema.Fields, nil)
	if err != nil {
		t.Fatal(err)
	}
	entry = Entry{Status: Added, File: File{
		URL: "s3://b/f", Format: Parquet, Partition: string(p.Append(nil, &row)), Rows: 3, Lower: &[]Pair[[]byte]{{1, []byte{0}}},
	}}
	if file, info, err = Encode([]Entry{entry}, iceberg.Snapshot{ID: 7, Sequence: 2}, schema, p); err != nil {
		t.Fatal(err)
	}
	info.URL = "s3://b/m"
	return file, info, p, entry
}

// Goal: partitions of every type survive, and an entry inherits its snapshot. tests/iceberg has other readers.
func TestRoundTrip(t *testing.T) {
	file, info, p, want := sample(t)
	want.SnapshotID, want.Sequence, want.FileSequence = new(int64(7)), new(int64(2)), new(int64(2))
	var got Entry
	if err := Decode(file, info, p, func(e *Entry) error { got = *e; return nil }); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v: %+v, want %+v", err, got, want)
	}
	list, err := EncodeList(iceberg.Snapshot{ID: 7}, []Info{info})
	if err != nil {
		t.Fatal(err)
	}
	if infos, err := DecodeList(list); err != nil || !reflect.DeepEqual(infos, []Info{info}) {
		t.Errorf("%v: %+v, want %+v", err, infos, info)
	}
}

// Goal: no manifest makes the decoder panic, or the encoder when its entries are written again.
func FuzzDecode(f *testing.F) {
	file, info, p, _ := sample(f)
	list, _ := EncodeList(iceberg.Snapshot{}, []Info{info})
	f.Add(file)
	f.Add(list)
	f.Fuzz(func(_ *testing.T, file []byte) {
		_, _ = DecodeList(file)
		_ = Decode(file, info, p, func(e *Entry) error {
			_, _, err := Encode([]Entry{*e}, iceberg.Snapshot{}, iceberg.Schema{}, p)
			return err
		})
	})
}
