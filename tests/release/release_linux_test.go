//go:build integration

package release

import (
	"bytes"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

var wanted = flag.Bool("release", false, "make a release for this machine, and install it in a root of its own")

// The versions are in this order for Debian too.
const earlier, later = "1.2.3-rc.1", "1.2.3"

func file(dist, version, ending string) string {
	return filepath.Join(dist, "millstream_"+version+"_"+strings.ReplaceAll(ending, "ARCH", runtime.GOARCH))
}

// succeed runs a command that has to end well, and returns its standard output.
func succeed(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var errs bytes.Buffer
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, out, &errs)
	}
	return string(out)
}

func sh(t *testing.T, script string, args ...string) string {
	t.Helper()
	return succeed(t, exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...))
}

func has(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("%q is missing in:\n%s", want, got)
	}
}

// Goal: a release has files that install and run, and that report their version. Method: make two versions for this platform from
// what the ordinary build has compiled, and use each file as the documents say.
func TestRelease(t *testing.T) {
	if !*wanted {
		t.Skip("it needs the option -release")
	}
	dist, tool := t.TempDir(), filepath.Join(t.TempDir(), "release")
	in := func(cmd *exec.Cmd) *exec.Cmd {
		cmd.Dir = filepath.Join(harness.Root(), "cmd", "release")
		return cmd
	}
	succeed(t, in(exec.Command("go", "build", "-o", tool, ".")))
	var making sync.WaitGroup
	for _, version := range []string{earlier, later} {
		making.Go(func() {
			cmd := in(exec.Command(tool, "-version", version, "-platforms", "linux/"+runtime.GOARCH, "-out", dist,
				"-trimpath=false", "-pgo=false")) // both would compile everything again
			if said, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%s: %v\n%s", cmd, err, said)
			}
		})
	}
	if making.Wait(); t.Failed() {
		return
	}
	unpacked := t.TempDir()
	sh(t, `tar -xzf "$1" -C "$2" --strip-components 1`, file(dist, later, "linux_ARCH.tar.gz"), unpacked)
	binary := filepath.Join(unpacked, "millstream")
	t.Run("archive", func(t *testing.T) {
		if checked := sh(t, `cd "$1" && sha256sum -c "$2"`, dist, file(dist, later, "checksums.txt")); strings.Count(checked, ": OK") != 3 {
			t.Error(checked)
		}
		has(t, succeed(t, exec.Command(binary, "version")), "millstream "+later)
		has(t, succeed(t, exec.Command(binary, "gen", "compose")), `image: "millstream:`+later+`"`)
		has(t, sh(t, `cat "$1/THIRD_PARTY_LICENSES"`, unpacked), "======== go.etcd.io/raft/v3 ")
		has(t, sh(t, `cat "$1/THIRD_PARTY_LICENSES"`, unpacked), "==== @codemirror/view ")
		has(t, sh(t, `go version -m "$1"`, binary), "github.com/jackc/pgx/v5") // it has the connectors
	})
	t.Run("the same bytes from a binary that is there", func(t *testing.T) {
		t.Parallel()
		again := t.TempDir()
		succeed(t, in(exec.Command(tool, "-binary", binary, "-out", again)))
		sh(t, `diff "$1" "$2"`, file(dist, later, "checksums.txt"), file(again, later, "checksums.txt"))
	})
	t.Run("wrong options", func(t *testing.T) {
		for options, want := range map[string]string{
			"-version 1.2": "not a version", "-version 1.2.3/..": "not a version", "-platforms linux": "none of", "-image A:b": "-image",
			"-binary LICENSE": "-binary", "-version 2.0.0 -binary " + binary: "reports the version " + later, "linux": "not an option",
		} {
			nowhere := filepath.Join(t.TempDir(), "dist")
			said, err := in(exec.Command(tool, append([]string{"-out", nowhere}, strings.Fields(options)...)...)).CombinedOutput()
			if _, made := os.Stat(nowhere); err == nil || made == nil || !strings.Contains(string(said), want) {
				t.Errorf("%s: %v: %s", options, err, said)
			}
		}
	})
	t.Run("package", func(t *testing.T) { apart(t, "TestPackage", dist) })
	t.Run("image", func(t *testing.T) { apart(t, "TestImage", dist) })
}
