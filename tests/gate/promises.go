package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/tests/compatibility"
)

// checkAPI compares the exported API and the lists of compatibility guarantees with those of the releases: the public surface may
// only grow.
func checkAPI(g *gate) error {
	apidiff, current := filepath.Join(os.Getenv("CI_TOOLS"), "bin", "apidiff"), filepath.Join(g.work, "current.api")
	if err := controlAPIDiff(apidiff, filepath.Join(g.work, "control")); err != nil {
		return err
	}
	if err := g.command(".", compilerMemory, apidiff, "-m", "-w", current, path.Clean(module)); err != nil {
		return err
	}
	var changes []string
	for _, release := range []string{release1, release2} {
		found, err := output(".", apidiff, "-m", "-incompatible", filepath.Join(os.Getenv("CI_TOOLS"), "api", release), current)
		if err != nil {
			return err
		}
		changes = append(changes, found)
	}
	// The lists of 0.2.0 have those of 0.1.0 in them.
	return errors.Join(judgeAPI(strings.Join(changes, "\n")), checkLists(".", release2))
}

// controlAPIDiff is the negative control: apidiff must find a function that is gone.
func controlAPIDiff(apidiff, dir string) error {
	write := func(name, text string) error { return os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600) }
	err1 := errors.Join(os.MkdirAll(dir, 0o700), write("go.mod", "module control\n"), write("a.go", "package control\n\nfunc Gone() {}\n"))
	_, err2 := output(dir, apidiff, "-m", "-w", "before", "control")
	err3 := write("a.go", "package control\n")
	found, err4 := output(dir, apidiff, "-m", "-incompatible", "before", "control")
	if err := errors.Join(err1, err2, err3, err4); err != nil || strings.Contains(found, "Gone: removed") {
		return err
	}
	return errors.New("apidiff does not find a function that is gone")
}

func judgeAPI(changes string) error {
	accepted, err1 := os.ReadFile("tests/compatibility/accepted.txt")
	public, err2 := compatibility.ReadPublic(".")
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	v, err := compatibility.Judge(changes, string(accepted), public)
	for _, change := range v.Broken {
		err = errors.Join(err, fmt.Errorf("broken: %s; keep the old name beside the new one, and mark it Deprecated", change))
	}
	for _, exception := range v.Stale {
		err = errors.Join(err, fmt.Errorf("accepted.txt has an exception that matches nothing: %s", exception))
	}
	return err
}

// checkLists finds lines of a release's promised_*.txt and public.txt that are in no such list any more. Tests compare the build
// with these lists, so a line that was deleted by hand would go unnoticed. A list may move to another folder.
func checkLists(repository, release string) error {
	isList := func(file string) bool {
		return strings.HasPrefix(path.Base(file), "promised_") || file == "tests/compatibility/public.txt"
	}
	released, err1 := output(repository, "git", "ls-tree", "-r", "--name-only", release)
	current, err2 := output(repository, "git", "ls-files")
	err := errors.Join(err1, err2)
	kept := map[[2]string]bool{} // the name of a list, and a line
	for _, file := range slices.DeleteFunc(strings.Split(current, "\n"), func(f string) bool { return !isList(f) }) {
		text, _ := os.ReadFile(filepath.Join(repository, file)) // the lines of a deleted list are reported below
		for line := range bytes.Lines(text) {
			kept[[2]string{path.Base(file), string(bytes.TrimSpace(line))}] = true
		}
	}
	for _, file := range slices.DeleteFunc(strings.Split(released, "\n"), func(f string) bool { return !isList(f) }) {
		text, unread := output(repository, "git", "show", release+":"+file)
		err = errors.Join(err, unread)
		for line := range strings.Lines(text) {
			line = strings.TrimSpace(line)
			if line != "" && line[0] != '#' && !kept[[2]string{path.Base(file), line}] {
				err = errors.Join(err, fmt.Errorf("%s has lost a line of the release %s: %s", file, release, line))
			}
		}
	}
	return err
}
