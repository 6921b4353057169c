package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// EarlierTests builds the tests of a package, such as ./tests/real, as they were at a commit of this checkout's history, and
// returns the path of their binary. It is gone when the test ends. Without git, tar or that commit the test is skipped.
func EarlierTests(t testing.TB, commit, pkg string) string {
	t.Helper()
	return buildEarlier(t, commit, pkg, "test", "-c", "-vet=off")
}

// EarlierBinary is EarlierTests for the millstream binary.
func EarlierBinary(t testing.TB, commit string) string {
	t.Helper()
	return buildEarlier(t, commit, "./cmd/millstream", "build")
}

// EarlierProgram is EarlierTests for any program, such as ./cmd/millstream-full.
func EarlierProgram(t testing.TB, commit, pkg string) string {
	t.Helper()
	return buildEarlier(t, commit, pkg, "build")
}

func buildEarlier(t testing.TB, commit, pkg string, verb ...string) string {
	t.Helper()
	for _, program := range []string{"git", "tar"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%s is not installed", program)
		}
	}
	if out, err := runIn(Root(), "git", "cat-file", "-e", commit+"^{commit}"); err != nil {
		t.Skipf("commit %s is not in this clone (git fetch --unshallow): %v: %s", commit, err, out)
	}
	dir := t.TempDir()
	archive, binary := filepath.Join(dir, "earlier.tar"), filepath.Join(dir, "earlier")
	if out, err := runIn(Root(), "git", "archive", "-o", archive, commit); err != nil {
		t.Fatalf("archive commit %s: %v\n%s", commit, err, out)
	}
	if out, err := runIn(dir, "tar", "-xf", archive); err != nil {
		t.Fatalf("unpack commit %s: %v\n%s", commit, err, out)
	}
	// With -trimpath the build cache has it the next time, although the folder is another one.
	if out, err := runIn(dir, "go", append(verb, "-trimpath", "-ldflags=-s -w", "-o", binary, pkg)...); err != nil {
		t.Fatalf("build %s of commit %s: %v\n%s", pkg, commit, err, out)
	}
	return binary
}

func runIn(dir, program string, args ...string) ([]byte, error) {
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	return cmd.CombinedOutput()
}
