package cell

import (
	"bytes"
	"math/big"
	"testing"

	"pgregory.net/rapid"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// Goal: transforms give what other writers give. Method: the examples of the specification.
func TestTransforms(t *testing.T) {
	const instant = 1510871468000000 // 2017-11-16T22:31:08
	for _, c := range []struct {
		name     string
		kind     iceberg.Kind
		of, want Value
	}{
		{"bucket[2147483647]", iceberg.Int, FromInt(34), FromInt(2017239379)},
		{"bucket[2147483647]", iceberg.String, FromBytes([]byte("iceberg")), FromInt(1210000089)},
		{"bucket[2147483647]", iceberg.Decimal, FromInt(1420), FromInt(-500754589 & (1<<31 - 1))},
		{"bucket[2147483647]", iceberg.Timestamp, FromInt(instant), FromInt(-2047944441 & (1<<31 - 1))},
		{"truncate[10]", iceberg.Long, FromInt(-1), FromInt(-10)},
		{"truncate[50]", iceberg.Decimal, FromInt(1065), FromInt(1050)},
		{"truncate[2]", iceberg.String, FromBytes([]byte("äöü")), FromBytes([]byte("äö"))},
		{"year", iceberg.Date, FromInt(-1), FromInt(-1)},
		{"month", iceberg.Timestamp, FromInt(instant), FromInt(574)},
		{"day", iceberg.TimestampTZ, FromInt(-1), FromInt(-1)},
		{"hour", iceberg.Timestamp, FromInt(instant), FromInt(419686)},
	} {
		transform, err := NewTransform(c.name, iceberg.Type{Kind: c.kind})
		if err != nil {
			t.Fatal(err)
		}
		if got := transform.Apply(c.of); !bytes.Equal(Append(nil, got), Append(nil, c.want)) {
			t.Errorf("%s of %v: %v, want %v", c.name, c.of, got, c.want)
		}
	}
}

// Goal: decimals keep their digits and their order. Method: big.Int.
func TestDecimals(t *testing.T) {
	number := rapid.Custom(func(t *rapid.T) *big.Int {
		n := big.NewInt(rapid.Int64().Draw(t, "high"))
		return n.Add(n.Lsh(n, rapid.UintRange(0, 62).Draw(t, "shift")), big.NewInt(rapid.Int64().Draw(t, "low")))
	})
	rapid.Check(t, func(t *rapid.T) {
		a, b := number.Draw(t, "a"), number.Draw(t, "b")
		var decoded Value
		decoded.Decode(Append(nil, FromDigits(FromBig(a).AppendDigits(nil, 0))))
		if decoded.Big().Cmp(a) != 0 || Compare(iceberg.Decimal, &decoded, new(FromBig(b))) != a.Cmp(b) {
			t.Fatalf("%v is %v", a, decoded.Big())
		}
	})
}

// Goal: bounds that are cut still enclose all strings.
func TestBounds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		texts := rapid.SliceOfN(rapid.StringOf(rapid.SampledFrom([]rune("a\u007f\ud7ff\U0010ffff"))), 1, 5).Draw(t, "texts")
		r := Range{Kind: iceberg.String}
		for _, text := range texts {
			r.Add(new(FromBytes([]byte(text))))
		}
		lower, upper := r.Bounds(2)
		for _, text := range texts {
			if lower == nil || string(lower) > text || upper != nil && string(upper) < text {
				t.Fatalf("%q is not within %q and %q", text, lower, upper)
			}
		}
	})
}
