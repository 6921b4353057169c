package lint

import (
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

const releasedPackages = "testdata/packages_0.3.0.txt"

// entries returns the lines of a list, without comments.
func entries(t *testing.T, file string) []string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool { return line == "" || line[0] == '#' })
}

// Goal: a new package cannot pass for one of 0.3.0. Method: the checksum of the list, which needs no git history.
func TestReleasedPackagesStay(t *testing.T) {
	const want = "ae13689eba9b735f18001f21f41f2f8ba72fd98914edca879956ddce0ef9cbe4"
	if have := fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(entries(t, releasedPackages), "\n")))); have != want {
		t.Errorf("%s has changed: restore it; %s", releasedPackages, whyInternal)
	}
}

// Goal: a new package outside an internal folder is caught, and no other. Method: trees of one package.
func TestNegativeControlNewPackages(t *testing.T) {
	released, public := []string{"state/old"}, []string{"state/open", "state/partly.Type"}
	const code = "package p; func F() {}"
	for _, c := range []struct {
		file, text string
		want       int
	}{
		{"state/fresh/a.go", code, 1},
		{"state/old/below/a.go", code, 1},
		{"state/open/below/a.go", code, 1},
		{"state/internals/a.go", code, 1},
		{"tests/fresh/a.go", "package p; const A = 1", 1},
		{"state/old/a.go", code, 0},
		{"state/open/a.go", code, 0},
		{"state/partly/a.go", code, 0},
		{"state/internal/fresh/a.go", code, 0},
		{"cmd/fresh/a.go", "package main; func main() {}", 0},
		{"tests/fresh/a_test.go", code, 0},
		{"tests/fresh/doc.go", "// Package p has tests.\npackage p", 0},
	} {
		if found := newPackages(parsed(t, c.file, c.text), released, public); len(found) != c.want {
			t.Errorf("%s: found %v, want %d", c.file, found, c.want)
		}
	}
}
