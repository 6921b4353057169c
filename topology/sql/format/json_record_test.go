package format_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

const mixedColumns = "a VARCHAR, id INT, at TIMESTAMP, d DOUBLE, n DECIMAL(9,2), l ARRAY<VARCHAR>, ok BOOLEAN"

// checkAfter reads a record after an earlier one, and then overwrites both. It compares the outcome with that of a reader that expects
// nothing, and with the record as one STRUCT, which is read from a copy.
func checkAfter(t *testing.T, earlier, record string) {
	s := spec(t, mixedColumns)
	slots, whole := format.AllSlots(len(s.Columns)), spec(t, "s STRUCT<"+mixedColumns+">")
	read, buffer := reader(t, "JSON", s, slots), []byte(earlier)
	_ = read(buffer, make(row.Row, len(slots)))
	clear(buffer)
	got, want, general := make(row.Row, len(slots)), make(row.Row, len(slots)), make(row.Row, 1)
	buffer = append(buffer[:0], record...)
	err := read(buffer, got)
	clear(buffer)
	if wantErr := reader(t, "JSON", s, slots)([]byte(record), want); fmt.Sprint(err) != fmt.Sprint(wantErr) || !slices.Equal(got, want) {
		t.Fatalf("%q after %q: %v, %v; want %v, %v", record, earlier, got, err, want, wantErr)
	}
	whole.Unwrapped = true
	_ = reader(t, "JSON", whole, []int{0})([]byte(record), general)
	if general[0].Set != (err == nil) || err == nil && general[0] != row.Pack(got...) {
		t.Fatalf("%q: %v, %v; as a STRUCT %v", record, got, err, general[0].Parts())
	}
}

// damaged changes or removes a byte of every second text.
func damaged(r *rand.Rand, text string) string {
	const marks = "{}[]\",:\\eTZ.-+0139 \n\x00\x1f\xff"
	if at := r.IntN(2 * len(text)); at < len(text) {
		return text[:at] + marks[r.IntN(len(marks)):][:min(r.IntN(4), 1)] + text[at+1:]
	}
	return text
}

// Goal: no result or error depends on earlier records, or refers to a record's bytes. Method: seeded pairs of similar records.
func TestJSONAfterOtherRecords(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 8))
	members := []string{
		`"a":"some longer text"`, `"A":"ä\n"`, `"\u0061" : [1, {}]`, `"id":-12`, ` "ID":"7"`, `"id":null`, `"at":"2024-01-31T10:15:00.5Z"`,
		`"at":17`, `"d":1.5e3 `, `"n":12.50`, `"l":["x","y"]`, `"ok":true`, `"other":{"a":1}`, `"":0`,
		`"id":1`, `"id":2147483648`, `"id":10`, `"A":"b"`, `"a":""`, `"a":70`, `"d":100`, `"ä":"ö"`, `"AT":"2024-01-31 10:15:00"`,
	}
	for range 10_000 {
		var parts []string
		var records [2]string
		for i := range records {
			for range r.IntN(6 - 3*i) {
				parts = append(parts, members[r.IntN(len(members))])
			}
			records[i] = []string{"", " ", "\ufeff"}[max(r.IntN(12)-9, 0)] + "{" + strings.Join(parts, ",") + "}"
			parts = parts[:max(len(parts)-r.IntN(2), 0)]
		}
		checkAfter(t, records[0], damaged(r, records[1]))
	}
}

