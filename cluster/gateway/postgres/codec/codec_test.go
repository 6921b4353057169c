package codec

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

var (
	emptyCatalog = pgcatalog.New(pgcatalog.Session{}, func() []pgcatalog.Relation { return nil })
	utc          = Codec{Catalog: func() *pgcatalog.Catalog { return emptyCatalog }}
)

// samples returns texts by the OID of their type: edge cases, and some seeded random ones.
func samples(count int) map[uint32][]string {
	const regclassOID, int2vectorOID = 2205, 22
	all := map[uint32][]string{
		pgtype.BoolOID: {"t", "f"}, pgtype.ByteaOID: {`\x`, `\x00ff`}, pgtype.QCharOID: {"", "r"}, pgtype.NameOID: {"é"},
		pgtype.Int2OID: {"-32768", "7"}, pgtype.Int4OID: {"-1", "2147483647"}, pgtype.Int8OID: {"-9223372036854775808"},
		pgtype.OIDOID: {"4294967295"}, pgtype.TextOID: {"", "a\nü"}, pgtype.VarcharOID: {"x "}, regclassOID: {"pg_class", "99"},
		pgtype.Float4OID: {"0.1", "-Infinity"}, pgtype.Float8OID: {"-0", "1e300"}, int2vectorOID: {"1 3"},
		pgtype.NumericOID: {"0", "0.000", "10000", "100000000.00", "-0.00000001", "9999.9999", "1e40"},
		pgtype.DateOID:    {"0001-01-01", "9999-12-31"}, pgtype.TimeOID: {"00:00", "23:59:59.999"},
		pgtype.TimestampOID: {"1969-12-31 23:59:59.999"}, pgtype.IntervalOID: {"0", "-1 month 2 days -00:00:00.001"},
		pgtype.UUIDOID: {"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"}, pgtype.JSONOID: {`{"a": 1}`}, pgtype.JSONBOID: {`{"b":[1.50,null],"a":""}`},
		pgtype.TextArrayOID: {"{}", `{"",NULL,"a,b"}`}, pgtype.Int2ArrayOID: {"{1,-2}"}, pgtype.JSONBArrayOID: {`{"[1]"}`},
		pgtype.NumericArrayOID: {"{1.5,0}"}, pgtype.TimestamptzArrayOID: {`{"2024-01-01 00:00+02"}`},
	}
	random := rand.New(rand.NewPCG(1, 2))
	add := func(oid uint32, format string, args ...any) {
		all[oid] = append(all[oid], fmt.Sprintf(format, args...))
	}
	number := func(bits int) int64 { return int64(random.Uint64()) >> (63 - random.IntN(bits)) }
	for range count {
		add(pgtype.NumericOID, "%de%d", number(64), random.IntN(60)-40)
		add(pgtype.Float8OID, "%g", random.NormFloat64())
		add(pgtype.TimestamptzOID, "%s", time.UnixMilli(number(45)).UTC().Format(time.RFC3339Nano))
		add(pgtype.IntervalOID, "%+d months %+d days %+d milliseconds", number(16), number(20), number(40))
	}
	return all
}

func decoded(t testing.TB, oid uint32, b []byte, format int16) (row.Type, row.Value) {
	t.Helper()
	typ, _ := pgcatalog.TypeOf(oid)
	v, err := utc.Decode(typ, b, format)
	if err != nil {
		t.Fatalf("%q as %s: %v", b, typ, err)
	}
	return typ, v
}

// Goal: both formats are PostgreSQL's, in both directions. Method: a real server converts each sample to each format; we must
// read its bytes as the same value, and it must read ours so.
func TestFormatsAgreeWithPostgres(t *testing.T) {
	conn, err := pgconn.Connect(t.Context(), servers.Postgres(t).URL()+"?sslmode=disable&timezone=UTC")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close(t.Context()) }()
	convert := func(oid uint32, b []byte, from, to int16) []byte {
		result := conn.ExecParams(t.Context(), "SELECT $1", [][]byte{b}, []uint32{oid}, []int16{from}, []int16{to}).Read()
		if result.Err != nil {
			t.Fatalf("%q of type %d: %v", b, oid, result.Err)
		}
		return result.Rows[0][0]
	}
	for oid, texts := range samples(200) {
		for _, text := range texts {
			typ, want := decoded(t, oid, []byte(text), Text)
			for _, format := range []int16{Text, Binary} {
				theirs, ours := convert(oid, []byte(text), Text, format), utc.AppendField(nil, typ, want, format)[4:]
				if _, got := decoded(t, oid, theirs, format); got != want || !bytes.Equal(ours, theirs) {
					t.Errorf("%s %q: read %v, want %v; wrote %q, want %q", typ, text, got, want, ours, theirs)
				}
			}
		}
	}
}

