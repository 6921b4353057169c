package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The commits of the releases, whose compatibility guarantees every build keeps (docs/compatibility.md).
const (
	release1 = "bf5240a"  // 0.1.0
	release2 = "4b05a995" // 0.2.0
	release3 = "6a023fc3" // 0.3.0
)

// defaultTools are the programs that some tests of go test ./... use where they are installed.
var defaultTools = []string{"modules/.", "kcat", "openssl", "curl"}

// compilerMemory lets compilers and linters trade memory for time. Tests do not get it: some of them measure memory.
var compilerMemory = []string{"GOGC=400"}

// modules are the folders with a go.mod whose code is linted.
var modules = []string{".", "tests/foreign/golang", "tests/browser", "benchmarks/peers", "cmd/release"}

// allChecks returns the steps of every run, fastest feedback first, and those steps of a full run that are not suites.
func allChecks(z *sizes) []step {
	seed := strconv.Itoa(z.seed)
	return []step{
		{name: "format", run: checkFormat},
		{name: "javascript", needs: []string{"npm", "console-tools"}, run: checkConsole},
		{name: "build", needs: []string{"modules/."}, run: func(g *gate) error {
			if err := g.buildBinary(); err != nil {
				return err
			}
			all, err := withIgnored(".", allTags, "./...")
			if err != nil {
				return err
			}
			return g.command(".", compilerMemory, append([]string{"go", "vet", allTags.flag()}, all...)...)
		}},
		{name: "gen", needs: []string{"modules/proto/gen"}, run: checkGenerated},
		// A dependency's licence or a version would otherwise fail only when a tag is pushed.
		{name: "release/licenses-and-versions", needs: []string{"modules/.", "modules/cmd/release"}, tests: []goTest{
			{dir: "cmd/release", packages: "."},
		}},
		{name: "python/check", needs: pythonTools, run: checkPython},
		pythonNamesCheck(),
		{name: "test", uses: defaultTools, tests: []goTest{{packages: "./...", tags: noTags}}},
		{name: "node", uses: defaultTools, tests: []goTest{{packages: "./...", tags: nodeTag, onlyAdded: true}}},
		{name: "seeds", tests: remainingSeeds()},
		// With the kills of go test ./..., these are the faults of the real binary in every run.
		{name: "smoke/failover", tests: []goTest{{packages: "./tests/real", run: "^TestKillMembersOfCluster$", args: []string{"-kills=2"}}}},
		{name: "smoke/power-cut", needs: diskTools, tests: []goTest{
			{packages: "./tests/fault", run: "^TestPowerCut$", args: []string{"-cuts=1", "-seed=" + seed}},
		}},
		{name: "smoke/kcat", needs: []string{"kcat"}, tests: []goTest{{packages: "./tests/conformance", run: "^TestKcat$"}}},
		{name: "smoke/seeds", tests: []goTest{
			{packages: "./partition/partitiontest", run: "^TestSeeds$", args: []string{"-seeds=200", "-first-seed=" + seed}},
			inFakeTime(goTest{run: "^TestChaos$", args: []string{"-chaos-seeds=6", "-first-seed=" + seed}}),
		}},
		{name: "smoke/stored", tests: []goTest{
			// Clusters take turns at their fixed addresses, and the other tests run meanwhile.
			{packages: "./tests/stored", onlyMarked: true, skip: names("StoredBackup"), flags: []string{"-parallel=4"}},
		}},
		{name: "smoke/stored-python-postgres", needs: []string{"postgres", "python-venv", "python/newest"}, tests: []goTest{
			{packages: "./tests/stored", run: names("StoredRelease3WithPythonAndPostgres")},
		}},
		releasedClientsCheck(),
		{name: "smoke/held-upgrade", needs: []string{"commit/" + release3}, tests: []goTest{
			{packages: "./tests/real", run: "^TestHeldUpgradeOfOneNode$"},
		}},
		// Nearly every change reaches package cluster, so its slow tests always run. Those with seeds have suites.
		{name: "slow/cluster", tests: []goTest{inFakeTime(goTest{onlyMarked: true, skip: "^Test(Chaos|RandomMoves|HostsComeAndGo)$"})}},
		{name: "api", needs: apiTools(), run: checkAPI},
		{name: "newcode", needs: []string{"commit/" + release1, "golangci-lint"}, run: lintNewCode},

		onlyFull(raceStep("race", "...")),
		onlyFull(fuzzStep("fuzz", "./...")),
		{name: "cold", when: inFull, run: measureFirstBuild},
	}
}