// checkScalar compares a field that has a text, with and without quotes, with row.ParseText.
func checkScalar(t *testing.T, text string) {
	for _, typ := range []row.Type{row.Of(row.Int), row.Of(row.BigInt), row.Of(row.Timestamp), {Kind: row.Timestamp, Micros: true}} {
		field := text
		if typ.Kind == row.Timestamp {
			field = string(row.AppendQuoted(nil, text))
		}
		if !json.Valid([]byte(field)) || strings.TrimSpace(text) == "" || strings.ContainsAny(text, `"n`) {
			continue
		}
		got := make(row.Row, 1)
		read, again := reader(t, "JSON", format.Spec{Columns: []row.Column{{Name: "a", Type: typ}}}, []int{0}), make(row.Row, 1)
		err := read([]byte(`{"a":`+field+"}"), got)
		if _ = read([]byte(`{"a":null}`), again); (read([]byte(`{"a":`+field+"}"), again) == nil) != (err == nil) || again[0] != got[0] {
			t.Fatalf("%q as %v: %v as an expected member, and otherwise %v", text, typ, again[0], got[0])
		}
		if want, wantErr := row.ParseText(typ, text); (got[0] != want || (err == nil) != (wantErr == nil)) && !row.IsInfinite(typ.Kind, got[0]) {
			t.Fatalf("%q as %v: %v, %v; want %v, %v", text, typ, got[0], err, want, wantErr)
		}
	}
}

// Goal: integers and timestamps mean what they do in a CAST. Method: seeded texts around the limits of each part.
func TestJSONPlainValues(t *testing.T) {
	r := rand.New(rand.NewPCG(9, 10))
	for range 10_000 {
		checkScalar(t, damaged(r, fmt.Sprint(int64(r.Uint64())>>r.IntN(64))))
		year := []int{r.IntN(10_000), 100 * r.IntN(100), 1, 1969, 9999}[r.IntN(5)]
		checkScalar(t, damaged(r, fmt.Sprintf("%04d-%02d-%02d%c%02d:%02d:%02d%s%s", year, r.IntN(14), r.IntN(33), "T "[r.IntN(2)],
			r.IntN(25), r.IntN(61), r.IntN(62), fmt.Sprintf(".%09d", r.IntN(1e9))[:r.IntN(10)], []string{"", "Z", "+01"}[r.IntN(3)])))
	}
}

// Goal: strings are validated at every position of an eight-byte word. Method: each byte at each position, against encoding/json.
func TestJSONStringBytes(t *testing.T) {
	read := reader(t, "JSON", spec(t, "z INT"), []int{-1})
	for _, filler := range []string{"n", " ", "#", "]", "ä"} {
		for i := range 20 * 256 {
			record := []byte(`{"a":"` + strings.Repeat(filler, 20) + `"}`)
			record[6+i/256] = byte(i)
			if err := read(record, nil); (err == nil) != (json.Valid(record) && utf8.Valid(record)) {
				t.Fatalf("%q: %v", record, err)
			}
		}
	}
}

// Goal: the fast paths agree with the general ones. Method: fuzzing.
func FuzzJSONFastPaths(f *testing.F) {
	f.Add(order, order, "2024-01-31T10:15:00.123456Z")
	f.Add(`{"a":"x", "ID":1,"l":[]}`, `{"a":"\n", "ID":-2,"id":3,"n":1.25}`, "-2147483648")
	f.Fuzz(func(t *testing.T, earlier, record, scalar string) {
		checkAfter(t, earlier, record)
		checkScalar(t, scalar)
	})
}

// Goal: to measure records with a timestamp and long texts. Method: members in one order, and in one that changes with each record.
func BenchmarkJSONOrder(b *testing.B) {
	members := []string{
		`"auction":48151`, `"bidder":20931`, `"price":1299500`, `"channel":"channel-7281"`, `"at":"2024-01-31 10:15:00.123"`,
		`"url":"https://www.example.com/abcd/efgh/ijkl/item.htm?query=1"`, `"extra":"` + strings.Repeat("x", 60) + `"`,
	}
	for _, orders := range []int{1, len(members)} {
		b.Run(fmt.Sprint("orders=", orders), func(b *testing.B) {
			var records [][]byte
			for i := range orders {
				records = append(records, []byte("{"+strings.Join(slices.Concat(members[i:], members[:i]), ",")+"}"))
			}
			read, r := reader(b, "JSON", spec(b, "price BIGINT, channel VARCHAR, at TIMESTAMP"), format.AllSlots(3)), make(row.Row, 3)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				if clear(r); read(records[i%orders], r) != nil {
					b.Fatal("the record is not read")
				}
			}
		})
	}
}
