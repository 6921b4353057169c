package datafile

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// generator draws schemas and their values.
type generator struct {
	*rand.Rand
	lastID int
}

func (g *generator) field(name string, depth int) iceberg.Field {
	g.lastID++
	f := iceberg.Field{ID: g.lastID, Name: name, Required: g.IntN(4) == 0}
	if f.Type.Kind = iceberg.Kind(1 + g.IntN(int(iceberg.Binary))); depth > 0 && g.IntN(2) == 0 {
		f.Type.Kind = iceberg.Struct + iceberg.Kind(g.IntN(3))
	}
	switch f.Type.Kind {
	case iceberg.Decimal:
		f.Type.Precision = 5 + g.IntN(34)
	case iceberg.Fixed:
		f.Type.Length = 16
	case iceberg.Struct:
		f.Type.Fields = g.fields(depth - 1)
	case iceberg.List:
		f.Type.Fields = []iceberg.Field{g.field("element", depth-1)}
	case iceberg.Map:
		f.Type.Fields = []iceberg.Field{g.field("key", 0), g.field("value", depth-1)}
		f.Type.Fields[0].Required = true
	}
	return f
}

func (g *generator) fields(depth int) (all []iceberg.Field) {
	for i := 1 + g.IntN(4); i > 0; i-- {
		all = append(all, g.field([]string{"", "a b", "A.b", "1,é", "_"}[i], depth))
	}
	return all
}

func (g *generator) value(f iceberg.Field) cell.Value {
	if !f.Required && g.IntN(4) == 0 {
		return cell.Value{}
	}
	v := cell.Value{Set: true}
	switch f.Type.Kind {
	case iceberg.Struct, iceberg.List, iceberg.Map:
		count := g.IntN(4)
		if f.Type.Kind == iceberg.Struct {
			count = 1
		}
		for i := range count * len(f.Type.Fields) {
			v.Parts = append(v.Parts, g.value(f.Type.Fields[i%len(f.Type.Fields)]))
		}
	case iceberg.Boolean:
		v.Int = g.Int64N(2)
	case iceberg.Float, iceberg.Double:
		v = cell.FromFloat(float64(g.Float32()))
	case iceberg.String, iceberg.Binary:
		v.Bytes = bytes.Repeat(fmt.Append(nil, g.Uint64()), g.IntN(8)) // enough to fill a dictionary
	case iceberg.UUID, iceberg.Fixed:
		v.Bytes = fmt.Appendf(nil, "%016x", g.Uint64())
	default:
		v.Int = g.Int64N(20_000) - 10_000
	}
	return v
}

func randomFile(t testing.TB, seed uint64, count int) (fields []iceberg.Field, rows [][]byte, file []byte) {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	fields = g.fields(3)
	var out bytes.Buffer
	w := NewWriter(&out, fields, "zstd")
	for range count {
		rows = append(rows, cell.Append(nil, g.value(iceberg.Field{Required: true, Type: iceberg.Type{Kind: iceberg.Struct, Fields: fields}})))
		if err := w.Write(rows[len(rows)-1]); err != nil {
			t.Fatal(err)
		}
	}
	if stats, err := w.Close(); err != nil || stats.Rows != int64(count) || stats.Bytes != int64(out.Len()) {
		t.Fatal(stats, err)
	}
	return fields, rows, out.Bytes()
}

// Goal: rows of any nesting are read as they were written, also across pages. Method: random schemas. tests/iceberg has other readers.
func TestRoundTrip(t *testing.T) {
	for seed := range uint64(60) {
		fields, rows, file := randomFile(t, seed, []int{8000, 20, 20, 20}[seed%4])
		read := 0
		err := Read(bytes.NewReader(file), int64(len(file)), fields, nil, func(at int64, row []byte) error {
			var v cell.Value
			if v.Decode(row); !bytes.Equal(cell.Append(nil, v), rows[at]) {
				return fmt.Errorf("row %d is %x, want %x", at, row, rows[at])
			}
			read++
			return nil
		})
		if err != nil || read != len(rows) {
			t.Fatalf("seed %d: %d rows: %v", seed, read, err)
		}
	}
}

// Goal: a damaged page is an error, and not other rows.
func TestDamage(t *testing.T) {
	fields, _, file := randomFile(t, 1, 1000)
	file[60] ^= 1
	if Read(bytes.NewReader(file), int64(len(file)), fields, nil, func(int64, []byte) error { return nil }) == nil {
		t.Error("no error")
	}
}

// Goal: only strings that repeat get a dictionary, and both encodings have the bounds by which readers skip rows.
func TestDictionaries(t *testing.T) {
	text, random := iceberg.Type{Kind: iceberg.String}, rand.New(rand.NewPCG(1, 1))
	var out bytes.Buffer
	w := NewWriter(&out, []iceberg.Field{{ID: 1, Name: "few", Type: text}, {ID: 2, Name: "unique", Type: text}}, "zstd")
	var values [2][]string
	for range 30_000 {
		few, unique := fmt.Sprint("city number ", random.IntN(1000)), fmt.Sprint(random.Uint64())
		values[0], values[1] = append(values[0], few), append(values[1], unique)
		if err := w.Write(cell.Close(cell.AppendBytes(cell.AppendBytes(cell.Open(nil), few), unique))); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := w.Close(); err != nil {
		t.Fatal(err)
	}
	file, err := parquet.OpenFile(bytes.NewReader(out.Bytes()), int64(out.Len()))
	if err != nil {
		t.Fatal(err)
	}
	for i, column := range file.Metadata().RowGroups[0].Columns {
		m := column.MetaData
		if has := m.DictionaryPageOffset != 0; has != (i == 0) {
			t.Errorf("%s has a dictionary: %v", m.PathInSchema, has)
		}
		if s := m.Statistics; string(s.MinValue) != slices.Min(values[i]) || string(s.MaxValue) != slices.Max(values[i]) {
			t.Errorf("%s has the bounds %q and %q", m.PathInSchema, s.MinValue, s.MaxValue)
		}
	}
}
