package batchtest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

var known = topology.NewTopic("known", serde.String, serde.Int64)

// Known returns the records of the scenario's global table, if it has one. They must be in their topic before the topology
// starts, because it is undefined when later ones become visible.
func (s Scenario) Known() (all []Input) {
	for _, in := range s.Inputs() {
		if in.To.Name == rights.Name && s.end.global != nil {
			all = append(all, Input{known, in.Record})
		}
	}
	return all
}

// AnyOrder reports whether the final table is independent of how records of different tasks interleave, given a grace period that
// lets none be late. It is not if the newest or the first record of a key counts, downstream of a repartition topic.
func (s Scenario) AnyOrder() bool {
	moved := slices.ContainsFunc(s.front, func(f stage) bool {
		return !slices.Contains([]string{"nothing", "filter", "mapValues"}, f.name)
	})
	dropped := strings.HasPrefix(s.front[0].name, "deduplicate")
	return !moved || !dropped && slices.Contains([]string{
		"count", "reduce", "groupBy", "tumbling", "hopping", "joinStream", "leftJoinStream", "outerJoinStream", "finalWindows",
		"countTwice", "regroupedCounts", "regroupedWindows", "sessions", "finalSessions", "finalSliding", "suppressedSessions",
		"joinGlobal", "leftJoinGlobal",
	}, s.end.name)
}

var globalEndings = []ending{
	{name: "joinGlobal", global: func(l numbersStream, t topology.GlobalTable[string, int64]) {
		shownTable(topology.JoinGlobal(l, t, lookedUp, func(v, row int64) int64 { return 100*v + row }).GroupByKey().Reduce(plus, kv("s")))
	}, batch: func(l, r []fact) Result { return sumsWithRows(l, r, false) }},
	{name: "leftJoinGlobal", global: func(l numbersStream, t topology.GlobalTable[string, int64]) {
		shownTable(topology.LeftJoinGlobal(l, t, lookedUp, func(v, row int64, ok bool) int64 {
			if !ok {
				return 10_000
			}
			return 100*v + row
		}).GroupByKey().Reduce(plus, kv("s")))
	}, batch: func(l, r []fact) Result { return sumsWithRows(l, r, true) }},
}

var globalStages []stage

// lookedUp is a key that has nothing to do with the partition of its record.
func lookedUp(k string, v int64) string { return keyNames[(len(k)+int(v))%len(keyNames)] }

// sumsWithRows searches the last right fact for each left one.
func sumsWithRows(l, r []fact, left bool) Result {
	sums, out := map[string]int64{}, Result{}
	for _, x := range l {
		row := fact{null: true}
		for _, y := range r {
			if y.key == lookedUp(x.key, x.v) {
				row = y
			}
		}
		switch {
		case x.null || row.null && !left:
			continue
		case row.null:
			sums[x.key] += 10_000
		default:
			sums[x.key] += 100*x.v + row.v
		}
		out[x.key] = fmt.Sprint(sums[x.key])
	}
	return out
}
