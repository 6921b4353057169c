package main

import "fmt"

// remainingSeeds continues the simulations of which go test ./... runs only the first seeds. These seeds are the same in every run,
// unlike those of the suites.
func remainingSeeds() []goTest {
	run := func(packages, test string, first, count int) goTest {
		args := []string{fmt.Sprint("-first-seed=", first), fmt.Sprint("-seeds=", count)}
		return goTest{packages: packages, run: "^" + test + "$", args: args}
	}
	return []goTest{
		run("./partition/partitiontest", "TestSeeds", 49, 152),
		run("./partition/partitiontest", "TestErasureSeeds", 13, 4*38), // it takes a quarter of -seeds
		run("./topology/sql/rewrite", "TestRewritesKeepRows", 100, 300),
		run("./tests/sql", "TestBatch", 2, 2),
	}
}
