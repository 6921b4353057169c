package copyformat

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/postgres/codec"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func ok(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var (
	zone, _ = pgtext.Zone("America/St_Johns")
	values  = codec.Codec{Zone: zone}
	roomy   = Limits{RowBytes: 1 << 20}

	textType = row.Of(row.Varchar)
	intType  = row.Of(row.Int)
)

// columnsOf names the columns a, b, c and so on.
func columnsOf(types ...row.Type) (columns []row.Column) {
	for i, t := range types {
		columns = append(columns, row.Column{Name: string(rune('a' + i)), Type: t})
	}
	return columns
}

// formatOf takes options as they follow STDOUT or STDIN.
func formatOf(direction Direction, options string, columns []row.Column) (*Format, error) {
	parsed, err := syntax.ParseDialect("COPY t TO STDOUT "+options, syntax.Postgres)
	if err != nil {
		return nil, err
	}
	return New(direction, parsed[0].(*syntax.SessionCommand).Options, columns)
}

func readAll(r *Reader) (rows []row.Row, err error) {
	for {
		next, err := r.Next()
		if errors.Is(err, io.EOF) {
			return rows, nil
		} else if err != nil {
			return nil, err
		}
		rows = append(rows, slices.Clone(next))
	}
}

func read(options string, columns []row.Column, from io.Reader) ([]row.Row, error) {
	f, err := formatOf(From, options, columns)
	if err != nil {
		return nil, err
	}
	return readAll(f.NewReader(from, values, roomy))
}

func write(options string, columns []row.Column, rows []row.Row) ([]byte, error) {
	f, err := formatOf(To, options, columns)
	if err != nil {
		return nil, err
	}
	w := f.NewWriter(values)
	data, err := w.AppendHeader(nil)
	for i := 0; i < len(rows) && err == nil; i++ {
		data, err = w.AppendRow(data, rows[i])
	}
	return w.AppendEnd(data), err
}

func sameRows(a, b []row.Row) bool { return slices.EqualFunc(a, b, slices.Equal) }

// generator makes tables, options and damage from a seed.
type generator struct{ *rand.Rand }

func seeded(seed int) generator { return generator{rand.New(rand.NewPCG(uint64(seed), 81))} }

func (g generator) pick(all ...string) string { return all[g.IntN(len(all))] }

