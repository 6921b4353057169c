package row_test

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/row"
)

func decimal(precision, scale int) row.Type {
	return row.Type{Kind: row.Decimal, Precision: precision, Scale: scale}
}

// reads wants each text to be shown as want, or to be rejected with words that follow a "!".
func reads(t *testing.T, as row.Type, want string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		v, err := row.ParseText(as, text)
		if words, refused := strings.CutPrefix(want, "!"); refused {
			if err == nil || !strings.Contains(err.Error(), words) {
				t.Errorf("%q as %s: %+v, %v; want an error with %q", text, as, v, err, words)
			}
		} else if got := string(row.AppendText(nil, as, v)); err != nil || got != want {
			t.Errorf("%q as %s: %s, %v; want %s", text, as, got, err, want)
		}
	}
}

// Goal: numbers, booleans and bytes are read right or rejected with the cause. Method: spellings, and the edges of each type.
func TestParseScalars(t *testing.T) {
	whole, double := row.Of(row.BigInt), row.Of(row.Double)
	reads(t, whole, "1000", "1000", " +1000\r\n", "1000.0", "1e3", "1E+3", "0.01e5", "10000e-1", "0001000", "1000.")
	reads(t, whole, "0", "-0", "0e99999999999999999999", ".0")
	reads(t, whole, "-9223372036854775808", "-9223372036854775808", "-9.223372036854775808e18")
	reads(t, whole, "!too large", "9223372036854775808", "-9223372036854775809", "1e19", "1e99999999999999999999")
	reads(t, whole, "!fraction", "1.5", "1e-1", "9007199254740993.0000001", "1e-99999999999")
	reads(t, whole, "!no number", "", "-", ".", "1e", "0x10", "1_0", "1 000", "NaN", "$5")
	reads(t, whole, "!comma", "1,5", "1,000", "1.000,5")
	reads(t, row.Of(row.Int), "!a BIGINT holds more", "2147483648", "-2147483649")
	reads(t, double, "12.5", " 12.5 ", "125e-1")
	reads(t, double, "3.0", "3")
	reads(t, double, "1e+21", "1e21")
	reads(t, double, "-Infinity", "-inf", "-Infinity")
	reads(t, double, "NaN", "nan")
	reads(t, double, "!too large", "1e400")
	reads(t, double, "!no number", "0x1p4", "1_0", "-nan")
	reads(t, decimal(4, 2), "-0.50", "-.5", "-0.495", "-50e-2")
	reads(t, decimal(4, 2), "0.00", "-0.004", "0", "1e-99999")
	reads(t, decimal(4, 2), "!more digits", "100", "99.995", "1e99999")
	reads(t, row.Of(row.Boolean), "true", "TRUE", " t", "Yes", "1")
	reads(t, row.Of(row.Boolean), "!neither", "2", "maybe")
	reads(t, row.Of(row.Bytes), "+/8=", "+/8=", "+/8", "-_8")
	reads(t, row.Of(row.Bytes), "!base64", "a b")
	reads(t, row.ArrayOf(whole), "!not read from text", "[]")
}

// Goal: dates and times are read as people write them, and what could mean two things is rejected. Method: spellings of one
// instant.
func TestParseMoments(t *testing.T) {
	stamp, date, clock := row.Of(row.Timestamp), row.Of(row.Date), row.Of(row.Time)
	reads(t, stamp, "2024-01-02T15:04:05.000", "1704207845000", "2024-01-02T15:04:05Z", "2024-01-02t15:04:05z", "2024-01-02 15:04:05",
		"2024-01-02T16:04:05+0100", "2024-01-02 16:04:05+01", "2024-01-02T09:34:05-05:30", "2024-01-02 16:04:05 +0100 CET",
		"2024-01-02T16:04:05+01:00[Europe/Berlin]", "Tue, 02 Jan 2024 15:04:05 GMT", "Tue Jan  2 15:04:05 UTC 2024", "Tue Jan 2 15:04:05 2024",
		"Tue Jan 02 2024 16:04:05 GMT+0100 (Central European Standard Time)", "02/Jan/2024:15:04:05 +0000", "2024/01/02 15:04:05",
		"02.01.2024 15:04:05", "January 2nd, 2024 at 3:04:05 PM", "20240102T150405Z", "20240102150405", "2024-01-02T15:04:05.0009")
	reads(t, stamp, "2024-01-02T00:30:00.120", "2024-01-02 12:30:00,12 am")
	reads(t, stamp, "2024-01-02T00:00:00.000", "2024-01-02", "2 Jan 2024", "20240102")
	reads(t, stamp, "1969-12-31T23:59:59.999", "-1", "1969-12-31T23:59:59.999999Z")
	reads(t, stamp, "!day from the month", "01/02/2024", "1-2-2024 10:00")
	reads(t, stamp, "!four digits", "02.01.24", "1/13/24")
	reads(t, stamp, "!several zones", "2024-01-02 10:00 EST", "2024-01-02T10:00+25:00")
	reads(t, stamp, "!no such day", "2023-02-29", "2024-13-01", "0000-00-00 00:00:00")
	reads(t, stamp, "!milliseconds since 1970", "1704207845000000", "1704207845.5")
	reads(t, stamp, "!no date", "", "soon", "2024-01", "2024-01-02T25:00", "2024-01-02T", "2024-01-02 10", "Jan 2 15:04:05")
	reads(t, date, "2024-01-13", "19735", "1/13/2024", "13/1/2024", "13-JAN-2024", "2024-1-13", "2024-01-13T23:30:00-05:00")
	reads(t, date, "1969-12-31", "-1", "1969-12-31")
	reads(t, date, "!days since 1970", "1704207845000")
	reads(t, clock, "15:04:00", "15:04", "3:04 pm", "54240000", "16:04:00+01:00")
	reads(t, clock, "00:00:00.500", "00:00:00.5")
	reads(t, clock, "!no time of day", "24:00", "10:60", "13:00 PM", "10:1")
}

