package harness

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/tests/integration"
)

var built struct {
	once sync.Once
	path string
	dir  string
	err  error
}

// Binary returns the path of the millstream binary, built once per test process. The build has the test's environment, so that
// it finds the packages in the build cache.
func Binary(t testing.TB) string {
	t.Helper()
	if path := os.Getenv(integration.BinaryVariable); path != "" {
		return path
	}
	built.once.Do(func() {
		dir, err := os.MkdirTemp("", "millstream-bin-")
		if err != nil {
			built.err = err
			return
		}
		if built.err = dependOnSources(); built.err != nil {
			return
		}
		built.dir = dir
		built.path, built.err = build(dir, "./cmd/millstream")
	})
	if built.err != nil {
		t.Fatalf("build the binary: %v", built.err)
	}
	return built.path
}

// dependOnSources lists every folder of the binary's sources. go test caches a result until a file changes that the test imports, opens
// or lists, and it does not see what a child process compiles. Without this, a broken server would keep a cached pass.
func dependOnSources() error {
	for _, name := range []string{"go.mod", "proto", "state", "partition", "topology", "actors", "cluster", "cmd"} {
		err := filepath.WalkDir(filepath.Join(Root(), name), func(_ string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Name() == "node_modules" {
				return fs.SkipDir
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Remove deletes the binary; TestMain calls it after the tests.
func Remove() {
	if built.dir != "" {
		_ = os.RemoveAll(built.dir)
	}
}

// Root is the top folder of the checkout: the first above the test's folder that has the program. What the compiler knows of
// its files does not tell it under -trimpath.
func Root() string {
	folder, _ := filepath.Abs(".")
	for above := filepath.Dir(folder); above != folder; folder, above = above, filepath.Dir(above) {
		if _, err := os.Stat(filepath.Join(folder, "cmd", "millstream", "main.go")); err == nil {
			break
		}
	}
	return folder
}

// Kcat returns the path of kcat, or skips the test with the reason. Such a test runs in a suite.
func Kcat(t testing.TB) string {
	t.Helper()
	integration.Only(t)
	path, err := exec.LookPath("kcat")
	if err != nil {
		t.Skip("kcat is not installed")
	}
	return path
}
