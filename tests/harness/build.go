package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Build builds a command of this module into dir, without cgo like a release, and returns its path.
func Build(dir, pkg string) (string, error) { return build(dir, pkg, "CGO_ENABLED=0") }

// build adds env to the caller's environment. It has no flag that changes what is compiled, so that the build cache has all of it.
func build(dir, pkg string, env ...string) (string, error) {
	path, err := filepath.Abs(filepath.Join(dir, filepath.Base(pkg)))
	if err != nil {
		return "", err
	}
	cmd := exec.Command("go", "build", "-ldflags=-s -w", "-o", path, pkg)
	cmd.Dir = Root()
	cmd.Env = append(cmd.Environ(), env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", pkg, err, out)
	}
	return path, nil
}

// Scratch makes a benchmark's directory in parent, or among the temporary files if that is "", and returns its absolute path. Unless
// binary names a program already, millstream is built there and binary is set. remove takes it all away.
func Scratch(parent string, binary *string) (dir string, remove func(), err error) {
	made, err := os.MkdirTemp(parent, "benchmark-")
	if err != nil {
		return "", nil, err
	}
	remove = func() { _ = os.RemoveAll(made) } // what stays is in a temporary place
	if dir, err = filepath.Abs(made); err == nil && *binary == "" {
		*binary, err = Build(dir, "./cmd/millstream")
	}
	if err != nil {
		remove()
		return "", nil, err
	}
	return dir, remove, nil
}
