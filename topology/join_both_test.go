package topology_test

import (
	"context"
	"fmt"
	"maps"
	"testing"

	"pgregory.net/rapid"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

type textTable = topology.Table[string, string]

func bracketed(l, r topology.Opt[string]) string { return fmt.Sprint("(", l.Value, "|", r.Value, ")") }

// Goal: a record that changes both sides of a join is one change of the result, also a deletion. Method: a table and its filter.
func TestJoinTablesOfOneTable(t *testing.T) {
	r := newRig(t, func(b *topology.Builder) {
		all := topology.TableFrom(b, lefts, textStore("l"))
		topology.JoinTables(all, all.Filter(func(_, v string) bool { return v != "out" }), glue).ToStream().To(pairsOut)
	}, 1)
	for i, step := range [][2]string{
		{"x", "a=xx@0"}, {"y", "a=yy@1"}, {"", "a=null@2"}, {"z", "a=zz@3"}, {"out", "a=null@4"}, {"", ""},
	} {
		if step[0] == "" {
			tombstone(r, lefts, int64(i), "a")
		} else {
			send(r, lefts, int64(i), "a", step[0])
		}
		r.want(got(r, pairsOut), step[1])
	}
}

// modelled is a table, and what it holds when the two topics' tables hold l and r and nothing is held back.
type modelled struct {
	textTable
	rows func(l, r map[string]string) map[string]string
}

// drawTable makes a table of those that there are.
func drawTable(t *rapid.T, name string, all []modelled) modelled {
	x, y := all[rapid.IntRange(0, len(all)-1).Draw(t, "x")], all[rapid.IntRange(0, len(all)-1).Draw(t, "y")]
	by := func(table textTable, row func(x, y topology.Opt[string]) (string, bool)) modelled {
		return modelled{table, func(l, r map[string]string) map[string]string {
			xs, ys, out := x.rows(l, r), y.rows(l, r), map[string]string{}
			for _, k := range []string{"a", "b", "c"} {
				if v, ok := row(topology.Opt[string]{Value: xs[k], Ok: xs[k] != ""}, topology.Opt[string]{Value: ys[k], Ok: ys[k] != ""}); ok {
					out[k] = v
				}
			}
			return out
		}}
	}
	type opt = topology.Opt[string]
	even := func(_, v string) bool { return v[len(v)/2]%2 == 0 }
	switch rapid.IntRange(0, 5).Draw(t, "operator") {
	case 0:
		return by(x.Filter(even), func(x, _ opt) (string, bool) { return x.Value, x.Ok && even("", x.Value) })
	case 1:
		return modelled{x.ToStream().ToTable(textStore(name)), x.rows}
	case 2:
		return modelled{x.WithValue(serde.String).Suppress(name, topology.UntilTimeLimit(3*ms)), x.rows}
	case 3:
		return by(topology.JoinTables(x.textTable, y.textTable, glue),
			func(x, y opt) (string, bool) { return glue(x.Value, y.Value), x.Ok && y.Ok })
	case 4:
		return by(topology.LeftJoinTables(x.textTable, y.textTable, glueLeft),
			func(x, y opt) (string, bool) { return glueLeft(x.Value, y.Value, y.Ok), x.Ok })
	}
	return by(topology.OuterJoinTables(x.textTable, y.textTable, bracketed),
		func(x, y opt) (string, bool) { return bracketed(x, y), x.Ok || y.Ok })
}

// Goal: however joins of tables share what is before them, an aggregate after them takes out what it has brought in. Method:
// random tables of tables, whose rows are counted by key and value; some records are tried again. In the end each row counts once.
func TestJoinsOfRelatedTables(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var all []modelled
		failures := 0
		rig := newRig(t, func(b *topology.Builder) {
			l, r := bothTables(b)
			all = []modelled{
				{r, func(_, r map[string]string) map[string]string { return r }},
				{l, func(l, _ map[string]string) map[string]string { return l }},
			}
			for i := range 6 {
				all = append(all, drawTable(t, fmt.Sprint("t", i), all))
			}
			for i, m := range all {
				topology.GroupTableBy(m.textTable, serde.String, func(k, v string) (string, string) { return fmt.Sprint(i, k, v), v }).
					Count(topology.KV(fmt.Sprint("n", i), serde.String, serde.Int64)).ToStream().To(rowCounts)
			}
			lengths := topology.MapValues(all[rapid.IntRange(0, 7).Draw(t, "fails")].ToStream(), func(v string) int64 { return int64(len(v)) })
			stubborn(&failures, lengths).ForEach(func(string, int64) {})
		}, 1)
		tables := []map[string]string{{}, {}}
		for i := range int64(20) {
			side, k := rapid.IntRange(0, 1).Draw(t, "side"), rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "key")
			to := []topology.Topic[string, string]{lefts, rights}[side]
			failures = rapid.IntRange(0, 1).Draw(t, "failures")
			if v := rapid.SampledFrom([]string{"1", "2", ""}).Draw(t, "value"); v == "" {
				tombstone(rig, to, i, k)
				delete(tables[side], k)
			} else {
				send(rig, to, i, k, v)
				tables[side][k] = v
			}
		}
		for i := range int64(len(all)) { // which lets go what is held back
			tombstone(rig, lefts, 100+10*i, "none")
			tombstone(rig, rights, 100+10*i, "none")
		}
		counts, want := map[string]int64{}, map[string]int64{}
		for _, rec := range rig.out[rowCounts.Name] {
			counts[string(rec.Key)], _ = serde.Int64.Decode(rec.Value, serde.Info{})
		}
		maps.DeleteFunc(counts, func(_ string, n int64) bool { return n == 0 })
		for i, m := range all {
			for k, v := range m.rows(tables[0], tables[1]) {
				want[fmt.Sprint(i, k, v)] = 1
			}
		}
		if !maps.Equal(counts, want) {
			t.Fatalf("got      %v\nexpected %v", counts, want)
		}
	})
}

