package main

import "fmt"

// releasedPython is what a test needs to run the Python package of a release.
var releasedPython = []string{"python-venv", "python/newest", "commit/" + release3}

// pythonNamesCheck compares the public names of the Python package with their list, and with the package of each release.
func pythonNamesCheck() step {
	return step{name: "python/names", needs: releasedPython, tests: []goTest{{packages: "./tests/workers", run: names("PublicNames")}}}
}

// releasedClientsCheck is the part of releasedClientSuites that every run has: one worker and one job of 0.3.0, killed and upgraded.
func releasedClientsCheck() step {
	return step{name: "smoke/released-clients", needs: releasedPython, tests: []goTest{
		{packages: "./tests/workers", run: names("ReleasedWorkerExactlyOnce", "ReleasedWorkerRecords", "ReleasedImport")},
		{packages: "./tests/jobs", run: `^TestReleasedJobIsUpgraded$/^0\.3\.0$`, args: []string{"-long"}},
	}}
}

// releasedClientSuites run the workers and jobs of the releases against this build.
func releasedClientSuites(z *sizes) []step {
	const (
		actors  = "topology/actor/... cluster/internal/calls "
		workers = actors + pythonPackage + "/... cluster/internal/workerapps/... cluster/gateway/grpc proto/api/... "
		jobs    = tasks + kafkaAPI + "cluster/internal/jobs cluster/observe/jobreport "
	)
	bank := func(word string) goTest {
		args := []string{fmt.Sprint("-bank-seed=", z.seed), "-bank-crashes=" + z.count("BANK_CRASHES", 4, 40)}
		return goTest{packages: "./tests/bank", run: names(word), args: args}
	}
	return []step{
		suite("released/workers", 90, workers+"tests/workers", releasedPython,
			goTest{packages: "./tests/workers", run: names("Released"), flags: []string{"-parallel=4"}}),
		suite("released/bank-workers", 90, workers+"tests/bank", releasedPython, bank("ReleasedWorkers")),
		suite("released/jobs", 150, jobs+"tests/jobs/...", []string{"commit/" + release2, "commit/" + release3},
			goTest{packages: "./tests/jobs", run: names("Released"), args: []string{"-long"}}),
		suite("released/bank-jobs", 90, actors+jobs+"tests/bank", []string{"commit/" + release3}, bank("ReleasedJob")),
	}
}
