package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

const pythonFolder = "cluster/client/python"

func (r *release) wheelName() string {
	return "millstream-" + pythonVersion(r.version) + "-py3-none-any.whl"
}

// pythonWheel has pip build the Python package, from a copy with the release's version and the licence.
func (r *release) pythonWheel(w io.Writer) error {
	source := filepath.Join(r.work, "python")
	if err := r.copyPython(source); err != nil {
		return err
	}
	cmd := exec.Command("python3", "-m", "pip", "wheel", "--quiet", "--no-input", "--no-deps", "--wheel-dir", r.work, ".")
	// A wheel names the version of its build backend, so that is pinned. pip before 25.3 reads only the first variable.
	pinned := filepath.Join(source, "requirements", "newest.txt")
	cmd.Dir = source
	cmd.Env = append(os.Environ(), fmt.Sprint("SOURCE_DATE_EPOCH=", r.at.Unix()), "PIP_CONSTRAINT="+pinned)
	// pip reads this variable as build_isolation. Without isolation it takes the installed backend, and rejects a pin.
	if !slices.Contains([]string{"0", "f", "false", "n", "no", "off"}, strings.ToLower(os.Getenv("PIP_NO_BUILD_ISOLATION"))) {
		cmd.Env = append(cmd.Env, "PIP_BUILD_CONSTRAINT="+pinned)
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("it needs python3 with pip, and -wheel=false leaves it out: %w\n%s", err, out)
	}
	wheel, err := os.ReadFile(filepath.Join(r.work, r.wheelName())) // pip has chosen the name, from the version inside
	if err != nil {
		return err
	}
	_, err = w.Write(wheel)
	return err
}

func (r *release) copyPython(to string) error {
	for _, folder := range []string{"src", "requirements"} {
		if err := os.CopyFS(filepath.Join(to, folder), os.DirFS(r.path(pythonFolder+"/"+folder))); err != nil {
			return err
		}
	}
	var all error
	for _, file := range []string{wheelVersion.file, pythonFolder + "/README.md", "LICENSE"} {
		content, err := os.ReadFile(r.path(file))
		if err == nil && file == wheelVersion.file {
			content, err = wheelVersion.set(content, r.version)
		}
		all = errors.Join(all, err, os.WriteFile(filepath.Join(to, filepath.Base(file)), content, 0o644))
	}
	return all
}
