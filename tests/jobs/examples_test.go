//go:build integration

package jobs

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: each example that is a job prints the same on both servers. Method: build and run those that have a
// testdata/output.txt, and compare; then the detectors a second time, with the one in Python.
func TestExamples(t *testing.T) {
	takesLong(t)
	outputs, err := filepath.Glob(filepath.Join(harness.Root(), "cmd", "examples", "*", "testdata", "output.txt"))
	if ok(t, err); len(outputs) == 0 {
		t.Fatal("no example has a testdata/output.txt")
	}
	args := []string{"-ldflags=-s -w"}
	for _, output := range outputs {
		args = append(args, filepath.Dir(filepath.Dir(output)))
	}
	built := t.TempDir()
	ok(t, build(built, args...))
	onBoth(t, func(t *testing.T, address string) {
		for _, output := range outputs {
			name := filepath.Base(filepath.Dir(filepath.Dir(output)))
			t.Run(name, func(t *testing.T) { prints(t, output, nil, filepath.Join(built, name), "-address", address) })
		}
		t.Run("detectors again, with Python", func(t *testing.T) {
			output := filepath.Join(harness.Root(), "cmd", "examples", "detectors", "testdata", "output-python.txt")
			prints(t, output, withPython(t), filepath.Join(built, "detectors"), "-address", address, "-reset", "-python")
		})
	})
}

// prints runs an example, and compares what it prints with a file.
func prints(t *testing.T, output string, env []string, program string, args ...string) {
	want, err := os.ReadFile(output)
	ok(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	var log strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Stderr = t.TempDir(), &log
	cmd.Env = append(append(os.Environ(), env...), "TMPDIR="+cmd.Dir)
	if got, err := cmd.Output(); err != nil || string(got) != string(want) {
		t.Errorf("it ended with %v and printed\n%s\nexpected\n%s\nits log:\n%s", err, got, want, &log)
	}
}

// withPython returns the environment in which python3 finds the clients of $FOREIGN_CLIENTS, or skips the test.
func withPython(t *testing.T) []string {
	packages := filepath.Join(os.Getenv("FOREIGN_CLIENTS"), "python")
	if _, err := os.Stat(filepath.Join(packages, "confluent_kafka")); err != nil {
		t.Skip("confluent-kafka is not in $FOREIGN_CLIENTS; tests/foreign/fetch puts it there")
	}
	path := filepath.Join(packages, "bin") + string(os.PathListSeparator) + os.Getenv("PATH")
	return []string{"PATH=" + path, "PYTHONPATH=" + packages, "PYTHONDONTWRITEBYTECODE=1"}
}
