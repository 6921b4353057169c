package format_test

import (
	"math"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// spec reads columns as a statement declares them.
func spec(t testing.TB, columns string) format.Spec {
	t.Helper()
	e, err := syntax.ParseExpr("CAST(x AS STRUCT<" + columns + ">)")
	if err != nil {
		t.Fatal(err)
	}
	return format.Spec{Columns: e.(*syntax.Cast).Type.Fields}
}

func reader(t testing.TB, name string, s format.Spec, slots []int) format.Reader {
	t.Helper()
	read, err := format.BuiltIn()[name].Reader(s, slots)
	if err != nil {
		t.Fatal(err)
	}
	return read
}

func write(t testing.TB, name string, s format.Spec, r row.Row) []byte {
	t.Helper()
	w, err := format.BuiltIn()[name].Writer(s)
	if err != nil {
		t.Fatal(err)
	}
	b, err := w([]byte("x"), r)
	if err != nil {
		t.Fatal(err)
	}
	return b[1:]
}

// reads wants each record to give the values of want, with "|" between them, or an error with the words after a "!".
func reads(t *testing.T, name string, s format.Spec, want string, records ...string) {
	t.Helper()
	for _, record := range records {
		r := make(row.Row, len(s.Columns))
		err := reader(t, name, s, format.AllSlots(len(r)))([]byte(record), r)
		if words, refused := strings.CutPrefix(want, "!"); refused {
			if err == nil || !strings.Contains(err.Error(), words) || strings.Contains(err.Error(), "secret") {
				t.Errorf("%.80q: %v; want an error with %q", record, err, words)
			}
			continue
		}
		shown := make([]string, len(r))
		for i, v := range r {
			shown[i] = string(row.AppendText(nil, s.Columns[i].Type, v))
		}
		if got := strings.Join(shown, "|"); err != nil || got != want {
			t.Errorf("%.80q: %s, %v; want %s", record, got, err, want)
		}
	}
}

func inUTF16(text string, bigEndian bool) string {
	var b []byte
	for _, u := range utf16.Encode([]rune(text)) {
		if bigEndian {
			u = u<<8 | u>>8
		}
		b = append(b, byte(u), byte(u>>8))
	}
	return string(b)
}

// Goal: CSV is read as people have it, or rejected with the cause. Method: spellings of one line, and broken ones.
func TestDelimited(t *testing.T) {
	s := spec(t, "id BIGINT, name VARCHAR, day DATE")
	reads(t, "DELIMITED", s, "1|ä|2024-01-02", "1,ä,2024-01-02", "\ufeff1,ä,19724\r\n", `"1", "ä" ,02.01.2024,,`,
		inUTF16("\ufeff1,ä,19724", false))
	reads(t, "DELIMITED", s, "NULL|a,\"b\"\r\nc|NULL", ",\"a,\"\"b\"\"\r\nc\",\"\"")
	reads(t, "DELIMITED", s, `1|5" disk|NULL`, `1,5" disk, `)
	reads(t, "DELIMITED", s, "1||NULL", `1,"",`)
	reads(t, "DELIMITED", s, "!3 columns want as many fields, and it has 4", "1,Doe, Jane,2024-01-02")
	reads(t, "DELIMITED", s, "!as spreadsheets count", "1,a,45355")
	reads(t, "DELIMITED", s, "1|NULL|2094-03-06", string(write(t, "DELIMITED", s, row.Row{row.FromInt(1), {}, row.FromInt(45355)})))
	reads(t, "DELIMITED", s, "!VALUE_DELIMITER = ';'", "1;a;19724", `"1";"a";"19724"`)
	reads(t, "DELIMITED", s, "!column id (BIGINT): it is no number", "secret,name,day")
	reads(t, "DELIMITED", s, "!column name (VARCHAR): its quote is not closed", `1,"secret,`)
	reads(t, "DELIMITED", s, "!one line", "1,a,19724\n2,b,19724", "1,a,\"19724\"\n2,b,19724")
	s.Delimiter = '\t'
	reads(t, "DELIMITED", s, "1|a,b|NULL", "1\ta,b\t")
}

// Goal: KAFKA has the bytes of Kafka's serializers. Method: known bytes, in both directions.
func TestKafka(t *testing.T) {
	for _, c := range []struct {
		kind, bytes string
		v           row.Value
	}{
		{"INT", "\xff\xff\xff\xfe", row.FromInt(-2)}, {"BIGINT", "\x00\x00\x00\x00\x00\x00\x01\x02", row.FromInt(258)},
		{"DOUBLE", "\x3f\xf8\x00\x00\x00\x00\x00\x00", row.FromFloat(1.5)}, {"BOOLEAN", "\x01", row.FromBool(true)},
		{"VARCHAR", "", row.FromText("")}, {"BYTES", "\xff", row.FromText("\xff")}, {"DECIMAL(3,2)", "1.50", row.FromText("1.50")},
		{"DATE", "\x00\x00\x00\x01", row.FromInt(1)}, {"TIMESTAMP", "\x00\x00\x00\x00\x00\x00\x00\x01", row.FromInt(1)},
	} {
		s := spec(t, "k "+c.kind)
		if got := write(t, "KAFKA", s, row.Row{c.v}); string(got) != c.bytes {
			t.Errorf("%s is written as %x", c.kind, got)
		}
		reads(t, "KAFKA", s, string(row.AppendText(nil, s.Columns[0].Type, c.v)), c.bytes)
	}
	reads(t, "KAFKA", spec(t, "k BIGINT"), "!column k (BIGINT): it has 6 bytes, and the format KAFKA wants 8", "secret")
	reads(t, "KAFKA", spec(t, "k BOOLEAN"), "!neither 0 nor 1", "t")
}

// Goal: a format says which columns it cannot carry, and what can. Method: ask for readers and writers.
func TestWhatIsNotCarried(t *testing.T) {
	for _, c := range [][3]string{
		{"KAFKA", "a INT, b INT", "one column, not 2; use VALUE_FORMAT = 'JSON'"}, {"KAFKA", "a ARRAY<INT>", "the ARRAY a; use"},
		{"DELIMITED", "a INT, b STRUCT<c INT>", "the STRUCT b; use JSON"}, {"NONE", "a INT", "no columns"},
	} {
		s, f := spec(t, c[1]), format.BuiltIn()[c[0]]
		_, reading := f.Reader(s, format.AllSlots(len(s.Columns)))
		_, writing := f.Writer(s)
		if reading == nil || writing == nil || !strings.Contains(reading.Error(), c[2]) || reading.Error() != writing.Error() {
			t.Errorf("%s of %s: %v, %v", c[0], c[1], reading, writing)
		}
	}
	reads(t, "NONE", format.Spec{}, "", "anything")
}

// Goal: what is written is read back the same. Method: all pairs of awkward values, as JSON and with two delimiters.
func TestRoundTrips(t *testing.T) {
	s := spec(t, "s VARCHAR, at TIMESTAMP, f DOUBLE, b BYTES, d DECIMAL(5,2)")
	for _, text := range []string{"", " ", "\"", " \"a\" ", ",", ".", "\r\n", "\ufeffa", "\x00", "\x00\x00\x00\x00\x01", "😀\\", "null"} {
		for i, ms := range []int64{0, -1, 20240102, 20240102150405} {
			f := []float64{math.NaN(), math.Inf(-1), 1e300, 0.1}[i]
			want := row.Row{row.FromText(text), row.FromInt(ms), row.FromFloat(f), row.FromText(text), {}}
			for name, delimiters := range map[string]string{"JSON": ",", "DELIMITED": ",. "} {
				for _, s.Delimiter = range delimiters {
					b, got := write(t, name, s, want), make(row.Row, len(want))
					if err := reader(t, name, s, format.AllSlots(len(got)))(b, got); err != nil || !slices.Equal(got, want) {
						t.Errorf("%s: %q is read as %+v, %v", name, b, got, err)
					}
				}
			}
		}
	}
}

// Goal: equal keys have equal bytes. Method: the two zeros of a DOUBLE.
func TestZerosAreOneKey(t *testing.T) {
	s := spec(t, "k DOUBLE")
	s.IsKey = true
	for _, name := range []string{"JSON", "KAFKA", "DELIMITED"} {
		if a, b := write(t, name, s, row.Row{row.FromFloat(0)}), write(t, name, s, row.Row{{Num: 1 << 63, Set: true}}); !slices.Equal(a, b) {
			t.Errorf("%s: %q and %q", name, a, b)
		}
	}
}

// Goal: whatever a record holds is shown on one line, and cannot steer a terminal. Method: examples.
func TestShow(t *testing.T) {
	for record, want := range map[string]string{
		"ä b": "ä b", "": "", "{\r\n \"a\": 1\r\n}": `{"a":1}`, "a\nb\x1b[2J\u009b\u202e": `a\nb\x1b[2J\u009b\u202e`,
		"\x00\x00\x00\x00\x00\x00\x01\x02": "0x0000000000000102", "\x00\x00\x00\x00\x07{}": "(schema 7) {}",
		"\x00\x00\x01\x8c\xca\xb0\x00\x00": "0x0000018ccab00000",
	} {
		if got := format.Show([]byte(record)); got != want {
			t.Errorf("%q is shown as %s, want %s", record, got, want)
		}
	}
	if got := format.Show(nil); got != "null" {
		t.Error(got)
	}
}
