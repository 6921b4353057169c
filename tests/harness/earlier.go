package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// Release is a release of docs/compatibility.md.
type Release struct{ Version, Commit string }

var releases = []Release{{"0.1.0", "bf5240a"}, {"0.2.0", "4b05a995"}, {"0.3.0", "6a023fc3"}}

// SinceRelease runs a subtest for the release with this version, and one for each later release.
func SinceRelease(t *testing.T, version string, test func(*testing.T, Release)) {
	t.Helper()
	first := slices.IndexFunc(releases, func(r Release) bool { return r.Version == version })
	if first < 0 {
		t.Fatalf("there is no release %s", version)
	}
	for _, r := range releases[first:] {
		t.Run(r.Version, func(t *testing.T) { test(t, r) })
	}
}

// EarlierTests builds the tests of a package, such as ./tests/real, as they were at a commit of this checkout's history, and
// returns the path of their binary. It is gone when the test ends. Without git, tar or that commit the test is skipped.
func EarlierTests(t testing.TB, commit, pkg string) string {
	t.Helper()
	return buildEarlier(t, commit, pkg, "test", "-c", "-vet=off")
}

// EarlierSuite is EarlierTests with the build tag integration.
func EarlierSuite(t testing.TB, commit, pkg string) string {
	t.Helper()
	return buildEarlier(t, commit, pkg, "test", "-c", "-vet=off", "-tags=integration")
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

// EarlierSources returns a folder with the files of a commit, by the rules of EarlierTests.
func EarlierSources(t testing.TB, commit string) string {
	t.Helper()
	return unpackEarlier(t, commit)
}

func buildEarlier(t testing.TB, commit, pkg string, verb ...string) string {
	t.Helper()
	dir := unpackEarlier(t, commit)
	binary := filepath.Join(dir, "earlier")
	// With -trimpath the build cache has it the next time, although the folder is another one.
	if out, err := runIn(dir, "go", append(verb, "-trimpath", "-ldflags=-s -w", "-o", binary, pkg)...); err != nil {
		t.Fatalf("build %s of commit %s: %v\n%s", pkg, commit, err, out)
	}
	return binary
}

// unpackEarlier returns a folder with these paths of a commit, or with all its files.
func unpackEarlier(t testing.TB, commit string, paths ...string) string {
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
	archive := filepath.Join(dir, "earlier.tar")
	if out, err := runIn(Root(), "git", append([]string{"archive", "-o", archive, commit}, paths...)...); err != nil {
		t.Fatalf("archive commit %s: %v\n%s", commit, err, out)
	}
	if out, err := runIn(dir, "tar", "-xf", archive); err != nil {
		t.Fatalf("unpack commit %s: %v\n%s", commit, err, out)
	}
	return dir
}

func runIn(dir, program string, args ...string) ([]byte, error) {
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	return cmd.CombinedOutput()
}
