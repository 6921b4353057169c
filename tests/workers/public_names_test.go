//go:build integration

package workers

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/promise"
	"github.com/millstream-io/millstream/tests/harness"
)

// publicNames returns the lines that this checkout's scripts/public_names.py prints for a package.
func publicNames(t *testing.T, pkg harness.PythonPackage) []string {
	t.Helper()
	cmd := pkg.Command(t, filepath.Join(harness.CurrentPython().Dir, "scripts", "public_names.py"))
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("list the public names of %s: %v", pkg.Dir, err)
	}
	return strings.Split(strings.TrimSpace(string(out)), "\n")
}

// lostNames returns the lines of a release that a later package lacks.
func lostNames(t *testing.T, release, later harness.PythonPackage) []string {
	t.Helper()
	kept := publicNames(t, later)
	return slices.DeleteFunc(publicNames(t, release), func(line string) bool { return slices.Contains(kept, line) })
}

// Goal: each change of the Python package's public names shows in a diff. Method: the package against its list.
func TestPublicNamesAreListed(t *testing.T) {
	t.Parallel()
	current := harness.CurrentPython()
	promise.Keep(t, filepath.Join(current.Dir, "tests", "promised_names.txt"), publicNames(t, current))
}

// Goal: a Python program that was written for a release finds its names and signatures, whatever the list says. Method: the release's
// package against this one.
func TestPublicNamesStay(t *testing.T) {
	withReleasedPython(t, func(t *testing.T, release harness.PythonPackage) {
		if lost := lostNames(t, release, harness.CurrentPython()); len(lost) > 0 {
			t.Errorf("the package has lost or changed what the release has:\n\t%s", strings.Join(lost, "\n\t"))
		}
	})
}

// Goal: the comparison finds a changed signature. Method: a copy of the release with another default. The package's test_public_names.py
// has the other kinds of changes.
func TestPublicNamesControl(t *testing.T) {
	withReleasedPython(t, func(t *testing.T, release harness.PythonPackage) {
		changed := harness.PythonPackage{Dir: t.TempDir()}
		if err := os.CopyFS(changed.Sources(), os.DirFS(release.Sources())); err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(changed.Sources(), "millstream", "context.py")
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, bytes.ReplaceAll(text, []byte(`tag: str = ""`), []byte(`tag: str = "none"`)), 0o600); err != nil {
			t.Fatal(err)
		}
		want := []string{"millstream.Context.ask(tag): keyword, default ''"}
		if lost := lostNames(t, release, changed); !slices.Equal(lost, want) {
			t.Errorf("lost %q, want %q", lost, want)
		}
	})
}
