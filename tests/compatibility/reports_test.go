package compatibility

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/millstream-io/millstream/proto/promise"
)

var (
	offerCall  = regexp.MustCompile(`\.Offer(?:Waiting)?\(([\w."-]+), (?:func\(|[\w.]+\))`)
	sampleName = regexp.MustCompile("(?m)^([^\\s#]+?)(?:-request|-response)? [`\"]")
)

// plainTextReports are not encoded, so they have no sample.
var plainTextReports = []string{"worker-address"}

// Goal: the fan-out reports, which all travel inside one codec number, keep their names, and each has a sample. Method: the calls of
// Offer in the sources, against the list of what was released and the names in every promised_messages.txt.
func TestReportsStay(t *testing.T) {
	names, unsampled := reportsIn(t, os.DirFS(root+"/cluster"))
	promise.Keep(t, "testdata/promised_reports.txt", names)
	for _, name := range unsampled {
		t.Errorf("the report %s has no sample: name it with a constant of its package, and add it to a promise.KeepMessages", name)
	}
}

// Goal: a report without a sample is found. Method: a small tree with one that has a sample, and two that have none.
func TestNegativeControlReports(t *testing.T) {
	names, unsampled := reportsIn(t, fstest.MapFS{
		"a/names.go":                       {Data: []byte("const (\n\tknown = \"one\"\n\tfresh   = \"two\" // why\n)")},
		"a/other.go":                       {Data: []byte(`r.Offer(b.Far, f); p.Offer(who, o, at, done)`)},
		"a/offer.go":                       {Data: []byte(`r.Offer(known, s.serve); r.OfferWaiting(fresh, func() {})`)},
		"a/testdata/promised_messages.txt": {Data: []byte("one-response `{}`\n")},
	})
	if !slices.Equal(names, []string{"one", "two", "b.Far"}) || !slices.Equal(unsampled, names[1:]) {
		t.Errorf("found %q, and without a sample %q", names, unsampled)
	}
}

// reportsIn returns the names of the reports that the packages of a tree offer, and those among them that have no sample.
func reportsIn(t *testing.T, tree fs.FS) (names, unsampled []string) {
	t.Helper()
	sampled, packages := slices.Clone(plainTextReports), make(map[string][]string)
	check(t, fs.WalkDir(tree, ".", func(file string, _ fs.DirEntry, err error) error {
		isSource := path.Ext(file) == ".go" && !strings.HasSuffix(file, "_test.go") && path.Dir(file) != "observe/fanout"
		if err != nil || !isSource && path.Base(file) != "promised_messages.txt" {
			return err
		}
		text, err := fs.ReadFile(tree, file)
		if isSource {
			packages[path.Dir(file)] = append(packages[path.Dir(file)], string(text))
			return err
		}
		for _, sample := range sampleName.FindAllSubmatch(text, -1) {
			sampled = append(sampled, string(sample[1]))
		}
		return err
	}))
	for _, files := range packages {
		source := strings.Join(files, "\n")
		for _, call := range offerCall.FindAllStringSubmatch(source, -1) {
			name := strings.Trim(call[1], `"`)
			if constant := regexp.MustCompile(`\b` + regexp.QuoteMeta(name) + ` += "([^"]+)"`).FindStringSubmatch(source); constant != nil {
				name = constant[1]
			}
			names = append(names, name)
		}
	}
	return names, slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(sampled, name) })
}
