package copyformat

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Goal: a reader returns what a writer was given. Method: random tables and options, in random portions.
func TestRoundTrips(t *testing.T) {
	for seed := range 2000 {
		g := seeded(seed)
		sample := g.table(t, sampleTypes)
		to, from := g.options()
		data, err := write(to, sample.columns, sample.rows)
		ok(t, err)
		if rows, err := read(from, sample.columns, &chunks{g, data}); err != nil || !sameRows(rows, sample.rows) {
			t.Fatalf("seed %d, (%s) %s, %q: %v\nread %v\nwant %v", seed, sample.definition, from, data, err, rows, sample.rows)
		}
	}
}

// Goal: files as people save them load, or are refused with the place, the cause and a remedy. Method: one of each kind.
func TestSavedFiles(t *testing.T) {
	const loaded = `1 "é" 2 "x"`
	for _, c := range []struct{ options, data, want string }{
		{"CSV", "1,é\r\n2,x\r\n", loaded},
		{"CSV", "1,é\r2,x", loaded},
		{"CSV", "1,é\n2,x\n\\.\n\n", loaded},
		{"(FORMAT csv, HEADER match)", "\ufeff\"a\",b\n1,é\n2,x\n", loaded},
		{"CSV DELIMITER ';' ENCODING 'WIN1252'", "1;\xe9\n 2 ;\"x\"\n", loaded},
		{"CSV", "1,\"a\r\nb\"\r\nx,c\r\n", `22P02 line 3, column a: "x" is not valid for the type integer: it is no integer`},
		{"CSV", "\ufeff1,é\n", "22P04 line 1: the data begins with a byte order mark … write HEADER"},
		{"CSV HEADER ENCODING 'LATIN1'", "\ufeffa,b\n", "22021 … leave ENCODING out"},
		{"CSV", "\xff\xfe1\x00", "22021 line 1: the data is UTF-16; save it as UTF-8"},
		{"CSV", "1\x00,\x00a\x00\n\x00", "22021 line 1: text cannot contain the byte 0x00; if the file is UTF-16"},
		{"CSV", "1,x\n2,\xe9\n", "22021 line 2: the byte 0xe9 … ENCODING 'WIN1252'"},
		{"CSV", "\x1f\x8b\x08", "22021 … gzip"},
		{"CSV", "PK\x03\x04", "22021 … save the sheet as CSV"},
		{"CSV", binaryHeader, "22021 … write FORMAT binary"},
		{"BINARY", "1,x\n", "22P04 … write FORMAT csv"},
		{"BINARY", binaryHeader + "\x00\x02\x00\x00\x00\x08" + "12345678", "22P03 line 1, column a: the field of 8 bytes … cast"},
		{"BINARY", binaryHeader + binaryTrailer + binaryHeader, "22P04 … more data follows the trailer"},
		{"BINARY", binaryHeader + "\x00", "22P04 … a single byte"},
		{"CSV HEADER", "sep=;\r\na;b\r\n", "22P04 line 1: … Excel … remove it, and write DELIMITER ';'"},
		{"CSV", "1;x\n", "22P02 line 1, column a: … DELIMITER ';'"},
		{"", "1,x\n", "22P02 … FORMAT csv, DELIMITER ','"},
		{"CSV", "a,b\n1,x\n", "22P02 … write HEADER"},
		{"CSV HEADER", "Orders\na,b\n1,x\n", "22P02 line 2 … remove titles"},
		{"(FORMAT csv, HEADER match)", "b,a\n", `22P04 line 1: field 1 of the header is "b", but the column is "a"`},
		{"CSV", "1,x\n\n", "22P04 line 2, column b: … the line is empty: remove it"},
		{"CSV", "1,x,\n", "22P04 line 1: the line has more fields than the 2 columns"},
		{"CSV", "1,x\n2,5\" nail\n3,y\n", "22P04 line 2: a quote is not closed"},
		{"CSV", "1,x\n2,y\r\n", "22P04 line 2: the line ends with CRLF, but the first line with LF"},
		{"CSV", "1,x\n\\.\n2,y\n", "22P04 line 2: more data follows the end marker"},
		{"", "1\tx\\.\n2\ty\n", "22P04 line 1: the end marker … is not alone"},
		{"CSV", "\"\",x\n", "22P02 … FORCE_NULL (a)"},
		{"CSV", "NA,x\n", "22P02 … NULL 'NA'"},
		{"CSV", "\"1,000\",x\n", "22P02 … separators of thousands"},
		{"CSV", " ,x\n", "22P02 … only spaces"},
		{"CSV", "  \n", "22P02 … the line is empty"},
		{"CSV HEADER", "b,a\nx,1\n", "22P02 line 2 … another order"},
		{"(ON_ERROR ignore)", "", "0A000 ON_ERROR … all of its rows or none"},
		{"CSV CSV", "", "42601 … twice"},
		{"ENCODING 'SJIS'", "", "0A000 … iconv"},
	} {
		rows, err := read(c.options, columnsOf(intType, textType), iotest.OneByteReader(strings.NewReader(c.data)))
		got := sqlstate(err) + " " + fmt.Sprint(err)
		for _, r := range rows {
			got += fmt.Sprintf(" %d %q", r[0].Int(), r[1].Text)
		}
		for part := range strings.SplitSeq(c.want, " … ") {
			if !strings.Contains(got, part) {
				t.Errorf("%s %q:\n got %s\nwant %s", c.options, c.data, got, c.want)
			}
		}
	}
}

