package sql

import (
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// planTrial makes the settings, the table and the records of one seed.
type planTrial struct{ *rand.Rand }

func oneOf[T any](g planTrial, among ...T) T { return among[g.IntN(len(among))] }

func (g planTrial) oneIn(n int) bool { return g.IntN(n) == 0 }

type typeNames struct{ Conn }

func (typeNames) Type(c Column, _ int) string { return fmt.Sprint(c) }

func (g planTrial) sink() *sink {
	info := connect.TopicInfo{Compacted: g.oneIn(4), Stream: g.oneIn(8)}
	return &sink{
		db: session{Dialect: &Dialect{Fold: g.oneIn(3), NaN: g.oneIn(2), NameBytes: 63, Widen: oneOf(g, "", "{}")}, conn: typeNames{}},
		task: connect.Task{Topic: func(name string) (connect.TopicInfo, bool) {
			return map[string]connect.TopicInfo{"t": info}[name], true
		},
			Config: connect.Config{
				"delete.enabled": "true", "insert.mode": oneOf(g, "", "", "", "insert", "upsert", "update"),
				"pk.mode": oneOf(g, "", "", "", "none", "kafka", "record_key", "record_value"),
			}},
		keyFields: oneOf(g, nil, nil, nil, []string{"a"}, []string{"b", "a", "c"}), only: oneOf(g, nil, nil, map[string]bool{"c": true}),
		lower: g.oneIn(5), warnings: map[string]string{}, buffers: new(buffers),
	}
}

func (g planTrial) column(name string, kind Kind) declared {
	c := Column{Name: name, Kind: kind, Array: g.oneIn(30), Precision: oneOf(g, 0, 0, 5), Scale: g.IntN(3)}
	return declared{Column: c, length: oneOf(g, 0, 0, 3), digits: oneOf(g, -1, 3, 6)}
}

// value has the types and the logical names that JSON, Avro and Protobuf give.
func (g planTrial) value() data.Value {
	n := oneOf[int64](g, 0, 1, -1) * (oneOf(g, g.Int64()>>g.IntN(64), math.MaxInt16, math.MaxInt32, math.MaxInt64) + g.Int64N(2))
	at := time.Unix(n%4e11, oneOf(g, 0, 12e7, g.Int64N(1e9))).UTC()
	v := data.Value{Tree: oneOf[any](g, nil, n, n, int32(n), int16(n), int8(n), n > 0, float32(n)/8, float64(n)*math.Pow10(g.IntN(40)-25),
		oneOf(g, math.NaN(), math.Inf(1), math.Copysign(0, -1), 1.5), data.Decimal{Unscaled: big.NewInt(n), Scale: oneOf(g, -400, -1, 0, 2, 9)},
		at, at.Format(time.RFC3339Nano), oneOf(g, "", "äöü", "true", " 12", "25:00:01.1234", "infinity"), []byte("1"), []any{n})}
	if g.oneIn(2) {
		v.Schema = &data.Schema{Name: oneOf(g, "", data.NameDate, data.NameDays, data.NameTime, data.NameMicroTime, data.NameMicroTimestamp,
			data.NameNanoTimestamp, data.NameZonedTimestamp, data.NameJSON, data.NameDecimal, nameVariableDecimal, nameBits, nameMicroDuration)}
	}
	return v
}

// object has a field for each letter.
func (g planTrial) object(names string) data.Value {
	o, s := data.Object{}, &data.Schema{Type: data.TypeStruct}
	for _, name := range names {
		v := g.value()
		if g.oneIn(40) {
			v.Tree = change.Unavailable
		}
		o = append(o, data.Member{Name: string(name), Value: v.Tree})
		s.Fields = append(s.Fields, data.Field{Name: string(name), Schema: v.Schema})
	}
	return data.Value{Schema: s, Tree: o}
}

// record takes each trait from usual, with a few exceptions.
func (g planTrial) record(usual planTrial) *connect.Record {
	trait := func(among ...string) string {
		if chosen := oneOf(usual, among...); !g.oneIn(12) {
			return chosen
		}
		return oneOf(g, among...)
	}
	r := &connect.Record{Value: g.object(trait("abc", "abc", "cba", "bc", "Abc", "aAc", "abcd"))}
	r.Place.Topic, r.Place.Offset = trait("t", "u"), record.Offset(g.Int64())
	switch key := trait("a", "a", "a", "A", "ab", "ba", "b", "", "scalar", "null"); key {
	case "scalar":
		r.Key = g.value()
	case "null":
	default:
		r.Key = g.object(key)
	}
	if op := trait("", "", "c", "c", "u", "d"); op != "" {
		r.Value = data.Value{
			Schema: &data.Schema{Fields: []data.Field{{Name: "after", Schema: r.Value.Schema}}},
			Tree:   data.Object{{Name: "after", Value: r.Value.Tree}, {Name: "op", Value: op}, {Name: "before", Value: g.object("ab").Tree}},
		}
	}
	r.Headers = []record.Header{{Key: trait("", origin.Header), Value: []byte("db:log@1.1.1")}}
	if g.oneIn(20) {
		r.Headers = append(r.Headers, record.Header{Key: change.HeaderExact, Value: []byte(`{"after":{"c":{"text":"NaN"}}}`)})
	}
	return r
}

// outcomes describes each edit of a seed, and counts those with a plan. compile may return nil.
func outcomes(t *testing.T, seed uint64, compile func(*sink, *edit, *table) *plan) (all []string, planned int) {
	g := planTrial{rand.New(rand.NewPCG(seed, 0))}
	s, to := g.sink(), &target{}
	if s.task.Config["pk.mode"] == "kafka" {
		s.keyFields = nil
	}
	into := &table{key: oneOf(g, nil, []string{"a"}, []string{"a"}, []string{"a", "b"}), own: g.oneIn(2), noUpsert: g.oneIn(8)}
	into.generated = map[string]bool{"b": g.oneIn(8)}
	into.columns = map[string]declared{"a": g.column("a", UUID), "b": g.column("b", UUID), "c": g.column("c", Kind(g.IntN(int(Any)+1)))}
	for i := range 30 {
		if err := s.addEdits(to, g.record(planTrial{rand.New(rand.NewPCG(seed, 1))}), i); err != nil {
			t.Fatal(err)
		}
	}
	var plans []*plan
	for i := range to.edits {
		var err error
		e := &to.edits[i]
		if s.decideByPlan(e, plans) {
			planned++
		} else if err = s.decide(e, into); err == nil {
			if p := compile(s, e, into); p != nil {
				plans = append(plans, p)
			}
		}
		if err == nil {
			err = s.fit(e, into)
		}
		if err != nil {
			e.columns, e.cells = nil, nil
		}
		all = append(all, fmt.Sprintf("%T %#v %v", err, e.cells,
			[]any{err, e.verb, e.keys, e.ownKeys, e.otherKey, namesOf(e.fields), e.columns, e.differences, s.warnings}))
	}
	return all, planned
}

func noPlan(*sink, *edit, *table) *plan { return nil }

// Goal: plans give the verbs, keys, cells, errors and warnings of the general path. Method: random settings, tables and records, both ways.
func TestPlansEqualTheGeneralPath(t *testing.T) {
	const seeds = 1500
	total := 0
	for seed := range uint64(seeds) {
		want, _ := outcomes(t, seed, noPlan)
		got, planned := outcomes(t, seed, (*sink).compile)
		total += planned
		for i := range want {
			if got[i] != want[i] {
				t.Fatalf("seed %d, edit %d:\n got %s\nwant %s", seed, i, got[i], want[i])
			}
		}
	}
	if total < seeds {
		t.Errorf("only %d edits had a plan", total)
	}
}

// Goal: that comparison finds a wrong conversion. Method: one that checks no range.
func TestPlansControl(t *testing.T) {
	for seed := range uint64(1500) {
		want, _ := outcomes(t, seed, noPlan)
		got, _ := outcomes(t, seed, func(s *sink, e *edit, into *table) *plan {
			p := s.compile(e, into)
			if p != nil && p.columns[len(p.columns)-1] == "c" && into.columns["c"].Kind == Int32 {
				p.converts[len(p.columns)-1] = wholeUpTo(math.MaxInt64)
			}
			return p
		})
		if !slices.Equal(got, want) {
			return
		}
	}
	t.Error("no seed differs")
}

// Goal: a conversion takes only what the general path takes without a warning, and gives its cell. Method: random values for each kind.
func TestConversionsEqualTheGeneralPath(t *testing.T) {
	g := planTrial{rand.New(rand.NewPCG(1, 2))}
	for range 100 {
		s := g.sink()
		for range 1000 {
			c, v, e := g.column("c", Kind(g.IntN(int(Any)+1))), g.value(), &edit{isChange: true, target: &target{}}
			got := s.db.conversionFor(c)(v)
			if got == nil || !isPlain(v) {
				continue
			}
			if want, err := s.cell(e, field{value: v}, c, &table{}); got != want || err != nil || e.differences != nil {
				t.Fatalf("%#v for %+v gives %#v, want %#v: %v %v", v.Tree, c, got, want, err, e.differences)
			}
			if at, ok := v.Time(); ok && c.Kind == Zoned && at.Year() > 0 && at.Year() < 1e4 && got != at.Format(timestampLayout) {
				t.Fatalf("%v is written as %s", at, got)
			}
		}
	}
}
