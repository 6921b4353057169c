package main

import (
	"fmt"
	"slices"
)

// matrixSuites run every feature under every event.
func matrixSuites(z *sizes) []step {
	needs := slices.Concat(pythonTools,
		[]string{"root", "ip", "postgres", "postgres-newest", "weed", "python/lakereaders", "commit/" + release3})
	matrix := func(run string, args ...string) goTest {
		return goTest{packages: "./tests/matrix", run: run, args: append(args, fmt.Sprint("-seed=", z.seed))}
	}
	const all = 1000
	return []step{
		suite("matrix/checkers", 60, "tests/matrix/... docs/operate/events.md", needs,
			matrix(names("Checkers", "Page", "Names", "Growth", "Ledger"))),
		suite("matrix/events", 150, tasks+connectAPI+"cluster/statements/... cluster/backup/... tests/matrix/...", needs,
			matrix(names("Events"), "-sample="+z.count("EVENTS", 2, all))),
		onlyFull(suite("matrix/pairs", 0, "", needs, matrix(names("Pairs"), "-pairs="+z.count("PAIRS", 80, 80)))),
		onlyFull(suite("matrix/growth", 0, "", needs, matrix(names("NothingGrows"), "-soak="+z.duration("SOAK", "30m", "30m")))),
	}
}
