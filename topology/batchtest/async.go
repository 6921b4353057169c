package batchtest

import (
	"context"
	"errors"
	"time"

	"github.com/millstream-io/millstream/topology"
)

// asyncStages take no time, because the order across keys may matter downstream of a stage.
var asyncStages = []stage{
	{"async", func(s numbersStream) numbersStream {
		return topology.Async(s, "stage", 3, func(_ context.Context, r topology.Record[string, int64]) (int64, error) {
			return r.Value + 1, nil
		})
	}, mapFacts(func(f fact) (fact, bool) { f.v++; return f, true })},
}

// asyncEndings reorder results, by far more than any grace period.
var asyncEndings = []ending{
	{name: "asyncWindows", apply: func(l, _ numbersStream, grace time.Duration) {
		w := topology.Hopping(25*ms, 10*ms).Grace(grace)
		shownWindows(topology.ReduceWindowed(overtaken(l).GroupByKey(), w, plus, perKey).ToStream())
	}, batch: func(l, _ []fact) Result { return fold(l, windowsOf(25, 10), add) }},
	{name: "asyncInOrder", apply: func(l, _ numbersStream, _ time.Duration) {
		shownTable(topology.GroupBy(overtaken(l, topology.InOrder()), nil, byValue).Reduce(plus, kv("s")))
	}, batch: func(l, _ []fact) Result {
		return fold(l, func(f fact) []string { return []string{byValue(f.key, f.v)} }, add)
	}},
}

// overtaken passes values on by calls of which some succeed only at their second attempt.
func overtaken(s numbersStream, opts ...topology.Option) numbersStream {
	return topology.Async(s, "ending", 2, func(ctx context.Context, r topology.Record[string, int64]) (int64, error) {
		if r.Value%4 == 0 && topology.Attempt(ctx) == 1 {
			return 0, errors.New("not at the first attempt")
		}
		return r.Value, nil
	}, append(opts, topology.CallBackoff(20*ms, 20*ms))...)
}
