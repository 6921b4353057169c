package promise

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
)

// Rewrite is the flag -rewrite of the tests that import this package: they write what they found to their golden files.
var Rewrite = flag.Bool("rewrite", false, "write the golden files anew")

// Keep fails the test if have lacks a line of the file, and if it has a new one. The flag -rewrite adds what
// is new to the file.
// The order of have does not matter. Lines of the file that begin with # are comments.
func Keep(t testing.TB, file string, have []string) {
	t.Helper()
	rewrite := *Rewrite
	text, err := os.ReadFile(file)
	if err != nil && (!rewrite || !os.IsNotExist(err)) {
		t.Fatal(err)
	}
	comments, list := parse(string(text))
	broken, added := compare(list, have)
	if len(broken) > 0 {
		t.Errorf("%s: users rely on what this build has not, or has otherwise:\n\t%s", file, strings.Join(broken, "\n\t"))
	}
	if rewrite {
		all := append(slices.Clone(list), added...)
		slices.Sort(all)
		if err := os.WriteFile(file, []byte(strings.Join(append(comments, all...), "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if len(added) > 0 {
		t.Errorf("%s: this is new, and every later build will have to keep it; go test -tags node -rewrite adds it:\n\t%s",
			file, strings.Join(added, "\n\t"))
	}
}

func parse(text string) (comments, list []string) {
	for _, line := range strings.Split(text, "\n") {
		switch {
		case strings.HasPrefix(line, "#"):
			comments = append(comments, line)
		case line != "":
			list = append(list, line)
		}
	}
	return comments, list
}

// compare returns the lines of the list that have lacks, and those of have that are not in the list, in order.
func compare(list, have []string) (broken, added []string) {
	for _, line := range list {
		if !slices.Contains(have, line) {
			broken = append(broken, line)
		}
	}
	for _, line := range have {
		if !slices.Contains(list, line) && !slices.Contains(added, line) {
			added = append(added, line)
		}
	}
	slices.Sort(broken)
	slices.Sort(added)
	return broken, added
}
