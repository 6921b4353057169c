package main

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// selection returns the tests that are part of the run, each with at least one of its subtests.
func (t goTest) selection(tests []testFunc) (selected []testFunc) {
	topLevel, _, _ := strings.Cut(t.run, "/")
	run, skip := regexp.MustCompile(topLevel), regexp.MustCompile(t.skip)
	ownModule, folders := path.Clean(t.dir), strings.Fields(t.packages)
	for i, p := range folders {
		if folders[i] = path.Join(t.dir, p); folders[i] == "..." {
			folders[i] = "./..." // Join has dropped the dot
		}
	}
	for _, f := range tests {
		inPackages := f.module == ownModule && slices.ContainsFunc(folders, func(p string) bool { return inFolder(f.dir, p) })
		narrowedOut := t.onlyMarked && !f.marked || t.onlyAdded && f.runsWith(noTags)
		if inPackages && f.runsWith(t.tags) && !narrowedOut && run.MatchString(f.name) && (t.skip == "" || !skip.MatchString(f.name)) {
			selected = append(selected, f)
		}
	}
	return selected
}

// narrow turns a run with onlyMarked or onlyAdded into runs that name their packages and tests. A pattern of -run holds for all
// packages of a run, so a package gets a run of its own if the pattern would match one of its other tests.
func (t goTest) narrow(tests []testFunc) (runs []goTest, err error) {
	wanted := map[string][]string{} // the names of tests, by folder
	anywhere := map[string]bool{}
	for _, f := range t.selection(tests) {
		wanted[f.dir] = append(wanted[f.dir], f.name)
		anywhere[f.name] = true
	}
	if len(wanted) == 0 {
		return nil, fmt.Errorf("%s has no test that go test ./... leaves to this step", t.packages)
	}
	of := func(dirs ...string) goTest {
		var names []string
		for _, dir := range dirs {
			names = append(names, wanted[dir]...)
		}
		run := t
		run.packages, run.run = "./"+strings.Join(dirs, " ./"), "^("+strings.Join(names, "|")+")$"
		return run
	}
	var together []string
	for _, dir := range slices.Sorted(maps.Keys(wanted)) {
		isNamesake := func(f testFunc) bool {
			return f.dir == dir && f.runsWith(t.tags) && anywhere[f.name] && !slices.Contains(wanted[dir], f.name)
		}
		if slices.ContainsFunc(tests, isNamesake) {
			runs = append(runs, of(dir))
		} else {
			together = append(together, dir)
		}
	}
	if len(together) > 0 {
		runs = append(runs, of(together...))
	}
	return runs, nil
}
