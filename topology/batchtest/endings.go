package batchtest

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Result is a final table: what the last record of each key says.
type Result map[string]string

// ending is the final stateful operator. It writes to Finals, and its batch form computes the expected contents.
type ending struct {
	name  string
	apply func(l, r numbersStream, grace time.Duration)
	batch func(l, r []fact) Result

	global func(l numbersStream, t topology.GlobalTable[string, int64]) // in the place of apply: the right facts are a global table

	lasting bool // it emits results only when stream time has moved on
	racing  bool // its results depend on whether a left or a right fact is taken first
}

// Finals is where every scenario writes its table.
var Finals = topology.NewTopic("finals", serde.String, serde.String)

func shownTable(t topology.Table[string, int64]) {
	topology.MapTableValues(t, func(v int64) string { return fmt.Sprint(v) }).ToStream().To(Finals)
}

func shownWindows(s topology.Stream[topology.Windowed[string], int64]) {
	topology.Map(s, func(w topology.Windowed[string], v int64) (string, string) {
		return fmt.Sprint(w.Key, "@", w.Start.UnixMilli()), fmt.Sprint(v)
	}).To(Finals)
}

// fold runs over the facts that have a value, by key.
func fold(facts []fact, keys func(fact) []string, f func(sum int64, has bool, v int64) int64) Result {
	sums, out := map[string]int64{}, Result{}
	for _, x := range facts {
		if x.null {
			continue
		}
		for _, k := range keys(x) {
			sum, has := sums[k]
			sums[k] = f(sum, has, x.v)
			out[k] = fmt.Sprint(sums[k])
		}
	}
	return out
}

func own(f fact) []string { return []string{f.key} }

// windowsOf names the windows of a fact by search: all starts from 0 on.
func windowsOf(size, advance int64) func(fact) []string {
	return func(f fact) (keys []string) {
		for start := int64(0); start <= f.ms; start += advance {
			if f.ms < start+size {
				keys = append(keys, fmt.Sprint(f.key, "@", start))
			}
		}
		return keys
	}
}

// newest is the table of a batch.
func newest(facts []fact) map[string]int64 {
	table := map[string]int64{}
	for _, f := range facts {
		if delete(table, f.key); !f.null {
			table[f.key] = f.v
		}
	}
	return table
}

func count(sum int64, _ bool, _ int64) int64 { return sum + 1 }
func add(sum int64, _ bool, v int64) int64   { return sum + v }

func kv(name string) topology.Store[string, int64] {
	return topology.KV(name, serde.String, serde.Int64)
}

const ms = time.Millisecond

var perKey = topology.WindowKV("per-key", serde.String, serde.Int64)

func plus(a, b int64) int64  { return a + b }
func minus(a, b int64) int64 { return a - b }

var endings = slices.Concat(plainEndings, aggregateEndings, joinEndings, chainedEndings,
	windowEndings, moreJoinEndings, globalEndings, asyncEndings)

var plainEndings = []ending{
	{name: "count", apply: func(l, _ numbersStream, _ time.Duration) { shownTable(l.GroupByKey().Count(kv("s"))) },
		batch: func(l, _ []fact) Result { return fold(l, own, count) }},
	{name: "reduce", apply: func(l, _ numbersStream, _ time.Duration) { shownTable(l.GroupByKey().Reduce(plus, kv("s"))) },
		batch: func(l, _ []fact) Result { return fold(l, own, add) }},
	{name: "groupBy", apply: func(l, _ numbersStream, _ time.Duration) {
		shownTable(topology.GroupBy(l, serde.String, byValue).Reduce(plus, kv("s")))
	}, batch: func(l, _ []fact) Result {
		return fold(l, func(f fact) []string { return []string{byValue(f.key, f.v)} }, add)
	}},
	{name: "tumbling", apply: func(l, _ numbersStream, grace time.Duration) {
		w := topology.Tumbling(25 * ms).Grace(grace)
		shownWindows(topology.CountWindowed(l.GroupByKey(), w, perKey).ToStream())
	}, batch: func(l, _ []fact) Result { return fold(l, windowsOf(25, 25), count) }},
	{name: "hopping", apply: func(l, _ numbersStream, grace time.Duration) {
		w := topology.Hopping(25*ms, 10*ms).Grace(grace)
		shownWindows(topology.ReduceWindowed(l.GroupByKey(), w, plus, perKey).ToStream())
	}, batch: func(l, _ []fact) Result { return fold(l, windowsOf(25, 10), add) }},
	{name: "groupTableBy", apply: func(l, _ numbersStream, _ time.Duration) {
		shownTable(topology.GroupTableBy(l.ToTable(kv("t")), serde.String, func(k string, v int64) (string, int64) {
			return byValue(k, v), v
		}).Reduce(plus, minus, kv("s")).Filter(func(_ string, v int64) bool { return v != 0 }))
	}, batch: func(l, _ []fact) Result {
		sums := map[string]int64{}
		for k, v := range newest(l) {
			sums[byValue(k, v)] += v
		}
		return shownSums(sums)
	}},
	{name: "joinTables", apply: func(l, r numbersStream, _ time.Duration) {
		shownTable(topology.OuterJoinTables(l.ToTable(kv("l")), r.ToTable(kv("r")), pairUp))
	}, batch: func(l, r []fact) Result {
		out, lt, rt := Result{}, newest(l), newest(r)
		for _, k := range slices.Concat(slices.Collect(maps.Keys(lt)), slices.Collect(maps.Keys(rt))) {
			lv, lok := lt[k]
			rv, rok := rt[k]
			left, right := topology.Opt[int64]{Value: lv, Ok: lok}, topology.Opt[int64]{Value: rv, Ok: rok}
			out[k] = fmt.Sprint(pairUp(left, right))
		}
		return out
	}},
	{name: "joinStream", apply: func(l, r numbersStream, g time.Duration) { shownPairs(l, r, false, g) },
		batch: func(l, r []fact) Result { return pairCounts(l, r, false) }},
	{name: "leftJoinStream", lasting: true, apply: func(l, r numbersStream, g time.Duration) { shownPairs(l, r, true, g) },
		batch: func(l, r []fact) Result { return pairCounts(l, r, true) }},
}