var rowCounts = topology.NewTopic("row-counts", serde.String, serde.Int64)

// Goal: a join of final results gives each window once, also where their rows expire with the same move of stream time, and when the
// record is tried again. Method: a final count, joined with a final sum and with one that is suppressed.
func TestJoinOfFinalResults(t *testing.T) {
	for _, suppressed := range []bool{false, true} {
		failures := 0
		r := newRig(t, func(b *topology.Builder) {
			g, w := topology.From(b, payments).GroupByKey(), topology.Tumbling(10*ms).Retention(10*ms)
			add := func(_ context.Context, r topology.Record[string, int64], sum int64) (int64, error) {
				return sum + r.Value, nil
			}
			sum := func(opts ...topology.Option) topology.Table[topology.Windowed[string], int64] {
				store := topology.WindowKV("sums", serde.String, serde.Int64)
				return topology.TryAggregateWindowed(g, w, func() int64 { return 0 }, add, store, opts...).Table
			}
			var sums topology.Table[topology.Windowed[string], int64]
			if suppressed {
				sums = sum().Suppress("held", topology.UntilWindowsClose())
			} else {
				sums = sum(topology.EmitFinal())
			}
			counts := topology.CountWindowed(g, w, perKey, topology.EmitFinal())
			stubborn(&failures, topology.JoinTables(counts.Table, sums, func(n, sum int64) int64 { return 100*n + sum }).ToStream()).To(windowed)
		}, 1)
		send(r, payments, 1, "a", 3)
		send(r, payments, 2, "a", 4)
		failures = 1
		send(r, payments, 11, "b", 5)
		r.want(got(r, windowed), "a[0,10)=207@2")
		send(r, payments, 500, "b", 6)
		r.want(got(r, windowed), "b[10,20)=105@11")
	}
}
