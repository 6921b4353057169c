package row_test

import (
	"encoding/hex"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// Goal: the packed form never changes, since changelogs hold it. Method: golden bytes, in both directions.
func TestPackedBytes(t *testing.T) {
	for want, v := range map[string]row.Value{
		"00":                     {},
		"01":                     row.FromInt(0),
		"0302":                   row.FromBool(true),
		"0301":                   row.FromInt(-1),
		"03d804":                 row.FromInt(300),
		"03ffffffffffffffffff01": row.FromInt(math.MinInt64),
		"0380808080808080f87f":   row.FromFloat(1.5),
		"0503c3a461":             row.FromText("äa"),
		"0506030200050178":       row.Pack(row.FromInt(1), row.Value{}, row.FromText("x")),
		"050905016100050162030e": row.PackMap([]row.Entry{{Key: "b"}, {Key: "a"}, {Key: "b", Value: row.FromInt(7)}}),
	} {
		b := row.AppendPacked(nil, v)
		if got := hex.EncodeToString(b); got != want {
			t.Errorf("%+v is packed as %s, want %s", v, got, want)
		}
		if got, err := row.Unpack(nil, string(b)); err != nil || !slices.Equal(got, row.Row{v}) {
			t.Errorf("%s is unpacked as %+v, %v", want, got, err)
		}
	}
}

// Goal: what is packed comes back, also when it was joined, and a cut is never taken for other values. Method: seeded rows, every cut.
func TestPackedRows(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		var want row.Row
		var b []byte
		for range r.IntN(6) {
			v := []row.Value{{}, row.FromInt(r.Int64() >> r.IntN(64)), row.FromText(string(make([]byte, r.IntN(200)))), row.Pack(want...)}[r.IntN(4)]
			want, b = append(want, v), row.AppendPacked(b, v)
		}
		for cut := range len(b) + 1 {
			got, err := row.Unpack(nil, string(b[:cut]))
			if !slices.Equal(got, want[:len(got)]) || cut == len(b) && (err != nil || len(got) != len(want)) {
				t.Fatalf("%x cut at %d gives %+v, %v", b, cut, got, err)
			}
		}
	}
	for _, damaged := range []string{"\x02", "\x08", "\x03", "\x03\x80", "\x05\x02a", "\x05\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"} {
		if _, err := row.Unpack(nil, damaged); !errors.Is(err, row.ErrDamaged) {
			t.Errorf("%x gives %v", damaged, err)
		}
	}
}
