package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
)

// The race detector and the fuzzer each compile everything again. Those builds need no debug information.
var lean = []string{"-gcflags=all=-dwarf=false", "-ldflags=-w"}

// racedTogether is how many packages share one step of the race detector, so that the CPUs are busy.
const racedTogether = 4

// packageSteps are the race detector and the fuzzer for the changed packages of the main module.
func packageSteps(changed changes) (race, fuzz []step, err error) {
	packages, err := packagesOf(".")
	if err != nil {
		return nil, nil, err
	}
	tests, err := readTests(".")
	if err != nil {
		return nil, nil, err
	}
	var raced []string
	for _, dir := range changedPackages(packages, changed) {
		if slices.ContainsFunc(tests, func(f testFunc) bool { return f.dir == dir && f.builtWith(nodeTag) }) {
			raced = append(raced, dir)
		}
		if len(fuzzTargets(tests, dir)) > 0 {
			fuzz = append(fuzz, fuzzStep("fuzz:"+dir, dir))
		}
	}
	for dirs := range slices.Chunk(raced, racedTogether) {
		race = append(race, raceStep("race:"+strings.Join(dirs, ","), dirs...))
	}
	return race, fuzz, nil
}

// packageStep returns a step of packageSteps by its name, as the summary prints it.
func packageStep(name string) (s step, ok bool) {
	kind, dirs, ok := strings.Cut(name, ":")
	switch kind {
	case "race":
		return raceStep(name, strings.Split(dirs, ",")...), ok
	case "fuzz":
		return fuzzStep(name, dirs), ok
	}
	return step{}, false
}

// packagesOf lists the packages of the module in a folder, as folders from the top of the checkout.
func packagesOf(dir string) ([]string, error) {
	all, err := withIgnored(dir, allTags, "./...")
	if err != nil {
		return nil, err
	}
	text, err := output(dir, append([]string{"go", "list", allTags.flag()}, all...)...)
	return strings.Fields(strings.ReplaceAll(text, module, "")), err
}

func raceStep(name string, dirs ...string) step {
	t := underRace(goTest{packages: "./" + strings.Join(dirs, " ./"), tags: nodeTag})
	return step{name: name, needs: []string{"gcc"}, uses: defaultTools, tests: []goTest{t}}
}

// underRace adds the race detector to a run.
func underRace(t goTest) goTest {
	t.flags = slices.Concat(t.flags, lean, []string{"-race", "-short"})
	t.env = append(t.env, "CGO_ENABLED=1", "GORACE=atexit_sleep_ms=100") // else each process waits a second before it ends
	t.testEnv = append(t.testEnv, "CGO_ENABLED=0")                       // so that binaries built by tests hit the build cache
	// A simulation is one goroutine, and takes minutes under the detector.
	t.skip = "^Test(Seeds|TransactionSeeds|ErasureSeeds|CheckersSee|TransactionCheckersSee|FaultsReach)$"
	return t
}

func fuzzStep(name, folder string) step {
	return step{name: name, run: func(g *gate) error { return g.fuzzFolders(g.size.duration("FUZZTIME", "3s", "1m"), folder) }}
}

func fuzzTargets(tests []testFunc, dir string) (names []string) {
	for _, f := range tests {
		if f.dir == dir && strings.HasPrefix(f.name, "Fuzz") {
			names = append(names, f.name)
		}
	}
	return names
}

// fuzzFolders runs the targets of the packages in a folder, which may end in /....
func (g *gate) fuzzFolders(limit, pattern string) error {
	packages, err1 := packagesOf(".")
	tests, err2 := readTests(".")
	err, found := errors.Join(err1, err2), false
	for _, dir := range packages {
		if targets := fuzzTargets(tests, dir); len(targets) > 0 && inFolder(dir, pattern) {
			err, found = errors.Join(err, g.fuzz(dir, targets, limit)), true
		}
	}
	if err == nil && !found {
		return fmt.Errorf("%s has no fuzz target", pattern)
	}
	return err
}

// fuzz builds a package once, and gives each of its targets one CPU for a time.
func (g *gate) fuzz(dir string, targets []string, limit string) error {
	binary := filepath.Join(g.work, "fuzz.test")
	build := slices.Concat([]string{"go", "test", "-c", "-fuzz=.", "-vet=off", allTags.flag(), "-o", binary}, lean, []string{"./" + dir})
	if err := g.command(".", compilerMemory, build...); err != nil {
		return err
	}
	cache, err := output(".", "go", "env", "GOCACHE")
	if err != nil {
		return err
	}
	var running sync.WaitGroup
	errs, cpus := make([]error, len(targets)), make(chan struct{}, runtime.NumCPU())
	for i, target := range targets {
		cpus <- struct{}{}
		running.Go(func() {
			defer func() { <-cpus }()
			// Inputs are not minimised: for some targets that takes all of the time.
			cmd := exec.Command(binary, "-test.run=^$", "-test.fuzz=^"+target+"$", "-test.fuzztime="+limit, "-test.parallel=1",
				"-test.fuzzminimizetime=1x", "-test.fuzzcachedir="+filepath.Join(cache, "fuzz", module, dir))
			cmd.Dir = dir
			if out, err := cmd.CombinedOutput(); err != nil && !onlyTimeLimit(string(out)) {
				errs[i] = fmt.Errorf("%s %s: %w\n%s", dir, target, err, out)
			}
		})
	}
	running.Wait()
	for i, err := range errs {
		if err != nil {
			g.failures++
			continue
		}
		g.passed++
		g.printf("ok  \t%s %s\n", dir, targets[i])
	}
	return errors.Join(append(errs, os.Remove(binary))...)
}

// onlyTimeLimit reports whether a fuzzer has failed with nothing but the end of its own -fuzztime, which Go's fuzzer sometimes
// reports as an error.
func onlyTimeLimit(log string) bool {
	_, failure, _ := strings.Cut(log, "--- FAIL: ")
	_, failure, _ = strings.Cut(failure, "\n")
	return slices.Equal(strings.Fields(failure), strings.Fields("context deadline exceeded FAIL"))
}
