package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// slowestShown is how many packages have a row of their own in the table of times.
const slowestShown = 15

// packageTime is how long the test binary of a package has run. Compiling and linking it are not included.
type packageTime struct {
	folder  string
	seconds float64
}

// timesTable shows where the time of one run of go test has gone. Packages run concurrently, one for each CPU. So what the sum
// lacks of wall time × CPUs went into compiling and linking, or CPUs were idle.
func timesTable(times []packageTime, wall, cpu time.Duration) string {
	times = slices.SortedStableFunc(slices.Values(times), func(a, b packageTime) int { return cmp.Compare(b.seconds, a.seconds) })
	var table strings.Builder
	row := func(seconds float64, what string) { fmt.Fprintf(&table, "%7.1f s  %s\n", seconds, what) }
	var sum, rest float64
	for i, p := range times {
		sum += p.seconds
		if i < slowestShown {
			row(p.seconds, p.folder)
		} else {
			rest += p.seconds
		}
	}
	if others := len(times) - slowestShown; others > 0 {
		row(rest, fmt.Sprintf("%d faster packages", others))
	}
	row(sum, fmt.Sprintf("the sum of %d packages", len(times)))
	row(wall.Seconds(), "wall time, with compiling and linking")
	row(cpu.Seconds(), "CPU time, with compiling and linking")
	return table.String()
}
