package batchtest

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// gap is that of sessions, and how far the records of a sliding window are apart, in milliseconds.
const gap = 15

var perSession = topology.SessionKV("per-session", serde.String, serde.Int64)

func sessions(grace time.Duration) topology.SessionWindows {
	return topology.Sessions(gap * ms).Grace(grace)
}

func sliding(grace time.Duration) topology.Windows { return topology.Sliding(gap * ms).Grace(grace) }

var windowEndings = []ending{
	{name: "sessions", apply: func(l, _ numbersStream, grace time.Duration) {
		shownSessions(topology.ReduceSessions(l.GroupByKey(), sessions(grace), plus, perSession).Table)
	}, batch: func(l, _ []fact) Result { return fold(l, sessionsOf(l), add) }},
	{name: "finalSessions", lasting: true, apply: func(l, _ numbersStream, grace time.Duration) {
		timesGiven(topology.CountSessions(l.GroupByKey(), sessions(grace), perSession, topology.EmitFinal()).ToStream(), sessionName)
	}, batch: func(l, _ []fact) Result { return givenOnce(fold(l, sessionsOf(l), count)) }},
	{name: "regroupedSessions", apply: func(l, _ numbersStream, grace time.Duration) {
		counts := topology.CountSessions(l.GroupByKey(), sessions(grace), perSession)
		shownTable(topology.GroupTableBy(counts.Table, serde.String, func(_ topology.Session[string], n int64) (string, int64) {
			return fmt.Sprint(n), 1
		}).Reduce(plus, minus, kv("lengths")).Filter(func(_ string, n int64) bool { return n != 0 }))
	}, batch: func(l, _ []fact) Result { return tally(fold(l, sessionsOf(l), count)) }},
	{name: "sliding", apply: func(l, _ numbersStream, grace time.Duration) {
		shownWindows(topology.ReduceWindowed(l.GroupByKey(), sliding(grace), plus, perKey).ToStream())
	}, batch: func(l, _ []fact) Result { return fold(l, slidesOf(l), add) }},
	{name: "finalSliding", lasting: true, apply: func(l, _ numbersStream, grace time.Duration) {
		timesGiven(topology.CountWindowed(l.GroupByKey(), sliding(grace), perKey, topology.EmitFinal()).ToStream(), windowName)
	}, batch: func(l, _ []fact) Result { return givenOnce(fold(l, slidesOf(l), count)) }},
	{name: "suppressedSessions", lasting: true, apply: func(l, _ numbersStream, grace time.Duration) {
		counts := topology.CountSessions(l.GroupByKey(), sessions(grace), perSession)
		timesGiven(counts.Suppress("held", topology.UntilWindowsClose()).ToStream(), sessionName)
	}, batch: func(l, _ []fact) Result { return givenOnce(fold(l, sessionsOf(l), count)) }},
	{name: "suppressedTable", lasting: true, apply: func(l, _ numbersStream, _ time.Duration) {
		until := topology.UntilTimeLimit(40 * ms).EmitEarlyAbove(topology.BufferBound{Keys: 2})
		shownTable(l.ToTable(kv("t")).Suppress("held", until).Filter(func(_ string, v int64) bool { return v%3 != 0 }))
	}, batch: func(l, _ []fact) Result {
		table := newest(l)
		maps.DeleteFunc(table, func(_ string, v int64) bool { return v%3 == 0 })
		return shownSums(table)
	}},
	{name: "cogroup", apply: func(l, r numbersStream, _ time.Duration) { shownTable(bothSides(l, r).Aggregate(kv("s"))) },
		batch: func(l, r []fact) Result { return fold(weighed(l, r), own, add) }},
	{name: "cogroupSliding", apply: func(l, r numbersStream, grace time.Duration) {
		shownWindows(topology.CogroupWindowed(bothSides(l, r), sliding(grace), perKey).ToStream())
	}, batch: func(l, r []fact) Result { return fold(weighed(l, r), slidesOf(weighed(l, r)), add) }},
	{name: "cogroupSessions", apply: func(l, r numbersStream, grace time.Duration) {
		merge := func(_ string, a, b int64) int64 { return a + b }
		shownSessions(topology.CogroupSessions(bothSides(l, r), sessions(grace), merge, perSession))
	}, batch: func(l, r []fact) Result { return fold(weighed(l, r), sessionsOf(weighed(l, r)), add) }},
}

var windowStages []stage

func sessionName(s topology.Session[string]) string {
	return fmt.Sprint(s.Key, "@", s.Start.UnixMilli(), "-", s.End.UnixMilli())
}

func windowName(w topology.Windowed[string]) string {
	return fmt.Sprint(w.Key, "@", w.Start.UnixMilli())
}

func shownSessions(t topology.Table[topology.Session[string], int64]) {
	shown := topology.MapTableValues(t, func(v int64) string { return fmt.Sprint(v) }).ToStream()
	topology.SelectKey(shown, serde.String, func(s topology.Session[string], _ string) string { return sessionName(s) }).To(Finals)
}

// timesGiven counts how often each result is emitted.
func timesGiven[K any](s topology.Stream[K, int64], name func(K) string) {
	shownTable(topology.GroupBy(s, serde.String, func(k K, v int64) string { return fmt.Sprint(name(k), "=", v) }).Count(kv("given")))
}

func givenOnce(results Result) Result {
	out := Result{}
	for k, v := range results {
		out[k+"="+v] = "1"
	}
	return out
}

// tally counts the rows of each value.
func tally(table Result) Result {
	counts := map[string]int64{}
	for _, v := range table {
		counts[v]++
	}
	return shownSums(counts)
}

// bothSides sums the left numbers, and a thousand for each byte of the right ones as a text.
func bothSides(l, r numbersStream) topology.Cogrouped[string, int64] {
	texts := topology.MapValues(r, func(v int64) string { return string(make([]byte, v)) })
	return topology.Cogroup(func() int64 { return 0 },
		topology.Adding(l.GroupByKey(), func(_ string, v, sum int64) int64 { return sum + v }),
		topology.Adding(texts.GroupByKey(), func(_, v string, sum int64) int64 { return sum + 1000*int64(len(v)) }))
}

func weighed(l, r []fact) []fact {
	return slices.Concat(l, mapFacts(func(f fact) (fact, bool) { f.v *= 1000; return f, true })(r))
}

// timesOf is the times of the facts of a key that have a value, in order, each once.
func timesOf(facts []fact, key string) (times []int64) {
	for _, f := range facts {
		if f.key == key && !f.null {
			times = append(times, f.ms)
		}
	}
	slices.Sort(times)
	return slices.Compact(times)
}

// sessionsOf names the session of a fact: it goes from neighbour to neighbour, both ways.
func sessionsOf(facts []fact) func(fact) []string {
	return func(f fact) []string {
		times := timesOf(facts, f.key)
		first := slices.Index(times, f.ms)
		last := first
		for first > 0 && times[first]-times[first-1] <= gap {
			first--
		}
		for last < len(times)-1 && times[last+1]-times[last] <= gap {
			last++
		}
		return []string{fmt.Sprint(f.key, "@", times[first], "-", times[last])}
	}
}

// slidesOf names the sliding windows of a fact by search: those that end with a fact, or begin right after one.
func slidesOf(facts []fact) func(fact) []string {
	return func(f fact) (keys []string) {
		times := timesOf(facts, f.key)
		for start := f.ms - gap; start <= f.ms; start++ {
			if slices.Contains(times, start+gap) || slices.Contains(times, start-1) {
				keys = append(keys, fmt.Sprint(f.key, "@", start))
			}
		}
		return keys
	}
}
