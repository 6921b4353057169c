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
// testdata/output.txt, and compare.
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
	t.Parallel() // only now: the linker would hold up the tests that take the time
	onBoth(t, func(t *testing.T, address string) {
		for _, output := range outputs {
			name := filepath.Base(filepath.Dir(filepath.Dir(output)))
			t.Run(name, func(t *testing.T) {
				want, err := os.ReadFile(output)
				ok(t, err)
				ctx, cancel := context.WithTimeout(t.Context(), limit)
				defer cancel()
				var log strings.Builder
				cmd := exec.CommandContext(ctx, filepath.Join(built, name), "-address", address)
				cmd.Dir, cmd.Stderr = t.TempDir(), &log
				cmd.Env = append(os.Environ(), "TMPDIR="+cmd.Dir)
				if got, err := cmd.Output(); err != nil || string(got) != string(want) {
					t.Errorf("it ended with %v and printed\n%s\nexpected\n%s\nits log:\n%s", err, got, want, &log)
				}
			})
		}
	})
}