func (g generator) piece() string {
	return g.pick("a", "N", "x4", "17", ".", " ", ",", ";", "|", "\t", "\n", "\r", "\r\n", `"`, `"`, "'", `\`, `\`, `\N`, `\.`, "-", "é", "\b")
}

func (g generator) text() (s string) {
	for range g.IntN(4) {
		s += g.piece()
	}
	return s
}

func (g generator) number(bits int) int64 { return int64(g.Uint64()) >> (63 - g.IntN(bits)) }

func (g generator) instant(layout string) string {
	return time.UnixMicro(g.number(53)).UTC().Format(layout)
}

// sampleType is a type with its name in PostgreSQL, and a source of its texts.
type sampleType struct {
	name string
	typ  row.Type
	text func(generator) string
}

var sampleTypes = []sampleType{
	{"text", textType, generator.text},
	{"bool", row.Of(row.Boolean), func(g generator) string { return g.pick("t", "f") }},
	{"int2", row.Type{Kind: row.Int, Postgres: "int2"}, func(g generator) string { return fmt.Sprint(g.number(16)) }},
	{"int4", intType, func(g generator) string { return fmt.Sprint(g.number(32)) }},
	{"int8", row.Of(row.BigInt), func(g generator) string { return fmt.Sprint(g.number(64)) }},
	{"float4", row.Type{Kind: row.Double, Postgres: "float4"}, func(g generator) string { return fmt.Sprint(float32(g.NormFloat64())) }},
	{"float8", row.Of(row.Double), func(g generator) string { return g.pick("-0", "-Infinity", fmt.Sprintf("%de-9", g.number(64))) }},
	{"numeric", row.Of(row.Numeric), func(g generator) string { return fmt.Sprintf("%de%d", g.number(64), g.IntN(30)-20) }},
	{"numeric(12,3)", row.Type{Kind: row.Decimal, Precision: 12, Scale: 3}, func(g generator) string {
		return fmt.Sprint(g.number(36), "e-4")
	}},
	{"bytea", row.Of(row.Bytes), func(g generator) string { return fmt.Sprintf(`\x%x`, g.text()+g.pick("", "\x00\xff")) }},
	{"date", row.Of(row.Date), func(g generator) string {
		return g.pick("infinity", g.instant(time.DateOnly), g.instant(time.DateOnly))
	}},
	{"time", row.Of(row.Time), func(g generator) string { return g.instant("15:04:05.999999") }},
	{"timestamptz", row.Of(row.Timestamp), func(g generator) string { return g.instant(time.RFC3339Nano) }},
	{"timestamp", row.Type{Kind: row.Timestamp, Postgres: "timestamp"}, func(g generator) string { return g.instant(time.DateTime) }},
	{"interval", row.Of(row.Interval), func(g generator) string {
		return fmt.Sprintf("%+d months %+d days %+d milliseconds", g.number(10), g.number(10), g.number(32))
	}},
	{"uuid", row.Type{Kind: row.Varchar, Postgres: "uuid"}, func(g generator) string {
		return fmt.Sprintf("%016x%016X", g.Uint64(), g.Uint64())
	}},
	{"jsonb", row.Of(row.JSON), func(g generator) string { return fmt.Sprintf(`{"k": [%q, %d, null]}`, g.text(), g.number(20)) }},
	{"int4[]", row.ArrayOf(intType), func(g generator) string { return g.pick("{}", "{1,NULL,-3}") }},
	{"text[]", row.ArrayOf(textType), func(g generator) string {
		return `{NULL,"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(g.text()) + `"}`
	}},
}

type table struct {
	definition string // the columns in PostgreSQL
	columns    []row.Column
	rows       []row.Row
}

// table has columns of the given types.
func (g generator) table(t testing.TB, from []sampleType) table {
	var types []row.Type
	var definitions []string
	rows := make([]row.Row, g.IntN(5))
	for i := range 1 + g.IntN(3) {
		sample := from[g.IntN(len(from))]
		types, definitions = append(types, sample.typ), append(definitions, fmt.Sprintf("%c %s", 'a'+i, sample.name))
		for j := range rows {
			v, err := pgtext.Parse(sample.typ, sample.text(g), zone)
			if ok(t, err); g.IntN(6) == 0 {
				v = row.Value{}
			}
			rows[j] = append(rows[j], v)
		}
	}
	return table{strings.Join(definitions, ", "), columnsOf(types...), rows}
}

// options returns the same format for each direction.
func (g generator) options() (to, from string) {
	some := func(all ...string) string { return g.pick("", ", "+g.pick(all...)) }
	common := some("DELIMITER ';'", "DELIMITER '|'", "DELIMITER ' '") + some("HEADER") + some("ENCODING 'latin1'", "ENCODING 'WIN1252'")
	switch g.IntN(5) {
	case 0:
		return "BINARY", "(FORMAT binary)"
	case 1, 2:
		common = "(FORMAT text" + common + some("NULL '<null>'", `NULL '\0'`) + ")"
		return common, common
	}
	common = "(FORMAT csv" + common + some("NULL '-'", `NULL '\N'`) + some("QUOTE ''''") + some(`ESCAPE '\'`, `ESCAPE '"'`)
	return common + some("FORCE_QUOTE *", "FORCE_QUOTE (a)") + ")", common + ")"
}

// damaged changes the line endings, or one place.
func (g generator) damaged(data []byte) []byte {
	at := g.IntN(len(data) + 1)
	switch g.IntN(6) {
	case 0:
		return bytes.ReplaceAll(data, []byte("\n"), []byte(g.pick("\r\n", "\r")))
	case 1:
		return data[:at]
	case 2:
		return slices.Concat(data[:at], data[min(at+1, len(data)):])
	case 3:
		return slices.Concat(data[:at], []byte(g.pick("\x00", "\xe9", "\x81", `\101`, `\xe9`, `\x4`, `\777`, `\0`, `\xg`, "\\.\n")), data[at:])
	}
	return slices.Concat(data[:at], []byte(g.piece()), data[at:])
}

// chunks delivers data in small portions, as a client may.
type chunks struct {
	generator
	rest []byte
}

func (c *chunks) Read(p []byte) (int, error) {
	if len(c.rest) == 0 {
		return 0, io.EOF
	}
	n := copy(p[:min(len(p), 1+c.IntN(7))], c.rest)
	c.rest = c.rest[n:]
	return n, nil
}
