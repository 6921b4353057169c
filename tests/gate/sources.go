package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// testFunc is a test, a fuzz target or an example, as the sources show it.
type testFunc struct {
	dir, name string
	tagged    bool // its file has the build tag integration
	marked    bool // it begins with integration.Only
}

var (
	testDeclaration = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Example)\w*)\((?:\w+ \*testing\.[TF])?\) \{(\n\tintegration\.Only\()?`)
	buildTag        = regexp.MustCompile(`^//go:build (.* )?integration\b`)
)

// readTests finds the tests of all modules below root.
func readTests(root string) (tests []testFunc, err error) {
	err = fs.WalkDir(os.DirFS(root), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && slices.Contains([]string{".git", "testdata", "node_modules"}, d.Name()) {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(name, "_test.go") {
			return err
		}
		text, err := os.ReadFile(filepath.Join(root, name))
		for _, m := range testDeclaration.FindAllSubmatch(text, -1) {
			tests = append(tests, testFunc{filepath.ToSlash(filepath.Dir(name)), string(m[1]), buildTag.Match(text), len(m[2]) > 0})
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
	return inPackage && (f.marked || !t.onlyMarked) && (!t.untagged || !f.tagged && !f.marked) &&
		regexp.MustCompile(run).MatchString(f.name) && (t.skip == "" || !regexp.MustCompile(t.skip).MatchString(f.name))
}

// markedPattern names the tests of a run with onlyMarked, for -run.
func markedPattern(root string, t goTest) (string, error) {
	tests, err := readTests(root)
	if err != nil {
		return "", err
	}
	var names []string
	for _, f := range tests {
		if t.runs(f) {
			names = append(names, f.name)
		}
	}
	if len(names) == 0 {
		return "", fmt.Errorf("no test of %s begins with integration.Only", t.packages)
	}
	return "^(" + strings.Join(names, "|") + ")$", nil
}
