package source

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	records "github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// timedTable has a key of two times, and an array of times.
func timedTable(t testing.TB, fine bool) (*Encoder, *RecordReader) {
	s := Source{Table: true, KeyFormat: JSONFormat, ValueFormat: JSONFormat, Columns: []Column{
		{Column: row.Column{Name: "at", Type: row.Type{Kind: row.Timestamp, Micros: fine}}, Key: true},
		{Column: row.Column{Name: "took", Type: row.Type{Kind: row.Interval, Micros: fine}}, Key: true},
		{Column: row.Column{Name: "all", Type: row.ArrayOf(row.Type{Kind: row.Timestamp, Micros: fine})}},
	}}
	e, err := NewEncoder(s, format.BuiltIn())
	if err != nil {
		t.Fatal(err)
	}
	r, err := NewRecordReader(s, format.BuiltIn())
	if err != nil {
		t.Fatal(err)
	}
	return e, r
}

// Goal: records keep microseconds, also in the key of a deletion, and have the fields of a table in milliseconds. Method: seeded rows.
func TestMicrosRoundTrip(t *testing.T) {
	encoder, reader := timedTable(t, true)
	coarse, _ := timedTable(t, false)
	random := rand.New(rand.NewPCG(1, 2))
	pick := func() row.Value {
		return row.FromMicros((random.Int64N(5)-2)*999_000 + []int64{0, 1, -1, 500}[random.IntN(4)])
	}
	var written Record
	for range 2000 {
		r := row.Row{pick(), row.FromInterval(random.Int64N(2), 0, 0).AddMicros(pick().Micros()), row.Pack(pick(), row.Value{}, pick())}
		written, _ = encoder.record(written, r) // as a load does
		if old, _ := coarse.record(Record{}, r); !bytes.Equal(written.Value, old.Value) || !bytes.Equal(bytes.TrimSpace(written.Key), old.Key) {
			t.Fatalf("%q and %q, want %q and %q", written.Key, written.Value, old.Key, old.Value)
		}
		if got, err := reader.ReadWithHeaders(written.Key, written.Value, written.Headers); err != nil || !slices.Equal(got, r) {
			t.Fatalf("%v came back as %v, %v", r, got, err)
		}
		if got, err := reader.Read(written.Key, nil); err != nil || !slices.Equal(got[:2], r[:2]) {
			t.Fatalf("the key of %v came back as %v, %v", r, got, err)
		}
	}
}

// Goal: no key or header causes a panic, and no header changes a millisecond. Method: fuzzing.
func FuzzMicros(f *testing.F) {
	f.Add([]byte("{\"at\":1}\t \t\t\t\t\t \t  \t"), []byte(`{"all":[5001,6999]}`))
	f.Add([]byte(`{}`), []byte(`{"all":[-1,"x"],"took":`))
	_, reader := timedTable(f, true)
	f.Fuzz(func(t *testing.T, key, header []byte) {
		r, err := reader.ReadWithHeaders(key, []byte(`{"all":[5,6]}`), []records.Header{{Key: HeaderMicros, Value: header}})
		if err == nil && expr.Millis.Fit(row.ArrayOf(row.Of(row.Timestamp)), r[2]) != row.Pack(row.FromInt(5), row.FromInt(6)) {
			t.Errorf("read %v", r[2].Parts())
		}
	})
}