// Goal: types that PostgreSQL lacks travel as jsonb. Method: a value of each, in both formats and back.
func TestNestedValuesAreJSON(t *testing.T) {
	integer := row.Of(row.Int)
	for text, typ := range map[string]row.Type{
		`[[1], [], [2, null]]`: row.ArrayOf(row.ArrayOf(integer)), `{"k": 1}`: row.MapOf(integer),
		`{"a": null}`: {Kind: row.Struct, Fields: []row.Column{{Name: "a", Type: integer}}},
	} {
		for format, want := range map[int16]string{Text: text, Binary: "\x01" + text} {
			v, err := utc.Decode(typ, []byte(want), format)
			if got := utc.AppendField(nil, typ, v, format)[4:]; err != nil || string(got) != want || pgcatalog.Describe(typ).OID != pgtype.JSONBOID {
				t.Errorf("%s: %q, %v", typ, got, err)
			}
		}
	}
}

// Goal: binary values that Millstream cannot hold are refused, not changed. Method: one of each kind, with its SQLSTATE.
func TestRefusedParameters(t *testing.T) {
	for _, c := range []struct {
		oid         uint32
		bytes, code string
	}{
		{pgtype.Int4OID, "\x00\x01", "22P03"},
		{pgtype.TextOID, "\xff", "22021"},
		{pgtype.DateOID, "\x7f\xff\xff\xfe", "22008"},
		{pgtype.TimestamptzOID, "\x80\x00\x00\x00\x00\x00\x00\x01", "22008"},
		{pgtype.NumericOID, "\x00\x00\x00\x00\xc0\x00\x00\x00", "22003"},                   // NaN
		{pgtype.NumericOID, "\x00\x01\x7f\xff\x00\x00\x00\x00\x00\x01", "22003"},           // 1e131068
		{pgtype.Int4ArrayOID, "\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x17", "0A000"}, // two dimensions
	} {
		typ, _ := pgcatalog.TypeOf(c.oid)
		if v, err := utc.Decode(typ, []byte(c.bytes), Binary); err == nil || syntax.Errors(err)[0].Code != c.code {
			t.Errorf("%s %q: %v, %v", typ, c.bytes, v, err)
		}
	}
}

// Goal: any bytes give a SQLSTATE or a valid value. Method: what is decoded must come through the binary format unchanged.
func FuzzDecode(f *testing.F) {
	for oid, texts := range samples(20) {
		for _, text := range texts {
			typ, v := decoded(f, oid, []byte(text), Text)
			f.Add(oid, []byte(text), Text)
			f.Add(oid, utc.AppendField(nil, typ, v, Binary)[4:], Binary)
		}
	}
	f.Fuzz(func(t *testing.T, oid uint32, b []byte, format int16) {
		typ, _ := pgcatalog.TypeOf(oid)
		v, err := utc.Decode(typ, b, format&1)
		if err != nil && len(syntax.Errors(err)[0].Code) != 5 {
			t.Fatalf("no SQLSTATE: %v", err)
		}
		if err != nil || !v.Set {
			return
		}
		utc.AppendText(nil, typ, v)
		first := utc.AppendField(nil, typ, v, Binary)
		again, err := utc.Decode(typ, first[4:], Binary)
		if err != nil && format&1 == Text { // text may have more digits, or more bytes for a "char"
			return
		}
		if err != nil || !bytes.Equal(first, utc.AppendField(nil, typ, again, Binary)) {
			t.Fatalf("%s: %v became %v, %v", typ, v, again, err)
		}
	})
}

func TestMain(m *testing.M) {
	defer servers.StopAll()
	m.Run()
}
