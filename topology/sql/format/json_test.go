package format_test

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Goal: JSON as people have it is read right. Method: spellings of one record, and values of another kind than their column.
func TestJSONAsPeopleHaveIt(t *testing.T) {
	s := spec(t, "id BIGINT, name VARCHAR, at TIMESTAMP")
	const plain = `{"id":1000,"name":"ä😀","at":1704153600000}`
	reads(t, "JSON", s, "1000|ä😀|2024-01-02T00:00:00.000", plain, "\ufeff"+plain+"\r\n",
		inUTF16(plain, false), inUTF16(plain, true), inUTF16("\ufeff"+plain, false), inUTF16("\ufeff"+plain, true),
		"{\r\n\t\"AT\" : \"2024-01-02\",\r\n\t\"Id\": \" 1000 \", \"n\\u0061me\": \"\\u00e4\\ud83d\\ude00\"\r\n}",
		`{"more":{"id":[1,{"id":2}]},"id":1e3,"name":"ä😀","at":"Tue, 02 Jan 2024 01:00:00 +0100"}`,
		`{"ID":"no","id":1,"id":1000.0,"Id":"no","name":"ä😀","at":"1704153600000"}`)
	reads(t, "JSON", s, "NULL|NULL|NULL", `{}`, `{"id":null,"ID":1}`, `{"id":"","at":" "}`)
	reads(t, "JSON", spec(t, "a VARCHAR, b VARCHAR, c VARCHAR, d VARCHAR"), `1.50|true|{"x": [1]}|`,
		`{"a":1.50,"b":true,"c":{"x": [1]},"d":""}`)
	reads(t, "JSON", spec(t, "a BOOLEAN, b BOOLEAN, c DOUBLE, d DECIMAL(3,1)"), "true|false|12.5|0.3",
		`{"a":"True","b":0,"c":" 12.5 ","d":0.25}`)
	reads(t, "JSON", spec(t, "`größe` INT, `Ärger` INT"), "1|2", `{"GRÖßE":1,"ärger":2}`)
	reads(t, "JSON", spec(t, "s STRUCT<a INT, l ARRAY<DATE>>, m MAP<VARCHAR, INT>"), `{"a":null,"l":["1970-01-02",null]}|{"a":3,"b":null}`,
		`{"s":{"L":[1,""],"x":1},"m":{"b":null,"a":1,"a":"3"}}`)
	lone := spec(t, "k BIGINT")
	lone.Unwrapped = true
	reads(t, "JSON", lone, "5", "5", ` "5" `)
	reads(t, "JSON", lone, "!column k (BIGINT): it is not JSON", "secret")
}

// Goal: what is not read right is rejected with its column and the cause, and without its bytes. Method: examples.
func TestJSONRefusals(t *testing.T) {
	s := spec(t, "id BIGINT, at TIMESTAMP, s STRUCT<l ARRAY<INT>>, m MAP<VARCHAR, INT>")
	for record, words := range map[string]string{
		`{"id":1.5}`:                       "column id (BIGINT): it has a fraction",
		`{"id":"secret"}`:                  "column id (BIGINT): it is no number",
		`{"id":true}`:                      "column id (BIGINT): it is a boolean",
		`{"at":"01/02/2024"}`:              "column at (TIMESTAMP): it does not tell the day from the month",
		`{"s":{"l":[1,{}]}}`:               "column s->l[2] (INT): it is an object",
		`{"s":"secret"}`:                   "column s (STRUCT): it is text",
		`{"m":{"secret":[]}}`:              "column m[…] (INT): it is an array",
		`[{"id":1}]`:                       "it is an array, not a JSON object",
		" ":                                "it is empty",
		`{"id":1`:                          "ends too early",
		`{"x":[1,],"id":1}`:                "at byte 9 a value is missing",
		`{"x":NaN}`:                        "NaN and Infinity",
		`{"id":1,}`:                        "ends after a comma",
		"// a\n{}":                         "a comment",
		`{'id':1}`:                         "double quotes",
		`{"id":1}{"id":2}`:                 "a record holds one",
		"{\"x\":\"\xe4\"}":                 "byte 7 is not UTF-8",
		"\xff\xfe\x00\x00{\x00\x00\x00":    "UTF-16",
		"\x00\x00\x00\x00\x01{}":           "JSON_SR",
		`{"x":` + strings.Repeat("[", 1e6): "1000 levels",
	} {
		reads(t, "JSON", s, "!"+words, record)
	}
	reads(t, "JSON", spec(t, "l ARRAY<VARCHAR>"), "!64 MiB", `{"l":["`+strings.Repeat("x", format.MaxNestedBytes)+`"]}`)
}

