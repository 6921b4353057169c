package batchtest

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

var moreJoinEndings = []ending{
	{name: "outerJoinStream", lasting: true, apply: func(l, r numbersStream, grace time.Duration) {
		shownCounts(topology.OuterJoinStream(l, r, topology.Within(15*ms).Grace(grace), "j", func(l, r topology.Opt[int64]) string {
			if !l.Ok {
				return fmt.Sprint("right ", r.Value)
			}
			return fmt.Sprint(l.Value, r.Value, r.Ok)
		}))
	}, batch: outerPairs},
	{name: "joinForeign", apply: func(l, r numbersStream, _ time.Duration) {
		shownTable(topology.JoinForeign(l.ToTable(kv("l")), r.ToTable(kv("r")), named, func(l, r int64) int64 {
			return pairUp(some(l), some(r))
		}, kv("s")))
	}, batch: func(l, r []fact) Result { return shownSums(foreignPairs(newest(l), newest(r), false)) }},
	{name: "regroupedForeign", apply: func(l, r numbersStream, _ time.Duration) {
		wide := r.Repartition("wide", topology.Partitions(5)).ToTable(kv("r"))
		joined := topology.LeftJoinForeign(l.ToTable(kv("l")), wide, named, leftPair, kv("joined"))
		shownTable(topology.GroupTableBy(joined, serde.String, byLength).Reduce(plus, minus, kv("s")).
			Filter(func(_ string, v int64) bool { return v != 0 }))
	}, batch: func(l, r []fact) Result {
		sums := map[string]int64{}
		for k, v := range foreignPairs(newest(l), newest(r), true) {
			sums[fmt.Sprint(len(k))] += v
		}
		return shownSums(sums)
	}},
	{name: "selfJoinForeign", apply: func(l, _ numbersStream, _ time.Duration) {
		t := l.ToTable(kv("l"))
		once := topology.LeftJoinForeign(t, t, named, leftPair, kv("once"))
		shownTable(topology.LeftJoinForeign(t, once, named, leftPair, kv("twice")))
	}, batch: func(l, _ []fact) Result {
		t := newest(l)
		return shownSums(foreignPairs(t, foreignPairs(t, t, true), true))
	}},
	{name: "versionedTable", apply: func(l, _ numbersStream, grace time.Duration) { shownTable(l.ToTable(versioned("s", grace))) },
		batch: func(l, _ []fact) Result {
			out := Result{}
			for _, x := range l {
				if v, ok := heldAt(l, x.key, 1<<40); ok {
					out[x.key] = fmt.Sprint(v)
				}
			}
			return out
		}},
	// Without a grace the result depends on the order of arrival over both topics, which a replay need not keep.
	{name: "joinAsOf", lasting: true, apply: func(l, r numbersStream, grace time.Duration) {
		shownCounts(topology.LeftJoinTable(l, r.ToTable(versioned("final", grace)), func(l, r int64, ok bool) string {
			return fmt.Sprint(l, r, ok)
		}, topology.JoinGrace(grace)))
	}, batch: lookUpsAsOf},
}

// sameWithin is how near duplicates are, in milliseconds: more than the disorder, so that none is late.
const sameWithin = MaxDisorder + 5

var joinStages = []stage{
	{"deduplicate", func(s numbersStream) numbersStream { return s.Deduplicate(sameWithin*ms, kv("seen")) },
		firsts(func(f fact) (string, bool) { return f.key, true })},
	{"deduplicateBy", func(s numbersStream) numbersStream {
		return topology.DeduplicateBy(s, named, sameWithin*ms, kv("seen"))
	},
		firsts(func(f fact) (string, bool) { return named(f.key, f.v) })},
}

// firsts keeps the facts that have no id, and those that are near no fact with their id that was kept before.
func firsts(idOf func(fact) (string, bool)) func([]fact) []fact {
	return func(in []fact) (out []fact) {
		kept := map[string][]int64{}
		for _, x := range in {
			id, ok := idOf(x)
			near := false
			for _, at := range kept[id] {
				near = near || ok && max(at-x.ms, x.ms-at) <= sameWithin
			}
			if !near {
				if out = append(out, x); ok {
					kept[id] = append(kept[id], x.ms)
				}
			}
		}
		return out
	}
}

func outerPairs(l, r []fact) Result {
	out, alone := pairCounts(l, r, true), map[string]int64{}
	for _, y := range r {
		met := y.null
		for _, x := range l {
			met = met || x.key == y.key && !x.null && max(x.ms-y.ms, y.ms-x.ms) <= 15
		}
		if !met {
			alone[fmt.Sprint(y.key, ": right ", y.v)]++
		}
	}
	for k, n := range alone {
		out[k] = fmt.Sprint(n)
	}
	return out
}

// named is the key that a value names; some name none.
func named(_ string, v int64) (string, bool) {
	if i := int(v % 6); i < len(keyNames) {
		return keyNames[i], true
	}
	return "", false
}

func leftPair(l, r int64, ok bool) int64 {
	return pairUp(some(l), topology.Opt[int64]{Value: r, Ok: ok})
}

// foreignPairs joins each left row with the right one that it names.
func foreignPairs(l, r map[string]int64, left bool) map[string]int64 {
	out := map[string]int64{}
	for k, lv := range l {
		var rv int64
		name, ok := named(k, lv)
		if ok {
			rv, ok = r[name]
		}
		if ok || left {
			out[k] = leftPair(lv, rv, ok)
		}
	}
	return out
}

func versioned(name string, history time.Duration) topology.Store[string, int64] {
	return topology.VersionedKV(name, serde.String, serde.Int64, history)
}

// heldAt is the value of the latest fact of a key up to a time; of several with one time, the one that came last.
func heldAt(facts []fact, key string, ms int64) (v int64, ok bool) {
	last := fact{null: true}
	for _, y := range facts {
		if y.key == key && last.ms <= y.ms && y.ms <= ms {
			last = y
		}
	}
	if last.null {
		return 0, false
	}
	return last.v, true
}

// lookUpsAsOf counts what each left fact finds as of its time.
func lookUpsAsOf(l, r []fact) Result {
	counts := map[string]int64{}
	for _, x := range l {
		if v, ok := heldAt(r, x.key, x.ms); !x.null {
			counts[fmt.Sprint(x.key, ": ", fmt.Sprint(x.v, v, ok))]++
		}
	}
	return shownSums(counts)
}
