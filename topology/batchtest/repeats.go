package batchtest

import (
	"maps"
	"slices"
	"strconv"
)

// What becomes of a final table when records are taken again:
//   - steady: nothing, as with a maximum that is taken twice.
//   - newer: nothing, as long as all records of a key come from one partition. Those of two are repeated
//     one after the other, so that an older row may come last.
//   - growing: numbers grow, and no key is added.
//   - widening: numbers grow, and keys are added. A count that is too high comes out as another number,
//     though every number up to it has come out; a left record that is repeated when its partner is gone
//     comes out alone, too.
//
// The others are not here, because they may end in any way: what is repeated finds a newer row to join, and
// a change that is repeated from a newer row on is not the change that it was.
var (
	steady  = []string{"aggregate", "aggregateWindowed"}
	newer   = []string{"joinTables", "innerJoinTables", "leftJoinTables"}
	growing = []string{
		"count", "reduce", "groupBy", "tumbling", "hopping", "finalWindows", "joinStream",
	}
	widening = []string{"countTwice", "leftJoinStream"}
)

// Repeatable reports whether anything is known of the final table when records are taken again.
func (s Scenario) Repeatable() bool {
	return slices.Contains(slices.Concat(steady, growing, widening), s.end.name) ||
		slices.Contains(newer, s.end.name) && (s.Partitions == 1 || !s.rekeyed())
}

// Allows reports whether a final table may come of records that were taken again.
func (s Scenario) Allows(got Result) bool {
	want := s.Want()
	grows := slices.Contains(widening, s.end.name) || slices.Contains(growing, s.end.name) && len(got) == len(want)
	return maps.Equal(got, want) || grows && atLeast(got, want)
}

// atLeast reports whether got has every key, with a number that is at least as high.
func atLeast(got, want Result) bool {
	for k, v := range want {
		g, err1 := strconv.ParseInt(got[k], 10, 64)
		w, err2 := strconv.ParseInt(v, 10, 64)
		if err1 != nil || err2 != nil || g < w {
			return false
		}
	}
	return true
}

// rekeyed reports whether a stage changes keys.
func (s Scenario) rekeyed() bool {
	return slices.ContainsFunc(s.front, func(f stage) bool { return f.name == "selectKey" })
}