// Goal: only columns with a slot are converted, and one without keeps its field from another of a like name. Method: such a record.
func TestJSONSlots(t *testing.T) {
	s := spec(t, "e INT, other INT, n INT")
	s.Columns[1].Name = "E"
	r := row.Row{row.FromInt(9), {}, {}}
	if err := reader(t, "JSON", s, []int{2, -1, 1})([]byte(`{"E":"no","n":4}`), r); err != nil ||
		!slices.Equal(r, row.Row{row.FromInt(9), row.FromInt(4), {}}) {
		t.Errorf("%+v, %v", r, err)
	}
}

// Goal: records are written as ksqlDB writes them. Method: one with every scalar.
func TestJSONWriter(t *testing.T) {
	s := spec(t, "`a\"b` VARCHAR, at TIMESTAMP, day DATE, d DECIMAL(3,2), b BYTES, f DOUBLE, n INT")
	r := row.Row{row.FromText("\n"), row.FromInt(5), row.FromInt(6), row.FromText("1.50"), row.FromText("a"), row.FromFloat(2), {}}
	if got := write(t, "JSON", s, r); string(got) != `{"a\"b":"\n","at":5,"day":6,"d":1.50,"b":"YQ==","f":2.0,"n":null}` {
		t.Errorf("%s", got)
	}
	if got := write(t, "JSON", format.Spec{Columns: s.Columns[:1], Unwrapped: true}, r[:1]); string(got) != `"\n"` {
		t.Errorf("%s", got)
	}
}

// agrees compares a reader of a MAP<VARCHAR, VARCHAR> with encoding/json: whether it is JSON, and each name and value.
func agrees(read format.Reader, record []byte) bool {
	var fields map[string]json.RawMessage
	isObject := json.Unmarshal(record, &fields) == nil && fields != nil
	r := make(row.Row, 1)
	if err := read(record, r); err != nil || !isObject {
		return (err != nil || !r[0].Set) && !isObject
	}
	var want []row.Entry
	for name, raw := range fields {
		text := string(raw)
		_ = json.Unmarshal(raw, &text) // what is no string stays as it is written
		if want = append(want, row.Entry{Key: name}); string(raw) != "null" {
			want[len(want)-1].Value = row.FromText(text)
		}
	}
	return r[0] == row.PackMap(want)
}

func mapReader(t testing.TB) format.Reader {
	s := spec(t, "m MAP<VARCHAR, VARCHAR>")
	s.Unwrapped = true
	return reader(t, "JSON", s, []int{0})
}

func randomJSON(r *rand.Rand, depth int) string {
	texts := []string{`"a"`, `"b"`, `""`, `"\u0061"`, `"ä\"\\\/\b\f\n\r\t"`, `"\ud83d\ude00"`, `"\ud83d"`, `"\ude00\ud83d\u0041"`}
	if depth > 0 && r.IntN(depth+1) > 0 {
		scalars := append(texts, "0", "-0.5", "10e+2", "1E-07", "true", "false", "null")
		return scalars[r.IntN(len(scalars))]
	}
	parts, isObject := make([]string, r.IntN(4)), depth == 0 || r.IntN(2) == 0
	for i := range parts {
		if parts[i] = randomJSON(r, depth+1); isObject {
			parts[i] = texts[r.IntN(len(texts))] + []string{":", " :\r\n\t"}[r.IntN(2)] + parts[i]
		}
	}
	if isObject {
		return "{" + strings.Join(parts, ",") + "}"
	}
	return "[" + strings.Join(parts, ", ") + "]"
}

// Goal: the scanner takes exactly what encoding/json takes, also in what it skips, and reads the same. Method: seeded documents,
// most with a byte changed or gone; as a control, a reader that does not look at the end.
func TestJSONAgainstTheLibrary(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	read, passOver := mapReader(t), reader(t, "JSON", spec(t, "z INT"), []int{-1})
	for range 30_000 {
		record := []byte(randomJSON(r, 0))
		const marks = "{}[]\",:\\ue.-+01 \n\x1f"
		if at := r.IntN(len(record)); r.IntN(3) == 0 {
			record[at] = marks[r.IntN(len(marks))]
		} else if r.IntN(2) == 0 {
			record = slices.Delete(record, at, at+1)
		}
		if utf8.Valid(record) && (!agrees(read, record) || (passOver(record, nil) == nil) != (json.Valid(record) && record[0] == '{')) {
			t.Fatalf("%q", record)
		}
	}
	if agrees(func(b []byte, dst row.Row) error { return read(b[:len(b)-1], dst) }, []byte("{}}")) {
		t.Error("a careless reader agrees")
	}
}

