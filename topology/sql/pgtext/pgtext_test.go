package pgtext

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/row"
)

var samples = []struct {
	t    row.Type
	text string
}{
	{row.Of(row.Boolean), "t"}, {row.Of(row.Int), "-12"}, {row.Of(row.Double), "1.5e+20"}, {row.Of(row.Numeric), "-10.50"},
	{row.Type{Kind: row.Double, Postgres: "float4"}, "0.1"}, {row.Type{Kind: row.Decimal, Precision: 4, Scale: 2}, "10.50"},
	{row.Of(row.Bytes), `\x00ff`}, {row.Of(row.Date), "2024-02-29"}, {row.Of(row.Time), "10:15:00.5"},
	{row.Of(row.Timestamp), "2024-01-31 10:15:00.25+00"}, {row.Of(row.Interval), "-1 years -2 mons +3 days -04:05:06.7"},
	{row.Of(row.JSON), `{"a": [1.0, "\n"], "bb": null}`}, {row.ArrayOf(row.ArrayOf(row.Of(row.Varchar))), `{{a,"b \"c"},NULL,{"",NULL}}`},
	{row.MapOf(row.ArrayOf(row.Of(row.Date))), `{"b": ["2024-02-29"], "aa": null}`},
	{row.Type{Kind: row.Struct, Fields: []row.Column{{Name: "id", Type: row.Of(row.Int)}, {Name: "b", Type: row.Of(row.Bytes)}}},
		`{"b": "\\x01", "id": 1}`},
}

// roundTrip reports whether text is a value, which must then survive being written and read.
func roundTrip(t *testing.T, typ row.Type, text string) bool {
	v, err := Parse(typ, text, nil)
	if _, coded := errors.AsType[*Error](err); err != nil && (!coded || v.Set) {
		t.Fatalf("%s %q: %v has no code, or comes with a value", typ, text, err)
	}
	if !v.Set {
		return false
	}
	written := string(Append(nil, typ, v, nil))
	if again, err := Parse(typ, written, nil); again != v {
		t.Fatalf("%s %q is written as %q, and read as %v, %v", typ, text, written, again, err)
	}
	return true
}

// Goal: Parse reads what Append writes, and otherwise fails with a code. Method: a sample of each type, and seeded mutations of it.
func TestRoundTrips(t *testing.T) {
	const alphabet = `0123456789-+.:e ,"\{}[]f`
	random := rand.New(rand.NewPCG(1, 2))
	for _, s := range samples {
		if v, err := Parse(s.t, s.text, nil); string(Append(nil, s.t, v, nil)) != s.text {
			t.Errorf("%s is read as %v, %v", s.text, v, err)
		}
		text := s.text
		for range 2000 {
			at := random.IntN(len(text) + 1)
			mutated := text[:at] + alphabet[random.IntN(len(alphabet)):][:random.IntN(2)] + text[min(at+random.IntN(2), len(text)):]
			if roundTrip(t, s.t, mutated) {
				text = mutated
			}
		}
	}
}

// Goal: short texts cannot expand or nest without bound. Method: one over each limit.
func TestLimits(t *testing.T) {
	many := strings.Repeat("1e4000,", 5000) + "1"
	for text, typ := range map[string]row.Type{
		"1e999999999999": row.Of(row.Numeric), "1e-5000": row.Of(row.Numeric), "[" + many + "]": row.Of(row.JSON),
		"{" + many + "}": row.ArrayOf(row.Of(row.Numeric)), strings.Repeat("[", 200) + strings.Repeat("]", 200): row.Of(row.JSON),
		strings.Repeat("{", 1<<20): row.ArrayOf(row.Of(row.Int)),
	} {
		if roundTrip(t, typ, text) {
			t.Errorf("%.20s is accepted as %s", text, typ)
		}
	}
}

// Goal: as TestRoundTrips. Method: fuzzing.
func FuzzParse(f *testing.F) {
	for i, s := range samples {
		f.Add(uint8(i), s.text)
	}
	f.Fuzz(func(t *testing.T, i uint8, text string) { roundTrip(t, samples[int(i)%len(samples)].t, text) })
}
