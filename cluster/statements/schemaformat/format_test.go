package schemaformat_test

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/statements/schemaformat"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

var (
	names = []string{"AVRO", "PROTOBUF", "JSON_SR"}
	topic = serde.Info{Topic: "t"}
)

// world is a registry that counts its requests and can reject them, with the formats that ask it.
type world struct {
	testing.TB
	core  *schema.Registry
	asked int
	down  error
}

func newWorld(t testing.TB) *world { return &world{TB: t, core: schema.New(languages.All())} }

func (w *world) Register(_ context.Context, subject string, s schema.Schema) (schema.Version, error) {
	w.asked++
	v, rows, err := w.core.Register(schema.Version{Subject: subject, Schema: s})
	for _, r := range rows {
		err = errors.Join(err, w.core.Apply(r))
	}
	return v, err
}

func (w *world) Schema(_ context.Context, id schema.ID) (schema.Schema, error) {
	if w.asked++; w.down != nil {
		return schema.Schema{}, w.down
	}
	return w.core.Schema(id)
}

func (w *world) Version(_ context.Context, subject string, n schema.Number, which schema.Which) (schema.Version, error) {
	if w.asked++; w.down != nil {
		return schema.Version{}, w.down
	}
	return w.core.Version(subject, n, which)
}

func (w *world) Check(_ context.Context, subject string, n schema.Number, s schema.Schema) ([]string, error) {
	return w.core.Check(subject, n, s)
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) refused(err error, words string) {
	w.Helper()
	if err == nil || !strings.Contains(err.Error(), words) || strings.Contains(err.Error(), "secret") {
		w.Errorf("%v; want an error with %q", err, words)
	}
}

func (w *world) format(name string) format.Registered {
	return schemaformat.All(w)[name].(format.Registered)
}

// given registers someone else's schema for the topic, and returns how its records begin.
func (w *world) given(kind schema.Type, text string, references ...schema.Reference) string {
	w.Helper()
	v, err := w.Register(w.Context(), "t-value", schema.Schema{Type: kind, Text: text, References: references})
	w.must(err)
	return string(binary.BigEndian.AppendUint32([]byte{0}, uint32(v.ID)))
}

func (w *world) newest() schema.Version {
	v, _ := w.core.Version("t-value", schema.Latest, schema.NotDeleted)
	return v
}

// spec reads columns as a statement declares them. With a "=" before it, the one column is unwrapped.
func (w *world) spec(columns string) format.Spec {
	w.Helper()
	columns, lone := strings.CutPrefix(columns, "=")
	e, err := syntax.ParseExpr("CAST(x AS STRUCT<" + columns + ">)")
	w.must(err)
	return format.Spec{Topic: "t", Columns: e.(*syntax.Cast).Type.Fields, Unwrapped: lone}
}

// read gives a record as JSON.
func (w *world) read(name, columns, record string) (string, error) {
	w.Helper()
	s := w.spec(columns)
	r := make(row.Row, len(s.Columns))
	read, err := w.format(name).Reader(s, format.AllSlots(len(r)))
	w.must(err)
	err = read([]byte(record), r)
	return string(row.AppendJSON(nil, row.Type{Kind: row.Struct, Fields: s.Columns}, row.Pack(r...))), err
}

func (w *world) reads(name, columns, record, want string) {
	w.Helper()
	if got, err := w.read(name, columns, record); err != nil || got != want {
		w.Errorf("%s: %q is read as\n%s, %v; want\n%s", name, record, got, err, want)
	}
}

func (w *world) misreads(name, columns, record, words string) {
	w.Helper()
	_, err := w.read(name, columns, record)
	w.refused(err, words)
}

// write takes a row as JSON.
func (w *world) write(name, columns, text string) (string, error) {
	w.Helper()
	s := w.spec(columns)
	r := make(row.Row, len(s.Columns))
	parse, err := format.BuiltIn()["JSON"].Reader(format.Spec{Columns: s.Columns}, format.AllSlots(len(r)))
	w.must(errors.Join(err, parse([]byte(text), r)))
	write, err := w.format(name).Writer(s)
	if err != nil {
		return "", err
	}
	b, err := write(nil, r)
	return string(b), err
}

func (w *world) written(name, columns, text string) string {
	w.Helper()
	record, err := w.write(name, columns, text)
	w.must(err)
	return record
}

func (w *world) miswrites(name, columns, text, words string) {
	w.Helper()
	_, err := w.write(name, columns, text)
	w.refused(err, words)
}

// looksUp wants the columns that the topic's schema gives.
func (w *world) looksUp(name, columns string) {
	w.Helper()
	s, ok, err := w.format(name).Lookup(w.Context(), "t", false)
	want := w.spec(columns)
	got := row.Type{Kind: row.Struct, Fields: s.Columns}.String()
	if !ok || err != nil || s.Unwrapped != want.Unwrapped || got != (row.Type{Kind: row.Struct, Fields: want.Columns}).String() {
		w.Errorf("%s: %s, unwrapped %t, %t, %v", name, got, s.Unwrapped, ok, err)
	}
}