// checkConsole runs tsc and ESLint on the console's modules, and compares its libraries with a new build of them.
func checkConsole(g *gate) error {
	const tools = "cluster/gateway/http/console/tools/run"
	return errors.Join(g.command(".", nil, tools, "check"), g.command(".", nil, tools, "verify"))
}

// buildBinary builds millstream, once for all steps.
func (g *gate) buildBinary() error {
	if g.binary != "" {
		return nil
	}
	path := filepath.Join(g.work, "millstream")
	if err := g.command(".", compilerMemory, "go", "build", "-ldflags=-s -w", "-o", path, "./cmd/millstream"); err != nil {
		return err
	}
	g.binary = path
	return nil
}

func checkFormat(*gate) error {
	files, err := output(".", "gofmt", "-l", ".")
	if err == nil && files != "" {
		err = fmt.Errorf("not formatted; run gofmt -w on:\n%s", files)
	}
	return err
}

func checkGenerated(g *gate) error {
	hashes := func() (string, error) {
		return output(".", "sh", "-c", "find proto -name '*.pb.go' | sort | git hash-object --stdin-paths")
	}
	before, err1 := hashes()
	err2 := g.command("proto/gen", nil, "go", "run", ".")
	after, err3 := hashes()
	if err := errors.Join(err1, err2, err3); err != nil || before == after {
		return err
	}
	return errors.New("generated code differed from its .proto and has been written again: commit it")
}

// lintNewCode lints what came after the first release, tests too, in the packages that have changed.
func lintNewCode(g *gate) (err error) {
	for _, dir := range modules {
		touches := func(file string) bool { return dir == "." || strings.HasPrefix(file, dir+"/") }
		if g.changed != nil && !slices.ContainsFunc(slices.Concat(g.changed...), touches) {
			continue
		}
		if missing := g.provide([]string{"modules/" + dir}); missing != nil && g.offline {
			g.leftOut = append(g.leftOut, fmt.Sprintf("newcode in %s: %v", dir, missing))
		} else if missing != nil {
			err = errors.Join(err, missing)
		} else {
			err = errors.Join(err, g.lintModule(dir))
		}
	}
	return err
}

func (g *gate) lintModule(dir string) error {
	targets := []string{"./..."}
	if dir == "." { // by name, because ./... leaves out what go.mod ignores
		var err error
		if targets, err = packagesOf(dir); err != nil {
			return err
		}
		if g.changed != nil && !slices.Contains(slices.Concat(g.changed...), ".golangci.yml") {
			targets = changedPackages(targets, g.changed)
		}
		if len(targets) == 0 {
			return nil
		}
		for i := range targets {
			targets[i] = "./" + targets[i]
		}
	}
	linter := filepath.Join(os.Getenv("CI_TOOLS"), "bin", "golangci-lint") // the pinned one, whatever the PATH has
	return g.command(dir, []string{"GOGC=200"}, append([]string{linter, "run", "--new-from-rev=" + release1}, targets...)...)
}

// measureFirstBuild prints what the README's commands cost from an empty build cache, and a second run of the tests. It enforces no limit.
func measureFirstBuild(g *gate) error {
	env := []string{"GOCACHE=" + filepath.Join(g.work, "cold"), "GOFLAGS=", "CGO_ENABLED="}
	for _, command := range []string{"go run ./cmd/millstream version", "go test ./...", "go test -count=1 ./..."} {
		began := g.now()
		if err := g.command(".", env, strings.Fields(command)...); err != nil {
			return err
		}
		g.printf("%s takes %.0f s\n", command, g.now().Sub(began).Seconds())
	}
	return nil
}
