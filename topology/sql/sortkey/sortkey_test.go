package sortkey

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"math/big"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// ascending has values of each type from the least on. Those joined by " = " are equal.
var ascending = []struct {
	t      row.Type
	values string
}{
	{row.Of(row.Boolean), "f < t"},
	{row.Of(row.BigInt), "-9223372036854775808 < -65537 < -257 < -256 < -2 < -1 < 0 < 1 < 255 < 256 < 9223372036854775807"},
	{row.Of(row.Double), "-Infinity < -1e300 < -1 < -5e-324 < -0 = 0 < 5e-324 < 1 < Infinity < NaN"},
	{row.Of(row.Numeric), "-1e300 < -10 < -9.99 < -1.01 < -1 = -1.0 < -0.1 < 0 = 0.00 < 0.01 < 0.1 < 1 = 1.00 < 1.001 < 9 < 10 < 100 < 1e300"},
	{row.Of(row.Varchar), " < \x00 < \x00\x00 < \x00\x01 < \x01 < a < a\x00 < ab < \xff"},
	{row.Of(row.Interval), "-1 year < -1 ms < 0 = 1 day -24 hours < 1 day = 24 hours < 1 month = 30 days < 31 days"},
	{row.Of(row.JSON),
		`[] < null < "" < "a" < -1 < 1 = 1.0 < 10 < false < true < [2] < [[]] < [1,1] < {} < {"a":2} < {"b":1} < {"a":1,"b":1}`},
	{row.ArrayOf(row.Of(row.Double)), "{} < {-1} < {0} = {-0} < {0,1} < {0,NULL} < {1} < {NULL} < {NULL,1}"},
	{row.ArrayOf(row.ArrayOf(row.Of(row.Varchar))), `{} < {{}} < {{},{a}} < {{""}} < {{a},{b}} < {{a,b}} < {NULL}`},
	{row.MapOf(row.Of(row.Numeric)), `{} < {"a":1} = {"a":1.0} < {"a":1,"b":0} < {"a":null} < {"b":0}`},
}

func checkPair(t *testing.T, typ row.Type, u, v row.Value, order int) {
	t.Helper()
	if got := row.Compare(typ, u, v); got != order {
		t.Errorf("%s: %v and %v compare as %d", typ, u, v, got)
	}
	direction := map[bool]int{false: 1, true: -1}
	for _, o := range []Order{{}, {Descending: true}, {NullsFirst: true}, {Descending: true, NullsFirst: true}} {
		a, b := Append([]byte("x"), typ, u, o), Append([]byte("x"), typ, v, o)
		if bytes.Compare(a, b) != order*direction[o.Descending] || order != 0 && bytes.HasPrefix(a, b) {
			t.Errorf("%s %+v: %v and %v have the keys %x and %x", typ, o, u, v, a, b)
		}
		if null := Append([]byte("x"), typ, row.Value{}, o); bytes.Compare(null, a) != direction[o.NullsFirst] || bytes.HasPrefix(a, null) {
			t.Errorf("%s %+v: %x is on the wrong side of NULL", typ, o, a)
		}
	}
}

// Goal: keys sort as their values, are prefix-free, and never change. Method: all pairs of lists in a known order; a hash of the keys.
func TestOrder(t *testing.T) {
	var keys []byte
	for _, c := range ascending {
		ranks := map[row.Value]int{}
		for rank, equals := range strings.Split(c.values, " < ") {
			for text := range strings.SplitSeq(equals, " = ") {
				v, err := pgtext.Parse(c.t, text, nil)
				if err != nil {
					t.Fatal(text, err)
				}
				ranks[v], keys = rank, Append(keys, c.t, v, Order{})
			}
		}
		for u := range ranks {
			for v := range ranks {
				checkPair(t, c.t, u, v, cmp.Compare(ranks[u], ranks[v]))
			}
		}
	}
	if sum := fmt.Sprintf("%.8x", sha256.Sum256(keys)); sum != "c4d073761e46937f" {
		t.Errorf("the stored encoding has changed: %s", sum)
	}
}

// Goal: the same for numbers of all sizes. Method: seeded pairs, ordered by Go's own types.
func TestRandomNumbers(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		m, n := int64(random.Uint64())>>random.IntN(64), int64(random.Uint64())>>random.IntN(64)
		checkPair(t, row.Of(row.BigInt), row.FromInt(m), row.FromInt(n), cmp.Compare(m, n))
		f, g := float64(m)/7, float64(n)/7
		checkPair(t, row.Of(row.Double), row.FromFloat(f), row.FromFloat(g), cmp.Compare(f, g))
		p, q := big.NewRat(m, 1000), big.NewRat(n, 10)
		checkPair(t, row.Of(row.Numeric), row.FromText(p.FloatString(3)), row.FromText(q.FloatString(1)), p.Cmp(q))
	}
}
