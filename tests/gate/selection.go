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
// packages of a run, so two packages share a run only if no test that is wanted in one has an unwanted namesake in the other.
func (t goTest) narrow(tests []testFunc) (runs []goTest, err error) {
	wanted, unwanted := map[string][]string{}, map[string][]string{} // the names of tests, by folder
	for _, f := range t.selection(tests) {
		wanted[f.dir] = append(wanted[f.dir], f.name)
	}
	if len(wanted) == 0 {
		return nil, fmt.Errorf("%s has no test that go test ./... leaves to this step", t.packages)
	}
	for _, f := range tests {
		if f.runsWith(t.tags) && !slices.Contains(wanted[f.dir], f.name) {
			unwanted[f.dir] = append(unwanted[f.dir], f.name)
		}
	}
	matchesIn := func(from, in string) bool {
		return slices.ContainsFunc(wanted[from], func(name string) bool { return slices.Contains(unwanted[in], name) })
	}
	for left := slices.Sorted(maps.Keys(wanted)); len(left) > 0; {
		var together, later, names []string
		for _, dir := range left {
			if slices.ContainsFunc(together, func(other string) bool { return matchesIn(dir, other) || matchesIn(other, dir) }) {
				later = append(later, dir)
			} else {
				together, names = append(together, dir), append(names, wanted[dir]...)
			}
		}
		t.packages, t.run = "./"+strings.Join(together, " ./"), "^("+strings.Join(names, "|")+")$"
		runs, left = append(runs, t), later
	}
	return runs, nil
}