func shownSums(sums map[string]int64) Result {
	out := Result{}
	for k, v := range sums {
		if v != 0 {
			out[k] = fmt.Sprint(v)
		}
	}
	return out
}

func pairUp(l, r topology.Opt[int64]) int64 {
	v := int64(0)
	if l.Ok {
		v += 1000 + 10*l.Value
	}
	if r.Ok {
		v += 2000 + r.Value
	}
	return v
}

// shownPairs counts each pair of values that meet, by key.
func shownPairs(l, r numbersStream, left bool, grace time.Duration) {
	w := topology.Within(15 * ms).Grace(grace)
	var pairs topology.Stream[string, string]
	if left {
		pairs = topology.LeftJoinStream(l, r, w, "j",
			func(l, r int64, ok bool) string { return fmt.Sprint(l, r, ok) })
	} else {
		pairs = topology.JoinStream(l, r, w, "j", func(l, r int64) string { return fmt.Sprint(l, r, true) })
	}
	shownCounts(pairs)
}

func shownCounts(pairs topology.Stream[string, string]) {
	byPair := func(k, v string) string { return k + ": " + v }
	shownTable(topology.GroupBy(pairs, serde.String, byPair).Count(kv("s")))
}

func pairCounts(l, r []fact, left bool) Result {
	counts := map[string]int64{}
	for _, x := range l {
		met := x.null
		for _, y := range r {
			if x.key == y.key && !x.null && !y.null && x.ms-15 <= y.ms && y.ms <= x.ms+15 {
				met = true
				counts[fmt.Sprint(x.key, ": ", fmt.Sprint(x.v, y.v, true))]++
			}
		}
		if left && !met {
			counts[fmt.Sprint(x.key, ": ", fmt.Sprint(x.v, 0, false))]++
		}
	}
	return shownSums(counts)
}

// extremes is the least and the highest value so far; "" is none.
func extremes(_ string, v int64, so string) string {
	least, most := v, v
	if so != "" {
		if _, err := fmt.Sscanf(so, "%d..%d", &least, &most); err != nil {
			return err.Error()
		}
	}
	return fmt.Sprint(min(least, v), "..", max(most, v))
}

func noExtremes() string { return "" }

func highestOf(_ string, v, so int64) int64 { return max(v, so) }

func byLength(k string, n int64) (string, int64) { return fmt.Sprint(len(k)), n }

var aggregateEndings = []ending{
	{name: "aggregate", apply: func(l, _ numbersStream, _ time.Duration) {
		s := topology.KV("s", serde.String, serde.String)
		topology.Aggregate(l.GroupByKey(), noExtremes, extremes, s).ToStream().To(Finals)
	}, batch: func(l, _ []fact) Result {
		out := Result{}
		for _, x := range l {
			if !x.null {
				out[x.key] = extremes("", x.v, out[x.key])
			}
		}
		return out
	}},
	{name: "aggregateWindowed", apply: func(l, _ numbersStream, grace time.Duration) {
		w := topology.Tumbling(25 * ms).Grace(grace)
		begin := func() int64 { return 0 }
		shownWindows(topology.AggregateWindowed(l.GroupByKey(), w, begin, highestOf, perKey).ToStream())
	}, batch: func(l, _ []fact) Result {
		return fold(l, windowsOf(25, 25), func(sum int64, _ bool, v int64) int64 { return max(sum, v) })
	}},
	{name: "finalWindows", lasting: true, apply: func(l, _ numbersStream, grace time.Duration) {
		w := topology.Hopping(25*ms, 10*ms).Grace(grace)
		store := topology.WindowKV("final", serde.String, serde.Int64)
		shownWindows(topology.CountWindowed(l.GroupByKey(), w, store, topology.EmitFinal()).ToStream())
	}, batch: func(l, _ []fact) Result { return fold(l, windowsOf(25, 10), count) }},
}