// Goal: no bytes make a reader, Infer or Show panic; JSON is read as encoding/json does, and with its inferred columns. Method: fuzzing.
func FuzzRecords(f *testing.F) {
	for _, seed := range []string{order, `{"a":[{"b":1.5}],"A":"\ud83d"}`, `1,"a""b",2024-01-02`, inUTF16(`{"a":1}`, true)} {
		f.Add([]byte(seed))
	}
	asMap := mapReader(f)
	readers := []format.Reader{
		reader(f, "JSON", spec(f, "a ARRAY<STRUCT<b DECIMAL(5,1)>>, id INT, at TIMESTAMP"), format.AllSlots(3)),
		reader(f, "DELIMITED", spec(f, "a INT, b VARCHAR, c DATE"), format.AllSlots(3)),
	}
	f.Fuzz(func(t *testing.T, record []byte) {
		for _, read := range readers {
			_ = read(record, make(row.Row, 3))
		}
		if shown := format.Show(record); !utf8.ValidString(shown) || strings.ContainsAny(shown, "\n\r\x1b") {
			t.Errorf("shown as %q", shown)
		}
		if utf8.Valid(record) && !bytes.ContainsAny(record, "\x00\ufeff") && len(record) < 1000 && !agrees(asMap, record) {
			t.Error("encoding/json reads it otherwise")
		}
		if columns, err := format.Infer([][]byte{record}); err == nil {
			s, r := format.Spec{Columns: columns}, make(row.Row, len(columns))
			if err := reader(t, "JSON", s, format.AllSlots(len(r)))(record, r); err != nil || !json.Valid(write(t, "JSON", s, r)) {
				t.Errorf("with its own columns: %v", err)
			}
		}
	})
}

// order has 240 bytes.
const order = `{"id":48151623,"customer":"c-20931","country":"DE","amount":129.95,"currency":"EUR","at":1704207845000,"express":false,` +
	`"item":"Espresso machine, stainless steel","quantity":2,"ip":"203.0.113.95","agent":"Mozilla/5.0 (X11; Linux x86_64) Fx"}`

const orderColumns = "id BIGINT, customer VARCHAR, country VARCHAR, amount DOUBLE, currency VARCHAR, at TIMESTAMP, express BOOLEAN, " +
	"item VARCHAR, quantity INT, ip VARCHAR, agent VARCHAR"

// Goal: a flat record costs one copy, and writing it none. Method: count allocations.
func TestJSONAllocations(t *testing.T) {
	s := spec(t, orderColumns)
	read, r, b := reader(t, "JSON", s, format.AllSlots(11)), make(row.Row, 11), []byte(order)
	w, _ := format.BuiltIn()["JSON"].Writer(s)
	var err error
	n := testing.AllocsPerRun(100, func() {
		clear(r)
		if err = read(b, r); err == nil {
			b, err = w(b[:0], r)
		}
	})
	if n != 1 || err != nil || string(b) != order || len(b) != 240 {
		t.Errorf("%v allocations, %v, %d bytes: %s", n, err, len(b), b)
	}
}

// Goal: to compare reading three of eleven fields, and all, with encoding/json into a struct of the three. Method: one record.
func BenchmarkJSON(b *testing.B) {
	record, r := []byte(order), make(row.Row, 11)
	measure := func(name string, read func() error) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			b.SetBytes(int64(len(record)))
			for b.Loop() {
				if err := read(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	three := reader(b, "JSON", spec(b, orderColumns), []int{0, -1, 1, 2, -1, -1, -1, -1, -1, -1, -1})
	all := reader(b, "JSON", spec(b, orderColumns), format.AllSlots(11))
	measure("columns=3", func() error { clear(r); return three(record, r) })
	measure("columns=11", func() error { clear(r); return all(record, r) })
	measure("library", func() error {
		var o struct {
			ID      int64   `json:"id"`
			Country string  `json:"country"`
			Amount  float64 `json:"amount"`
		}
		return json.Unmarshal(record, &o)
	})
}
