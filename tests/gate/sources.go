package main

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// testFunc is a test, a fuzz target or an example, as the sources show it.
type testFunc struct {
	dir, name string
	builds    []tags // with which its file is compiled
	marked    bool   // it begins with integration.Only
}

func (f testFunc) builtWith(t tags) bool { return slices.Contains(f.builds, t) }

var testDeclaration = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Example)\w*)\((?:\w+ \*testing\.[TF])?\) \{(\n\tintegration\.Only\()?`)

// readTests finds the tests of all modules below root.
func readTests(root string) (tests []testFunc, err error) {
	err = fs.WalkDir(os.DirFS(root), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && slices.Contains([]string{".git", "testdata", "node_modules"}, d.Name()) {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(name, "_test.go") {
			return err
		}
		builds, err := buildsOf(filepath.Join(root, filepath.Dir(name)), d.Name())
		if err != nil {
			return err
		}
		text, err := os.ReadFile(filepath.Join(root, name))
		for _, m := range testDeclaration.FindAllSubmatch(text, -1) {
			tests = append(tests, testFunc{filepath.ToSlash(filepath.Dir(name)), string(m[1]), builds, len(m[2]) > 0})
		}
		return err
	})
	return tests, err
}

// runs reports whether a test function is part of the run, with at least one of its subtests.
func (t goTest) runs(f testFunc) bool {
	inPackage := slices.ContainsFunc(strings.Fields(t.packages), func(p string) bool {
		return inFolder(f.dir, filepath.ToSlash(filepath.Join(t.dir, p))) || t.dir == "" && p == "./..."
	})
	run, _, _ := strings.Cut(t.run, "/")
	enabled := f.builtWith(t.tags) && (!f.marked || t.tags == allTags)
	narrowedOut := t.onlyMarked && !f.marked || t.onlyAdded && f.builtWith(noTags)
	return inPackage && enabled && !narrowedOut &&
		regexp.MustCompile(run).MatchString(f.name) && (t.skip == "" || !regexp.MustCompile(t.skip).MatchString(f.name))
}

// narrow turns a run with onlyMarked or onlyAdded into runs that name their packages and tests. A pattern of -run holds for all
// packages of a run, so a package gets a run of its own if the pattern would match one of its other tests.
func (t goTest) narrow(tests []testFunc) (runs []goTest, err error) {
	wanted := map[string][]string{} // the names of tests, by folder
	anywhere := map[string]bool{}
	for _, f := range tests {
		if t.runs(f) {
			wanted[f.dir] = append(wanted[f.dir], f.name)
			anywhere[f.name] = true
		}
	}
	if len(wanted) == 0 && t.onlyMarked {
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
		isNamesake := func(f testFunc) bool { return f.dir == dir && anywhere[f.name] && f.builtWith(t.tags) && !t.runs(f) }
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
