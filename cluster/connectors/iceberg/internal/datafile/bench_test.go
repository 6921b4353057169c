package datafile

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// benchRows returns rows of ten numbers and ten strings, with 10 to 10¹⁰ distinct values each.
func benchRows() (fields []iceberg.Field, rows [][]byte) {
	for i := range 20 {
		kind := []iceberg.Kind{iceberg.Long, iceberg.String}[i%2]
		fields = append(fields, iceberg.Field{ID: i + 1, Name: fmt.Sprint("c", i), Type: iceberg.Type{Kind: kind}})
	}
	random := rand.New(rand.NewPCG(1, 1))
	for range 100_000 {
		row := cell.Open(nil)
		for _, distinct := range []int64{10, 10, 10, 100, 100, 1e3, 1e4, 1e5, 1e6, 1e10} {
			row = cell.AppendBytes(cell.AppendInt(row, random.Int64N(distinct)), fmt.Sprint("text number ", random.Int64N(distinct)))
		}
		rows = append(rows, cell.Close(row))
	}
	return fields, rows
}

func writeBenchRows(b *testing.B, out io.Writer, fields []iceberg.Field, rows [][]byte) {
	w := NewWriter(out, fields, "zstd")
	for _, row := range rows {
		if err := w.Write(row); err != nil {
			b.Fatal(err)
		}
	}
	if _, err := w.Close(); err != nil {
		b.Fatal(err)
	}
}

func BenchmarkWrite(b *testing.B) {
	fields, rows := benchRows()
	b.ReportAllocs()
	for b.Loop() {
		writeBenchRows(b, io.Discard, fields, rows)
	}
}

func BenchmarkRead(b *testing.B) {
	fields, rows := benchRows()
	var file bytes.Buffer
	writeBenchRows(b, &file, fields, rows)
	b.ReportAllocs()
	for b.Loop() {
		if err := Read(bytes.NewReader(file.Bytes()), int64(file.Len()), fields, nil, func(int64, []byte) error { return nil }); err != nil {
			b.Fatal(err)
		}
	}
}