// Goal: DECIMALs are rounded, ordered and unscaled as exact arithmetic does it. Method: seeded numerals against big.Rat.
func TestDecimalsAgainstRationals(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	last, lastExact := row.FromText("0"), new(big.Rat)
	for range 5000 {
		precision := 1 + r.IntN(row.MaxPrecision)
		as := decimal(precision, r.IntN(precision+1))
		text := fmt.Sprintf("%d.%se%d", r.Int64N(2e6)>>r.IntN(22)-r.Int64N(3), []string{"5", "4999", "9995", "05", "0"}[r.IntN(5)], r.IntN(30)-20)
		exact, _ := new(big.Rat).SetString(text)
		exact.SetString(exact.FloatString(as.Scale))
		want := exact.FloatString(as.Scale)
		v, err := row.ParseText(as, text)
		fits := len(strings.TrimLeft(strings.Replace(want, ".", "", 1), "-0")) <= precision
		if fits != (err == nil) || fits && v.Text != want {
			t.Fatalf("%s as %s: %q, %v; want %s", text, as, v.Text, err, want)
		}
		if again, ok := row.FromUnscaled(row.FromText(want).Unscaled(), as); ok != fits || again != v {
			t.Fatalf("%s as %s comes back from its digits as %q, %t", want, as, again.Text, ok)
		}
		if fits {
			if got := row.Compare(as, v, last); got != exact.Cmp(lastExact) {
				t.Fatalf("%s against %s: %d", v.Text, last.Text, got)
			}
			last, lastExact = v, exact
		}
	}
}

// Goal: each type has its order, with NaN on top. Method: all pairs of ascending lists.
func TestCompare(t *testing.T) {
	for k, ascending := range map[row.Kind][]row.Value{
		row.Double:  {row.FromFloat(math.Inf(-1)), row.FromFloat(-1), row.FromFloat(0), row.FromFloat(math.Inf(1)), row.FromFloat(math.NaN())},
		row.BigInt:  {row.FromInt(math.MinInt64), row.FromInt(-1), row.FromInt(1)},
		row.Varchar: {row.FromText(""), row.FromText("B"), row.FromText("a")},
		row.Boolean: {row.FromBool(false), row.FromBool(true)},
	} {
		for i, a := range ascending {
			for j, b := range ascending {
				if got := row.Compare(row.Of(k), a, b); got != max(-1, min(1, i-j)) {
					t.Errorf("%s: value %d against value %d is %d", k, i, j, got)
				}
			}
		}
	}
}

// Goal: nested values are shown as valid JSON, with times as text for the APIs and as numbers in records. Method: one value of
// all kinds.
func TestJSON(t *testing.T) {
	as := row.Type{Kind: row.Struct, Fields: []row.Column{
		{Name: `a"`, Type: row.ArrayOf(row.Of(row.Double))}, {Name: "m", Type: row.MapOf(row.Of(row.Date))},
		{Name: "d", Type: decimal(3, 2)}, {Name: "b", Type: row.Of(row.Bytes)}, {Name: "s", Type: row.Of(row.Varchar)},
	}}
	v := row.Pack(row.Pack(row.FromFloat(math.NaN()), row.Value{}, row.FromFloat(2)), row.Pack(row.FromText("k"), row.FromInt(1)),
		row.FromText("-0.50"), row.FromText("\xff"), row.FromText("ä\n\x1b\xff"))
	const want = `{"a\"":["NaN",null,2.0],"m":{"k":%s},"d":-0.50,"b":"/w==","s":"ä\n\u001b�"}`
	if got := string(row.AppendText(nil, as, v)); got != fmt.Sprintf(want, `"1970-01-02"`) {
		t.Error(got)
	}
	if got := string(row.AppendRecordJSON(nil, as, v)); got != fmt.Sprintf(want, "1") {
		t.Error(got)
	}
}

// Goal: no text makes a parser panic, what is read is shown so that it reads the same, and JSON is valid. Method: fuzzing.
func FuzzText(f *testing.F) {
	for _, seed := range []string{"-1.50e1", "Tue, 02 Jan 2024 15:04:05 +0100", "1/13/2024 3:04 PM", "10:15", "yes", "\x05\x02ab\x03\x01"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, k := range []row.Kind{row.Boolean, row.Int, row.BigInt, row.Double, row.Decimal, row.Varchar, row.Bytes, row.Date, row.Time} {
			as := row.Type{Kind: k, Precision: 6, Scale: 2}
			if v, err := row.ParseText(as, text); err == nil {
				if again, err := row.ParseText(as, string(row.AppendText(nil, as, v))); err != nil || again != v {
					t.Errorf("%q as %s is %+v, and then %+v, %v", text, k, v, again, err)
				}
			}
		}
		stamp, _ := row.ParseText(row.Of(row.Timestamp), text)
		for _, b := range [][]byte{
			row.AppendJSON(nil, row.Of(row.Timestamp), stamp), row.AppendQuoted(nil, text),
			row.AppendJSON(nil, row.MapOf(row.ArrayOf(row.Of(row.Double))), row.FromText(text)),
		} {
			if !json.Valid(b) {
				t.Errorf("%q gives %s", text, b)
			}
		}
	})
}