// Goal: a time that PostgreSQL would read otherwise is refused with the cause. Method: such texts alone and in arrays, beside clear ones.
func TestDayOrder(t *testing.T) {
	const either, dayFirst, side = "may begin with the day", "begins with the day", "wrong side of Greenwich"
	date, instant, local := row.Of(row.Date), row.Of(row.Timestamp), row.Type{Kind: row.Timestamp, Postgres: "timestamp"}
	for _, c := range []struct {
		typ         row.Type
		text, cause string
	}{
		{date, "01.03.2024", either}, {date, "1. 12. 2024", either}, {instant, "12.1.2024 10:00:00-01", either}, {date, "3/1/2024", either},
		{row.ArrayOf(date), "{2024-01-01,03.03.2024,02.03.2024}", either},
		{date, "31.12.2024", dayFirst}, {date, "13/01/2024", dayFirst}, {local, "Sat, 13/01/2024 10:00", dayFirst},
		{date, "3.03.2024", ""}, {date, "2024.01.03", ""}, {date, "1/13/2024", ""}, {date, "13 Jan 2024", ""},
		{instant, "2024-07-01 10:00:00 GMT+0200", side}, {instant, "Jul 1 2024 10:00 GMT+2", side}, {instant, "2024-07-01 10:00:00 GMT+2", ""},
		{local, "Jul 1 2024 10:00 +02", "ignores it"}, {local, "2024/07/01+02", "ignores it"}, {local, "2024-07-01 10:00+02", ""},
		{instant, "2024-01-03 10:00:01.5", ""}, {instant, "Wed Jan 31 10:15:00 2024", ""}, {textType, "01.03.2024", ""},
	} {
		if _, err := read("", columnsOf(c.typ), strings.NewReader(c.text)); (err != nil) != (c.cause != "") ||
			err != nil && !strings.Contains(err.Error(), c.cause) {
			t.Errorf("%s: %v", c.text, err)
		}
	}
}

// Goal: only the bare text of DEFAULT asks for a default. Method: it stands bare and quoted, beside NULL.
func TestDefault(t *testing.T) {
	f, err := formatOf(From, `(FORMAT csv, DEFAULT '\D')`, columnsOf(intType, textType))
	ok(t, err)
	r := f.NewReader(strings.NewReader("\\D,\"\\D\"\n,\\D\n1,\n"), values, roomy)
	for _, want := range [][]int{{0}, {1}, nil} {
		if _, err := r.Next(); err != nil || !slices.Equal(r.Defaulted(), want) {
			t.Errorf("line %d: %v, %v", r.Line(), r.Defaulted(), err)
		}
	}
}

// Goal: memory depends on the longest row, is asked for, and is limited. Method: count the reservations for many short rows, a long
// one, one whose values expand, and rows beyond the limit.
func TestMemory(t *testing.T) {
	errFull := errors.New("full")
	texts, numbers := columnsOf(textType), columnsOf(row.ArrayOf(row.Of(row.Numeric)))
	for _, c := range []struct {
		options, data string
		columns       []row.Column
		least, most   int64
		want          string
	}{
		{"", strings.Repeat("short\n", 200_000), texts, 1, 4 * firstWindowBytes, "<nil>"},
		{"", strings.Repeat("x", 100_000), texts, 400_000, 800_000, "<nil>"},
		{"", "{" + strings.Repeat("1e4000,", 100) + "1}", numbers, 400_000, 800_000, "<nil>"},
		{"", "{" + strings.Repeat("1e4000,", 300) + "1}", numbers, 1, 800_000, programLimitExceeded},
		{"CSV", `"` + strings.Repeat("x\n", 1<<20), texts, 1, 4 << 20, programLimitExceeded},
		{"BINARY", binaryHeader + "\x00\x01\x00\x0f\xff\xff", texts, 1, 4 * firstWindowBytes, badCopyFileFormat},
		{"", strings.Repeat("x", 100_000), texts, 1, 200_000, "full"},
	} {
		f, err := formatOf(From, c.options, c.columns)
		ok(t, err)
		var reserved int64
		_, err = readAll(f.NewReader(strings.NewReader(c.data), values, Limits{RowBytes: 1 << 20, Reserve: func(bytes int64) error {
			if reserved+bytes > c.most {
				return errFull
			}
			reserved += bytes
			return nil
		}}))
		if sqlstate(err) != c.want || reserved < c.least {
			t.Errorf("%.20q: %d bytes, %v", c.data, reserved, err)
		}
	}
}