const allTypes = "z BOOLEAN, i INT, n BIGINT, f DOUBLE, d DECIMAL(38,4), s VARCHAR, b BYTES, day DATE, clock TIME, at TIMESTAMP, " +
	"l ARRAY<INT>, m MAP<VARCHAR, DECIMAL(5,2)>, o STRUCT<message VARCHAR, l ARRAY<STRUCT<at TIMESTAMP, s ARRAY<VARCHAR>>>>"

// randomValue leaves out what Protobuf cannot tell apart: a NULL as an element, or for an ARRAY or a MAP.
func randomValue(r *rand.Rand, t row.Type, mayBeNull bool) row.Value {
	if mayBeNull && t.Element == nil && r.IntN(4) == 0 {
		return row.Value{}
	}
	n := int64(r.Uint64()) >> r.IntN(64)
	var parts row.Row
	switch t.Kind {
	case row.Boolean:
		return row.FromBool(n > 0)
	case row.Double:
		return row.FromFloat(math.Ldexp(float64(n), r.IntN(200)-100))
	case row.Decimal:
		v, _ := row.FromUnscaled(big.NewInt(n%int64(math.Pow10(min(t.Precision, 18)))), t)
		return v
	case row.Varchar, row.Bytes:
		return row.FromText(strings.Repeat("ä\"", r.IntN(3)*30))
	case row.Struct:
		for _, f := range t.Fields {
			parts = append(parts, randomValue(r, f.Type, true))
		}
	case row.Array, row.Map:
		for i := range r.IntN(3) {
			if t.Kind == row.Map {
				parts = append(parts, row.FromText("aa"[:i]))
			}
			parts = append(parts, randomValue(r, *t.Element, false))
		}
	case row.Time:
		return row.FromInt(r.Int64N(86_400_000))
	default:
		return row.FromInt(n % map[row.Kind]int64{row.Int: 1 << 31, row.BigInt: math.MaxInt64, row.Date: 700_000, row.Timestamp: 1e13}[t.Kind])
	}
	return row.Pack(parts...)
}

// Goal: every type is written, looked up and read back the same, with no request after the first record, and no cut of a record
// makes a reader panic. Method: seeded rows, read whole and with one column.
func TestRoundTrips(t *testing.T) {
	for _, name := range names {
		w, r := newWorld(t), rand.New(rand.NewPCG(7, 8))
		s := w.spec(allTypes)
		write, err := w.format(name).Writer(s)
		w.must(err)
		read, err := w.format(name).Reader(s, format.AllSlots(len(s.Columns)))
		w.must(err)
		last, err := w.format(name).Reader(s, append(slices.Repeat([]int{-1}, len(s.Columns)-1), 0))
		w.must(err)
		for i := range 500 {
			asked := w.asked
			want := randomValue(r, row.Type{Kind: row.Struct, Fields: s.Columns}, false).Parts()
			b, err := write([]byte("x"), want)
			w.must(err)
			got, one := make(row.Row, len(want)), make(row.Row, 1)
			w.must(errors.Join(read(b[1:], got), last(b[1:], one)))
			if !slices.Equal(got, want) || one[0] != want[len(want)-1] || i > 0 && w.asked > asked {
				t.Fatalf("%s: %+v comes back as %+v, after %d questions", name, want, got, w.asked-asked)
			}
			_ = read(b[1:1+r.IntN(len(b)-1)], make(row.Row, len(want)))
		}
		w.looksUp(name, allTypes)
	}
}