var joinEndings = []ending{
	{name: "innerJoinTables", apply: func(l, r numbersStream, _ time.Duration) {
		shownTable(topology.JoinTables(l.ToTable(kv("l")), r.ToTable(kv("r")), func(l, r int64) int64 {
			return pairUp(some(l), some(r))
		}))
	}, batch: func(l, r []fact) Result { return tablePairs(l, r, func(lok, rok bool) bool { return lok && rok }) }},
	{name: "leftJoinTables", apply: func(l, r numbersStream, _ time.Duration) {
		shownTable(topology.LeftJoinTables(l.ToTable(kv("l")), r.ToTable(kv("r")), func(l, r int64, ok bool) int64 {
			return pairUp(some(l), topology.Opt[int64]{Value: r, Ok: ok})
		}))
	}, batch: func(l, r []fact) Result { return tablePairs(l, r, func(lok, _ bool) bool { return lok }) }},
	{name: "joinTable", racing: true, apply: func(l, r numbersStream, _ time.Duration) {
		shownCounts(topology.JoinTable(l, r.ToTable(kv("r")), func(l, r int64) string {
			return fmt.Sprint(l, r, true)
		}))
	}, batch: func(l, r []fact) Result { return lookUps(l, r, false) }},
	{name: "leftJoinTable", racing: true, apply: func(l, r numbersStream, _ time.Duration) {
		shownCounts(topology.LeftJoinTable(l, r.ToTable(kv("r")), func(l, r int64, ok bool) string {
			return fmt.Sprint(l, r, ok)
		}))
	}, batch: func(l, r []fact) Result { return lookUps(l, r, true) }},
}

func some(v int64) topology.Opt[int64] { return topology.Opt[int64]{Value: v, Ok: true} }

// tablePairs joins the tables of two batches.
func tablePairs(l, r []fact, keep func(lok, rok bool) bool) Result {
	out, lt, rt := Result{}, newest(l), newest(r)
	for _, f := range slices.Concat(l, r) {
		lv, lok := lt[f.key]
		rv, rok := rt[f.key]
		if keep(lok, rok) {
			out[f.key] = fmt.Sprint(pairUp(
				topology.Opt[int64]{Value: lv, Ok: lok}, topology.Opt[int64]{Value: rv, Ok: rok}))
		}
	}
	return out
}

// lookUps counts what each left fact finds in the table of those right facts that came before it.
func lookUps(l, r []fact, left bool) Result {
	counts := map[string]int64{}
	for _, x := range l {
		before := slices.DeleteFunc(slices.Clone(r), func(y fact) bool { return y.at > x.at })
		v, ok := newest(before)[x.key]
		if !x.null && (ok || left) {
			counts[fmt.Sprint(x.key, ": ", fmt.Sprint(x.v, v, ok))]++
		}
	}
	return shownSums(counts)
}

var chainedEndings = []ending{
	{name: "countTwice", apply: func(l, _ numbersStream, _ time.Duration) {
		updates := l.GroupByKey().Count(kv("s")).ToStream()
		shownTable(topology.GroupBy(updates, serde.String, func(_ string, n int64) string {
			return fmt.Sprint(n % 3)
		}).Count(kv("twice")))
	}, batch: func(l, _ []fact) Result {
		counts, twice := map[string]int64{}, map[string]int64{}
		for _, x := range l {
			if !x.null {
				counts[x.key]++
				twice[fmt.Sprint(counts[x.key]%3)]++
			}
		}
		return shownSums(twice)
	}},
	{name: "regroupedCounts", apply: func(l, _ numbersStream, _ time.Duration) {
		counts := l.GroupByKey().Count(kv("s")).Filter(func(_ string, n int64) bool { return n%3 != 0 })
		shownTable(topology.GroupTableBy(counts, serde.String, byLength).Reduce(plus, minus, kv("sums")).
			Filter(func(_ string, v int64) bool { return v != 0 }))
	}, batch: func(l, _ []fact) Result {
		counts, sums := map[string]int64{}, map[string]int64{}
		for _, x := range l {
			if !x.null {
				counts[x.key]++
			}
		}
		for k, n := range counts {
			if n%3 != 0 {
				sums[fmt.Sprint(len(k))] += n
			}
		}
		return shownSums(sums)
	}},
	{name: "regroupedWindows", apply: func(l, _ numbersStream, grace time.Duration) {
		counts := topology.CountWindowed(l.GroupByKey(), topology.Hopping(25*ms, 10*ms).Grace(grace), perKey)
		byKey := topology.GroupTableBy(counts.Table, serde.String,
			func(w topology.Windowed[string], n int64) (string, int64) { return w.Key, n * n })
		shownTable(byKey.Reduce(plus, minus, kv("squares")))
	}, batch: func(l, _ []fact) Result {
		counts, squares := map[string]int64{}, map[string]int64{}
		for _, x := range l {
			for _, w := range windowsOf(25, 10)(x) {
				if !x.null {
					counts[w]++
					squares[x.key] += 2*counts[w] - 1
				}
			}
		}
		return shownSums(squares)
	}},
}
