package expr

import (
	"cmp"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// aggregateOver binds a call over the columns of sample, and returns it with an empty state.
func (b *bench) aggregateOver(t *testing.T, call string) (Aggregate, row.Row) {
	a, err := BindAggregate(b.parse(t, call).(*syntax.Call), b.Scope)
	if err != nil {
		t.Fatal(call, err)
	}
	return a, make(row.Row, a.Width)
}

// Goal: merging two states equals adding all rows to one. Method: seeded rows, cut at several places, with and without origins.
func TestMerge(t *testing.T) {
	random, b := rand.New(rand.NewPCG(1, 2)), dialectBench(t, syntax.KSQL)
	rows := make([]row.Row, 2400)
	for i := range rows {
		n := random.Int64N(50)
		rows[i] = row.Row{row.FromInt(n), row.FromInt(random.Int64()), row.FromFloat(float64(n) / 4), row.FromText(smallText(n, 2))}
	}
	for i, call := range strings.Fields(`latest_by_offset(d,3) latest_by_offset(i) earliest_by_offset(i,3) earliest_by_offset(i) count(*)
		sum(i) avg(amount) sum(d) avg(price) min(i) max(d) stddev_samp(d) count_distinct(i) count_distinct(amount) collect_list(i)
		collect_set(i) topk(amount,3) histogram(i) arg_max(amount,i) any_value(i)`) {
		if b.Origin = nil; i == 0 {
			b.Origin = func() Origin { return Origin{b.compile(t, "i % 2"), Column(1, typeBigInt), Column(1, typeBigInt)} }
		}
		var want row.Value
		for _, cut := range []int{len(rows), 0, 100, 1200, 2300} {
			a, state := b.aggregateOver(t, call)
			later := slices.Clone(state)
			for _, r := range rows[:cut] {
				a.Add(state, r)
			}
			for _, r := range rows[cut:] {
				a.Add(later, r)
			}
			want = cmp.Or(want, a.Result(state))
			a.Merge(state, later)
			if got := a.Result(state); got != want && (call != "stddev_samp(d)" || math.Abs(got.Float()-want.Float()) > 1e-9) {
				t.Errorf("%s, cut at %d: %v; want %v", call, cut, got, want)
			}
		}
	}
}

// Goal: a sum of DOUBLEs is the correctly rounded sum of the rows that are present. Method: seeded additions and removals of values
// of all magnitudes, against big.Rat.
func TestFloatSumIsExact(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	a, state := dialectBench(t, syntax.Postgres).aggregateOver(t, "sum(d)")
	var present []float64
	exact := new(big.Rat)
	for range 3000 {
		if at := random.IntN(8); at < len(present) {
			a.Remove(state, row.Row{2: row.FromFloat(present[at])})
			exact.Sub(exact, new(big.Rat).SetFloat64(present[at]))
			present = slices.Delete(present, at, at+1)
		} else {
			f := math.Ldexp(2*random.Float64()-1, []int{0, 0, 30, 60, -1060, 1024, random.IntN(2000) - 1000}[random.IntN(7)])
			a.Add(state, row.Row{2: row.FromFloat(f)})
			exact.Add(exact, new(big.Rat).SetFloat64(f))
			present = append(present, f)
		}
		want, _ := exact.Float64()
		if got := a.Result(state); got.Set != (len(present) > 0 && finite(want)) || got.Set && got.Float() != want {
			t.Fatalf("the sum of %v is %v; want %v", present, got.Float(), want)
		}
	}
}

// Goal: a holistic aggregate never drops values in silence. Method: more than its state holds, which a Collector must still take.
func TestHolisticLimit(t *testing.T) {
	b := dialectBench(t, syntax.Postgres)
	a, state := b.aggregateOver(t, "string_agg(repeat('x', 999), ',')")
	collector := a.NewCollector()
	args, _ := a.Inputs(nil, b.row)
	for range 12_000 {
		collector.Add(args)
		a.AddArgs(state, args)
	}
	if n := len(collector.Result().Text); n != 12_000*1000-1 || collector.Bytes() < n {
		t.Errorf("the collector gives %d bytes, and accounts for %d", n, collector.Bytes())
	}
	if got := b.told(a.Type, a.Result(state)); got != "VARCHAR NULL !1: "+whyCollected {
		t.Errorf("the state gives %.100s", got)
	}
}

// Goal: Add, which does not convert integers to NUMERIC, stores what AddArgs does. Method: seeded values around the limits of a BIGINT.
func TestIntegerSumKeepsItsState(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	a, got := dialectBench(t, syntax.Postgres).aggregateOver(t, "sum(amount)")
	want := slices.Clone(got)
	for i := range 3000 {
		if i%5 == 0 {
			clear(got)
			clear(want)
		}
		r := row.Row{1: row.FromInt([]int64{0, 1, -1, math.MinInt64, math.MaxInt64, -math.MaxInt64}[random.IntN(6)])}
		args, _ := a.Inputs(nil, r)
		a.AddArgs(want, args)
		if a.Add(got, r); !slices.Equal(got, want) {
			t.Fatalf("after %d: %v; want %v", r[1].Int(), got, want)
		}
	}
}