// Goal: a column may come anywhere, or go, and old and new records are read by old and new columns; another type is rejected,
// also where that is only checked. Method: versions of one subject.
func TestEvolution(t *testing.T) {
	const first, second = "a VARCHAR, o STRUCT<x INT>", "b VARCHAR, o STRUCT<w INT, x INT>, a VARCHAR"
	for _, name := range names {
		w := newWorld(t)
		w.must(w.format(name).Register(t.Context(), w.spec(first), true))
		if _, ok, err := w.format(name).Lookup(t.Context(), "t", false); ok || err != nil {
			t.Errorf("%s: a check has registered, or %v", name, err)
		}
		old := w.written(name, first, `{"a":"A","o":{"x":1}}`)
		young := w.written(name, second, `{"a":"A","b":"B","o":{"w":2,"x":1}}`)
		w.reads(name, second, old, `{"b":null,"o":{"w":null,"x":1},"a":"A"}`)
		w.reads(name, "A VARCHAR, O STRUCT<X BIGINT>", young, `{"A":"A","O":{"X":1}}`)
		if name == "PROTOBUF" { // other readers go by the numbers of their own version
			w.reads(name, first, old[:5]+young[5:], `{"a":"A","o":{"x":1}}`)
		}
		w.reads(name, "a VARCHAR, b VARCHAR", w.written(name, "b VARCHAR", `{"b":"B"}`), `{"a":null,"b":"B"}`)
		for _, checkOnly := range []bool{true, false} {
			w.refused(w.format(name).Register(t.Context(), w.spec("b DOUBLE"), checkOnly), "millstream schema compat")
		}
		if _, err := w.write(name, "b DOUBLE", "{}"); !errors.Is(err, serde.ErrUnusable) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Goal: one column is read whether or not its producer has wrapped it, and keeps its bytes. Method: each way against each.
func TestLoneColumns(t *testing.T) {
	for _, name := range names {
		for _, columns := range []string{"=id BIGINT", "id BIGINT"} {
			w := newWorld(t)
			record := w.written(name, columns, `{"id":7}`)
			w.reads(name, "=id BIGINT", record, `{"id":7}`)
			w.reads(name, "id BIGINT", record, `{"id":7}`)
			if again := w.written(name, columns, `{"id":7}`); again != record {
				t.Errorf("%s: %q, then %q", name, record, again)
			}
			if columns[0] == '=' && name != "PROTOBUF" {
				w.looksUp(name, "=ROWVAL BIGINT")
			}
		}
		w := newWorld(t)
		w.reads(name, "x INT", w.written(name, "=o STRUCT<x INT>", `{"o":{"x":1}}`), `{"x":1}`)
	}
}

// Goal: what a language cannot carry is rejected with what to write, before anybody is asked. Method: ask for writers.
func TestWhatIsNotCarried(t *testing.T) {
	w := newWorld(t)
	w.miswrites("AVRO", "`unit price` INT", "{}", "AS unit_price")
	w.miswrites("PROTOBUF", "o STRUCT<`2nd` INT>", "{}", "AS _2nd")
	w.miswrites("PROTOBUF", "l ARRAY<ARRAY<INT>>", "{}", "put a STRUCT between them")
	w.miswrites("PROTOBUF", "a_b INT, aB INT", "{}", "other names with AS")
	if w.asked > 0 {
		t.Errorf("%d questions", w.asked)
	}
	w.miswrites("PROTOBUF", "l ARRAY<INT>", `{"l":[null]}`, "column l[…] (INT): it is NULL")
	w = newWorld(t)
	w.miswrites("JSON_SR", "`unit price` DOUBLE", `{"unit price":"NaN"}`, "column unit price (DOUBLE): it is NaN")
}

// Goal: an error says whether the record is at fault, and a schema that does not suit is asked for once. Method: a registry that
// is down, unknown ids, and a column of another type.
func TestWhoIsAtFault(t *testing.T) {
	for _, name := range names {
		w := newWorld(t)
		record := w.written(name, "a BOOLEAN", `{"a":true}`)
		w.misreads(name, "a BOOLEAN", `{"a":true}`, "do not begin with a zero")
		w.misreads(name, "a BOOLEAN", "\x00\x00\x00\x00\x09", "the schema 9 cannot be read")
		read, err := w.format(name).Reader(w.spec("a DATE"), []int{0})
		w.must(err)
		w.asked = 0
		for range 3 {
			w.refused(read([]byte(record), make(row.Row, 1)), "column a (DATE)")
		}
		if w.asked != 1 {
			t.Errorf("%s: %d questions", name, w.asked)
		}
		w.down = errors.New("no answer")
		_, reading := w.read(name, "a BOOLEAN", record)
		_, writing := w.write(name, "a BOOLEAN", "{}")
		if !errors.Is(reading, serde.ErrUnavailable) || !errors.Is(writing, serde.ErrUnavailable) {
			t.Errorf("%s: %v; %v", name, reading, writing)
		}
	}
}

// Goal: no payload makes a reader panic, and what it reads is whole. Method: fuzzing after the ids of own and foreign schemas.
func FuzzPayloads(f *testing.F) {
	type target struct {
		header string
		row    row.Type
		read   format.Reader
	}
	var targets []target
	add := func(w *world, name, header, columns string) {
		s := w.spec(columns)
		read, err := w.format(name).Reader(s, format.AllSlots(len(s.Columns)))
		w.must(err)
		targets = append(targets, target{header, row.Type{Kind: row.Struct, Fields: s.Columns}, read})
	}
	for _, name := range names[:2] {
		w := newWorld(f)
		record := w.written(name, allTypes, `{"d":1.5,"s":"a","day":1,"clock":1,"at":1,"l":[1],"m":{"a":1},"o":{"l":[{"s":["a"]}]}}`)
		f.Add([]byte(record[5:]))
		add(w, name, record[:5], allTypes)
		add(w, name, record[:5], "o VARCHAR, d VARCHAR")
	}
	a, p := newWorld(f), newWorld(f)
	add(a, "AVRO", a.given(schema.Avro, avroTree), "n INT, children ARRAY<STRUCT<n INT>>")
	add(p, "PROTOBUF", p.given(schema.Protobuf, protobufOrder), protobufColumns)
	f.Fuzz(func(t *testing.T, payload []byte) {
		for _, target := range targets {
			r := make(row.Row, len(target.row.Fields))
			if target.read(append([]byte(target.header), payload...), r) == nil && !json.Valid(row.AppendJSON(nil, target.row, row.Pack(r...))) {
				t.Errorf("read as %+v", r)
			}
		}
	})
}
