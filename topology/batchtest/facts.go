package batchtest

import (
	"context"
	"fmt"
	"slices"
	"sort"

	"pgregory.net/rapid"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// fact is one record as the batch evaluator sees it.
type fact struct {
	key  string
	v    int64
	null bool
	ms   int64
	at   int // in the order of arrival, over both topics
}

// MaxDisorder is how much older than the latest record a record may be, in milliseconds. Windows and joins have that much grace,
// so that nothing is late.
const MaxDisorder = 20

var keyNames = []string{"a", "bb", "ccc", "d", ""}

// drawFacts makes records whose times go up, with disorder.
func drawFacts(t *rapid.T, label string, nulls bool) []fact {
	var facts []fact
	latest := int64(100)
	for range rapid.IntRange(0, 40).Draw(t, label) {
		latest += rapid.Int64Range(0, 15).Draw(t, "step")
		facts = append(facts, fact{
			key:  rapid.SampledFrom(keyNames).Draw(t, "key"),
			v:    rapid.Int64Range(0, 9).Draw(t, "value"),
			null: nulls && rapid.IntRange(0, 5).Draw(t, "null") == 0,
			ms:   latest - rapid.Int64Range(0, MaxDisorder).Draw(t, "behind"),
		})
	}
	return facts
}

// stage is one stateless operator, on a stream and on a batch.
type stage struct {
	name  string
	apply func(s numbersStream) numbersStream
	batch func([]fact) []fact
}

type numbersStream = topology.Stream[string, int64]

func mapFacts(f func(fact) (fact, bool)) func([]fact) []fact {
	return func(in []fact) (out []fact) {
		for _, x := range in {
			if y, ok := f(x); ok {
				out = append(out, y)
			}
		}
		return out
	}
}

// stages are drawn for the first position before an ending; the first four also for the second.
var stages = slices.Concat(plainStages, windowStages, joinStages, globalStages, asyncStages)

var plainStages = []stage{
	{"nothing", func(s numbersStream) numbersStream { return s }, func(f []fact) []fact { return f }},
	{"filter", func(s numbersStream) numbersStream {
		return s.Filter(func(_ string, v int64) bool { return v%3 != 0 })
	}, mapFacts(func(f fact) (fact, bool) { return f, f.v%3 != 0 })},
	{"mapValues", func(s numbersStream) numbersStream {
		return topology.MapValues(s, func(v int64) int64 { return v * 2 })
	}, mapFacts(func(f fact) (fact, bool) { f.v *= 2; return f, true })},
	{"selectKey", func(s numbersStream) numbersStream { return topology.SelectKey(keyed(s), serde.String, byValue) },
		mapFacts(func(f fact) (fact, bool) { f.key = byValue(f.key, f.v); return f, true })},
	{"repartition", func(s numbersStream) numbersStream { return s.Repartition("spread") },
		func(f []fact) []fact { return f }},
}

// keyed drops the records with which tests close windows. They have neither key nor value, and with a key they would be deletions.
func keyed(s numbersStream) numbersStream {
	return topology.TryFilter(s, func(_ context.Context, r topology.Record[string, int64]) (bool, error) { return !r.NullKey, nil })
}

func byValue(k string, v int64) string { return fmt.Sprint(len(k), "-", v%4) }

// merged is the facts of both topics in one order of arrival, by the latest time before them.
func merged(l, r []fact) (order []bool) {
	type at struct {
		ms   int64
		left bool
	}
	var all []at
	for _, side := range []struct {
		facts []fact
		left  bool
	}{{l, true}, {r, false}} {
		latest := int64(0)
		for _, f := range side.facts {
			latest = max(latest, f.ms)
			all = append(all, at{latest, side.left})
		}
	}
	sort.SliceStable(all, func(i, j int) bool { return all[i].ms < all[j].ms })
	for _, a := range all {
		order = append(order, a.left)
	}
	return order
}

// number notes which fact comes when.
func number(l, r []fact) {
	for i, left := range merged(l, r) {
		if left {
			l[0].at, l = i, l[1:]
		} else {
			r[0].at, r = i, r[1:]
		}
	}
}