// Goal: a source that fails is never taken for the end of the data. Method: it fails after each byte, also after the end marker.
func TestFailingSource(t *testing.T) {
	broken := errors.New("broken")
	binary := binaryHeader + "\x00\x01\x00\x00\x00\x01x" + binaryTrailer
	for options, data := range map[string]string{
		"": "a\\\nb\r\nsome more\r\n\\.\r\n", "CSV HEADER": "a\n\"b\"\"\"\nlast line", "BINARY": binary,
	} {
		for n := range len(data) + 1 {
			_, err := read(options, columnsOf(textType), io.MultiReader(strings.NewReader(data[:n]), iotest.ErrReader(broken)))
			if !errors.Is(err, broken) {
				t.Errorf("%q: %v", data[:n], err)
			}
		}
	}
}

// Goal: the usual types cost no allocation for each value. Method: count those of a row.
func TestAllocations(t *testing.T) {
	texts := map[string]string{
		"text": "a\t\"b\"", "bool": "t", "int4": "123456", "int8": "-5000000000", "float8": "0.25", "date": "2024-01-31", "time": "10:15:00",
		"timestamptz": "2024-01-31 10:15:00.123456+01", "numeric(12,3)": "1234.500", "uuid": "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11",
	}
	var types []row.Type
	var sample row.Row
	for _, s := range sampleTypes {
		if text, listed := texts[s.name]; listed {
			v, err := pgtext.Parse(s.typ, text, zone)
			ok(t, err)
			types, sample = append(types, s.typ), append(sample, v)
		}
	}
	for options, most := range map[string]float64{"": 1, "CSV": 1, "BINARY": 4} { // a binary numeric or uuid is converted to text
		f, err := formatOf(From, options, columnsOf(types...))
		ok(t, err)
		w, data := f.NewWriter(values), make([]byte, 0, 1<<20)
		writing := testing.AllocsPerRun(100, func() { data, _ = w.AppendRow(data, sample) })
		r := f.NewReader(bytes.NewReader(data), values, roomy)
		reading := testing.AllocsPerRun(100, func() { _, err = r.Next() })
		if writing > 0 || reading > most || err != nil {
			t.Errorf("%s: %v allocations to write a row, and %v to read it: %v", options, writing, reading, err)
		}
	}
}

// fuzzReader checks that data gives a SQLSTATE or rows, however it is split, and that the rows survive being written and read.
func fuzzReader(f *testing.F, options ...string) {
	for seed := range 40 {
		sample := seeded(seed).table(f, sampleTypes)
		data, err := write(options[seed%len(options)], sample.columns, sample.rows)
		ok(f, err)
		f.Add(uint8(seed), data)
	}
	f.Fuzz(func(t *testing.T, seed uint8, data []byte) {
		g, chosen := seeded(int(seed)), options[int(seed)%len(options)]
		columns := g.table(t, sampleTypes).columns
		rows, err := read(chosen, columns, bytes.NewReader(data))
		if split, splitErr := read(chosen, columns, &chunks{g, data}); !sameRows(split, rows) || fmt.Sprint(splitErr) != fmt.Sprint(err) {
			t.Fatalf("whole: %v, %v; in portions: %v, %v", rows, err, split, splitErr)
		}
		if err != nil {
			if own, coded := errors.AsType[*Error](err); !coded || len(own.Code) != 5 {
				t.Fatalf("no SQLSTATE: %v", err)
			}
			return
		}
		first, err := write("HEADER", columns, rows)
		ok(t, err)
		if again, err := read("HEADER", columns, bytes.NewReader(first)); err == nil && len(again) != len(rows) ||
			sqlstate(err) == badCopyFileFormat {
			t.Fatalf("%v became %q, and then %v, %v", rows, first, again, err)
		}
	})
}

// Goal: any bytes are safe in the format text. Method: fuzzReader.
func FuzzText(f *testing.F) { fuzzReader(f, "", "HEADER DELIMITER '|' NULL '' ENCODING 'WIN1252'") }

// Goal: any bytes are safe in the format csv. Method: fuzzReader.
func FuzzCSV(f *testing.F) { fuzzReader(f, "CSV", `CSV HEADER ESCAPE '\' NULL '-'`) }

// Goal: any bytes are safe in the format binary. Method: fuzzReader.
func FuzzBinary(f *testing.F) { fuzzReader(f, "BINARY") }
