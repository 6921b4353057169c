package main

import (
	"slices"
	"testing"
)

// Goal: a folder that go.mod ignores is still listed by the gate, and its tests count as added by the tag node. Method: a module with
// such a folder. The control is the package beside it.
func TestIgnoredFoldersStayInTheGate(t *testing.T) {
	dir := t.TempDir()
	const test = "package p\n\nimport \"testing\"\n\nfunc TestOne(t *testing.T) {}\n"
	writeFiles(t, dir, map[string]string{
		"go.mod": "module " + module[:len(module)-1] + "\n\ngo 1.26\n\nignore ./slow\n", "slow/deep/p_test.go": test, "quick/p_test.go": test,
	})
	packages, err := packagesOf(dir)
	if err != nil || !slices.Equal(packages, []string{"quick", "slow/deep"}) {
		t.Errorf("the packages are %q: %v", packages, err)
	}
	if got, err := withIgnored(dir, allTags, "./slow/...", "./quick"); err != nil || !slices.Equal(got, []string{"./slow/deep", "./quick"}) {
		t.Errorf("the patterns are %q: %v", got, err)
	}
	tests, err := readTests(dir)
	if err != nil || len(tests) != 2 {
		t.Fatal(tests, err)
	}
	for _, f := range tests {
		if plain := f.runsWith(noTags); plain != (f.dir == "quick") || !f.runsWith(nodeTag) {
			t.Errorf("%s runs with %v", f.dir, f.builds)
		}
	}
}
