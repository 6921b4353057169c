package main

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/tests/compatibility"
)

// releases has the commit of each release, by version.
var releases = map[string]string{"0.1.0": release1, "0.2.0": release2, "0.3.0": release3}

// apiTools returns what checkAPI needs.
func apiTools() []string {
	tools := []string{"apidiff"}
	for _, commit := range slices.Sorted(maps.Values(releases)) {
		tools = append(tools, "commit/"+commit, "api/"+commit)
	}
	return tools
}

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
	text, err1 := os.ReadFile("tests/compatibility/accepted.txt")
	accepted, err2 := compatibility.ParseExceptions(string(text), slices.Sorted(maps.Keys(releases)))
	public, err3 := compatibility.ReadPublic(".")
	completed, err4 := commitOfCompletedLists(".")
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return err
	}
	errs := []error{checkLists(".", completed)}
	for _, version := range slices.Sorted(maps.Keys(releases)) {
		commit := releases[version]
		changes, err1 := output(".", apidiff, "-m", "-incompatible", filepath.Join(os.Getenv("CI_TOOLS"), "api", commit), current)
		listing, err2 := listingAt(".", commit)
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		verdict := compatibility.Judge(changes, compatibility.Release{Version: version, Listing: listing}, accepted, public)
		errs = append(errs, verdictError(version, verdict), checkLists(".", commit))
	}
	return errors.Join(errs...)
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

func verdictError(version string, v compatibility.Verdict) (err error) {
	for _, change := range v.Broken {
		err = errors.Join(err, fmt.Errorf("broken since %s: %s; keep the old name beside the new one, and mark it Deprecated", version, change))
	}
	for _, exception := range v.Stale {
		err = errors.Join(err, fmt.Errorf("accepted.txt has an exception for %s that matches nothing: %s", version, exception))
	}
	return err
}

// commitOfCompletedLists returns the commit that added api.txt. The lists of 0.3.0 lacked some of what it offers, such as its names in
// Go and the settings of its connectors. That commit has them all, so it is held like a release.
func commitOfCompletedLists(repository string) (string, error) {
	log, err := output(repository, "git", "log", "--reverse", "--diff-filter=A", "--format=%h", "--", compatibility.ListingFile)
	first, _, _ := strings.Cut(log, "\n")
	if err == nil && first == "" {
		err = fmt.Errorf("no commit has added %s", compatibility.ListingFile)
	}
	return first, err
}

// listingAt returns the api.txt of a commit, which is empty if the commit has none.
func listingAt(repository, commit string) (compatibility.Listing, error) {
	text, err := output(repository, "git", "ls-tree", "--name-only", commit, compatibility.ListingFile)
	if err == nil && text != "" {
		text, err = output(repository, "git", "show", commit+":"+compatibility.ListingFile)
	}
	if err != nil {
		return nil, err
	}
	return compatibility.ParseListing(text)
}

// checkListing finds the names that the api.txt of a release promises, and that today's lacks or marks as unstable.
func checkListing(repository, release string) error {
	released, err1 := listingAt(repository, release)
	current, err2 := compatibility.ReadListing(repository)
	err := errors.Join(err1, err2)
	kept := current.Promised()
	for _, name := range released.Promised() {
		if _, found := slices.BinarySearch(kept, name); !found {
			err = errors.Join(err, fmt.Errorf("api.txt no longer promises a name of the release %s: %s", release, name))
		}
	}
	return err
}

// checkLists finds lines of a release's promised_*.txt, public.txt and api.txt that are in no such list any more. Tests compare the
// build with these lists, so a line that was deleted by hand would go unnoticed. A list may move to another folder.
func checkLists(repository, release string) error {
	isList := func(file string) bool {
		return strings.HasPrefix(path.Base(file), "promised_") || file == "tests/compatibility/public.txt"
	}
	released, err1 := output(repository, "git", "ls-tree", "-r", "--name-only", release)
	current, err2 := output(repository, "git", "ls-files")
	err := errors.Join(err1, err2, checkListing(repository, release))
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
