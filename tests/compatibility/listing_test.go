package compatibility

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/promise"
)

// releasedLines has the checksum of the lines of each release in api.txt. A new release turns the status new into its version, and
// adds its checksum here. None ever changes.
var releasedLines = map[string]string{
	"0.3.0": "3461c6d372d296b12414d7c4b2cc0ebec83ad685e67793013bfeadaee275cd90",
}

// Goal: every public name shows in a diff, no promised one goes, and a new one is needed by users or marked as unstable. Method: the
// API as the compiler has it, against api.txt, the doc comments, the manual and the examples.
func TestPublicNamesAreListed(t *testing.T) {
	for _, problem := range checkListing(t, current(t), releasedLines, *promise.Rewrite) {
		t.Error(problem)
	}
}

// checkListing returns all that is wrong with a build's api.txt. With rewrite it first brings the file up to date.
func checkListing(t *testing.T, b *build, checksums map[string]string, rewrite bool) []string {
	t.Helper()
	file := filepath.Join(b.root, ListingFile)
	l, err := ReadListing(b.root)
	check(t, err)
	unstable, err := unstableNames(b)
	check(t, err)
	if rewrite {
		l = l.updated(b.names, unstable)
		check(t, os.WriteFile(file, []byte(l.text()), 0o644))
	}
	unused, err := unusedNames(b, l)
	check(t, err)
	problems := slices.Concat(changedReleases(l, checksums), l.differences(b.names, unstable), pinnedUnstable(b.names, unstable), unused)
	text, err := os.ReadFile(file)
	check(t, err)
	if string(text) != l.text() {
		problems = append(problems, "api.txt is not sorted, or has a name twice: run go test ./tests/compatibility -rewrite")
	}
	promised := l.Promised()
	for _, entry := range b.public {
		if !slices.ContainsFunc(promised, Public{entry}.Covers) {
			problems = append(problems, fmt.Sprintf("public.txt names %s, which has no promised name: leave it internal", entry))
		}
	}
	return problems
}

// checksumsOf returns the checksum of the lines of each release in a list.
func checksumsOf(l Listing) map[string]string {
	releases := make(map[string]Listing)
	for path, line := range l {
		if line.isReleased() && releases[line.status] == nil {
			releases[line.status] = Listing{}
		}
		if line.isReleased() {
			releases[line.status][path] = line
		}
	}
	sums := make(map[string]string)
	for version, lines := range releases {
		sums[version] = fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(lines.lines(), "\n"))))
	}
	return sums
}

func changedReleases(l Listing, want map[string]string) []string {
	if have := checksumsOf(l); !maps.Equal(have, want) {
		return []string{fmt.Sprintf("a line of a release in api.txt was added, changed or deleted: restore it, see git diff; "+
			"a name that no release has is new or unstable (the checksums are %v)", have)}
	}
	return nil
}

// control writes the small module of testdata/control.txt, where a line `-- NAME` begins a file, and loads it.
func control(t *testing.T) *build {
	t.Helper()
	text, err := os.ReadFile("testdata/control.txt")
	check(t, err)
	dir := t.TempDir()
	for _, part := range strings.Split(string(text), "\n-- ")[1:] {
		file, content, _ := strings.Cut(part, "\n")
		check(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, file)), 0o700))
		check(t, os.WriteFile(filepath.Join(dir, file), []byte(content), 0o600))
	}
	b, err := load(dir)
	check(t, err)
	return b
}

// Goal: the list has each kind of name, and admits only those that users need. Method: -rewrite in a small module, which has a name
// for each way to be used and for each way to seem so. Its files want/api.txt and want/problems.txt have the results.
func TestNegativeControlAdmission(t *testing.T) {
	b := control(t)
	read := func(file string) string {
		text, err := os.ReadFile(filepath.Join(b.root, file))
		check(t, err)
		return string(text)
	}
	before, err := ReadListing(b.root)
	check(t, err)
	problems := checkListing(t, b, checksumsOf(before), true)
	if have := read(ListingFile); have != listingHeader+read("want/api.txt") {
		t.Errorf("the list is\n%s", have)
	}
	want := strings.Split(strings.TrimSpace(read("want/problems.txt")), "\n")
	if !slices.EqualFunc(problems, want, strings.Contains) {
		t.Errorf("the problems are\n%s", strings.Join(problems, "\n"))
	}

	sources, err := Programs(b.root, "control")
	check(t, err)
	for text, want := range map[string]bool{
		"shop.Open": true, "x *shop.Receipt) *int": true, "x *shop.Draft": false, "Trial": false, "inner": false,
	} {
		if strings.Contains(string(sources["shop"]), text) != want {
			t.Errorf("the program of a release should have %q: %t\n%s", text, want, sources["shop"])
		}
	}

	good, err := ReadListing(b.root)
	check(t, err)
	for _, edit := range []struct{ line, by, want string }{
		{"shop.InExample func new\n", "", "api.txt lacks shop.InExample"},
		{"shop.Open func 0.3.0\n", "", "a line of a release"},
		{"shop.Open func 0.3.0", "shop.Open func unstable", "a line of a release"},
		{"shop.Unused func new", "shop.Unused func 0.3.0", "a line of a release"},
		{"shop.Unused func new", "shop.Unused func unstable", "shop.Unused as unstable, and its doc comment does not"},
		{"shop.Draft type unstable", "shop.Draft type new", "the line of shop.Draft in api.txt is out of date"},
		{"shop.Unused func new", "shop.Unused func new\nshop.Unused2 func unstable", "lists shop.Unused2, which is gone"},
		{"shop.Unused func new", "shop.Unused func new\nshop.Unused func new", "has a name twice"},
	} {
		check(t, os.WriteFile(filepath.Join(b.root, ListingFile), []byte(strings.Replace(good.text(), edit.line, edit.by, 1)), 0o600))
		if found := strings.Join(checkListing(t, b, checksumsOf(before), false), "\n"); !strings.Contains(found, edit.want) {
			t.Errorf("with %q for %q, %q is not among\n%s", edit.by, edit.line, edit.want, found)
		}
	}
}
