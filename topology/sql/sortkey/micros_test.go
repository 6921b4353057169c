package sortkey

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// Goal: times sort by their microseconds whatever follows their key, and whole milliseconds keep their stored keys. Method: seeded pairs.
func TestMicros(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func() int64 { return (random.Int64N(5)-2)*1000 + []int64{0, 0, 1, 255, 256, 999}[random.IntN(6)] }
	for i := range 5000 {
		typ, o := row.Of([]row.Kind{row.Time, row.Timestamp, row.Interval}[i%3]), Order{Descending: i%2 == 0}
		m, n := pick(), pick()
		u, v, want := row.FromMicros(m), row.FromMicros(n), cmp.Compare(m, n)
		if m%1000 == 0 && !bytes.Equal(Append(nil, typ, u, o), Append(nil, row.Of(row.BigInt), row.FromInt(m/1000), o)) {
			t.Fatalf("%s: the key of %d has changed", typ, m)
		}
		if i%5 == 0 {
			typ, u, v = row.ArrayOf(typ), row.Pack(u), row.Pack(v)
		}
		key := func(v row.Value) []byte {
			return append(Append(nil, typ, v, o), []string{"", "\x00", "\xfe"}[random.IntN(3)]...)
		}
		got := bytes.Compare(key(u), key(v))
		if o.Descending {
			got = -got
		}
		if row.Compare(typ, u, v) != want || want != 0 && got != want {
			t.Fatalf("%s %+v: %d and %d are in the wrong order", typ, o, m, n)
		}
	}
}
