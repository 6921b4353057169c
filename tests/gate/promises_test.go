package main

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/compatibility"
	"github.com/millstream-io/millstream/tests/integration"
)

// Goal: a name that api.txt has promised can be neither deleted nor marked as unstable, while an unstable one may go. Method: a
// repository whose second commit adds the list, and edits of it.
func TestListedNamesStay(t *testing.T) {
	integration.Only(t)
	const list = compatibility.ListingFile
	dir := repository(t, map[string]string{"README.md": "a release without the list"},
		map[string]string{list: "a.Draft func unstable\na.Fresh func new\na.Old func 0.3.0\n"}, map[string]string{list: ""})
	commit, err := commitOfCompletedLists(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := checkLists(dir, commit+"~1"); err != nil {
		t.Error(err)
	}
	for text, lost := range map[string]string{
		"a.Fresh func 0.4.0\na.Old func 0.3.0\n":    "",
		"a.Fresh func new\n":                        "a.Old",
		"a.Fresh func unstable\na.Old func 0.3.0\n": "a.Fresh",
	} {
		writeFiles(t, dir, map[string]string{list: text})
		if err := checkLists(dir, commit); (err == nil) != (lost == "") || err != nil && !strings.HasSuffix(err.Error(), ": "+lost) {
			t.Errorf("%q: %v, want it to have lost %q", text, err, lost)
		}
	}
}
