package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/tests/integration"
)

const pythonPackage = "cluster/client/python"

// pythonTools are the virtual environments with the newest and the oldest dependencies of the Python package.
var pythonTools = []string{"python-venv", "python/newest", "python/oldest"}

// python runs the interpreter of an environment in the package's folder.
func (g *gate) python(environment string, args ...string) error {
	interpreter := filepath.Join(os.Getenv("CI_TOOLS"), "python", environment, "bin", "python")
	return g.command(pythonPackage, []string{integration.BinaryVariable + "=" + g.binary}, append([]string{interpreter}, args...)...)
}

// checkPython runs the linters, and the tests that need no node.
func checkPython(g *gate) error {
	linted := []string{"--config=pyproject.toml", ".", "../../../cmd/examples/detectors", "../../../benchmarks/python", "../../../tests/bank",
		"../../../tests/workers", "../../../tests/stored", "../../../tests/matrix", "../../../tests/pgtools", "../../../tests/lakereaders"}
	return errors.Join(
		g.python("oldest", "scripts/generate.py", "--check"),
		g.python("newest", append([]string{"-m", "ruff", "check"}, linted...)...),
		g.python("newest", append([]string{"-m", "ruff", "format", "--check"}, linted...)...),
		g.python("newest", "-m", "mypy", "--strict"),
		g.python("newest", "-m", "pytest", "-q"),
		g.python("oldest", "-m", "pytest", "-q"))
}

// pythonSuites run Python workers against the real binary.
func pythonSuites(z *sizes) []step {
	const folders = pythonPackage + "/... topology/actor/... cluster/internal/workerapps/... "
	withNodes := func(name, environment string, folders ...string) step {
		return step{name: name, takes: 70 * time.Second, folders: folders, needs: pythonTools, run: func(g *gate) error {
			if err := g.buildBinary(); err != nil {
				return err
			}
			return g.python(environment, "-m", "pytest", "-q", "-m", "node")
		}}
	}
	return []step{
		withNodes("python/node", "newest",
			strings.Fields(folders+"docs/process/python.md docs/process/python-formats.md cluster/internal/schemajson")...),
		withNodes("python/node-oldest", "oldest", pythonPackage+"/requirements"),
		suite("python/bank", 70, folders+"tests/bank", pythonTools, goTest{
			packages: "./tests/bank", run: names("Python"),
			args: []string{fmt.Sprint("-bank-seed=", z.seed), "-bank-crashes=" + z.count("BANK_CRASHES", 4, 40)},
		}),
		suite("python/detectors", 50, folders+"cmd/examples/detectors/...", pythonTools,
			goTest{packages: "./cmd/examples/detectors", run: names("Python")}),
		suite("python/benchmark", 30, "benchmarks/python", slices.Concat(pythonTools, []string{"python/quixstreams"}),
			goTest{packages: "./benchmarks/python"}),
	}
}
