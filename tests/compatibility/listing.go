package compatibility

import (
	"errors"
	"fmt"
	"go/types"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// ListingFile is the list of public names, relative to a checkout.
const ListingFile = "tests/compatibility/api.txt"

// The statuses of a name that no release has promised. The status of any other is the version of the release that promised it.
const (
	statusNew      = "new"      // the next release will promise it
	statusUnstable = "unstable" // it may change or go in any build
)

const listingHeader = `# Every exported name of the public packages: NAME KIND STATUS.
# The status is the release that promised the name, or new, or unstable.
# go test ./tests/compatibility -rewrite writes the lines that are new or unstable. CONTRIBUTING.md says which names may join.
`

var listingLine = regexp.MustCompile(`^(\S+) (const|var|func|type|field|method) (new|unstable|\d+\.\d+\.\d+)$`)

// Listing is the content of api.txt, by name.
type Listing map[string]listed

type listed struct{ kind, status string }

func (l listed) isReleased() bool {
	return l.status != "" && l.status != statusNew && l.status != statusUnstable
}

// ParseListing reads the text of api.txt. The releases up to 0.3.0 have none, which is the same as an empty text.
func ParseListing(text string) (Listing, error) {
	l := make(Listing)
	for i, line := range strings.Split(text, "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		parts := listingLine.FindStringSubmatch(line)
		if parts == nil {
			return nil, fmt.Errorf("api.txt, line %d: want `NAME KIND STATUS`, have %q", i+1, line)
		}
		l[parts[1]] = listed{kind: parts[2], status: parts[3]}
	}
	return l, nil
}

// ReadListing reads the api.txt of the checkout in root.
func ReadListing(root string) (Listing, error) {
	text, err := os.ReadFile(filepath.Join(root, ListingFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return ParseListing(string(text))
}

// Unstable reports whether the list marks a name as unstable.
func (l Listing) Unstable(name string) bool { return l[name].status == statusUnstable }

// unstableObjects returns the declarations that have only unstable names.
func (l Listing) unstableObjects(names []*name) map[types.Object]bool {
	unstable := make(map[types.Object]bool)
	for _, n := range names {
		soFar, seen := unstable[n.object]
		unstable[n.object] = l.Unstable(n.path) && (soFar || !seen)
	}
	return unstable
}

// Promised returns the names that are not unstable, sorted.
func (l Listing) Promised() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l)), l.Unstable)
}

// lines returns the lines of the list, sorted by name.
func (l Listing) lines() []string {
	var lines []string
	for _, path := range slices.Sorted(maps.Keys(l)) {
		lines = append(lines, path+" "+l[path].kind+" "+l[path].status)
	}
	return lines
}

func (l Listing) text() string { return listingHeader + strings.Join(l.lines(), "\n") + "\n" }

// updated returns the list that fits a build's names. It keeps every line of a release as it is.
func (l Listing) updated(names []*name, unstable map[*name]bool) Listing {
	next := maps.Clone(l)
	maps.DeleteFunc(next, func(_ string, line listed) bool { return !line.isReleased() })
	for _, n := range names {
		switch {
		case l[n.path].isReleased():
		case unstable[n]:
			next[n.path] = listed{n.kind, statusUnstable}
		default:
			next[n.path] = listed{n.kind, statusNew}
		}
	}
	return next
}

// differences compares the list with a build's names and their doc comments.
func (l Listing) differences(names []*name, unstable map[*name]bool) (problems []string) {
	const rewrite = "go test ./tests/compatibility -rewrite"
	add := func(format string, a ...any) { problems = append(problems, fmt.Sprintf(format, a...)) }
	gone := maps.Clone(l)
	for _, n := range names {
		delete(gone, n.path)
		switch line, ok := l[n.path]; {
		case !ok:
			add("api.txt lacks %s: unexport it or move it to an internal package, or else list it with %s", n.path, rewrite)
		case line.isReleased() && line.kind != n.kind:
			add("%s has promised %s as a %s, and it is a %s now: restore it", line.status, n.path, line.kind, n.kind)
		case line.isReleased() && unstable[n]:
			add("%s has promised %s, so it cannot become unstable: delete the paragraph %q of its doc comment", line.status, n.path, unstableMark)
		case l.Unstable(n.path) && !unstable[n]:
			add("api.txt marks %s as unstable, and its doc comment does not: add a paragraph that begins with %q", n.path, unstableMark)
		case line.kind != n.kind, unstable[n] && !l.Unstable(n.path):
			add("the line of %s in api.txt is out of date: run %s", n.path, rewrite)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(gone)) {
		if l[path].isReleased() {
			add("%s has promised %s, which is gone: keep the old name beside the new one, and mark it Deprecated", l[path].status, path)
		} else {
			add("api.txt lists %s, which is gone: run %s", path, rewrite)
		}
	}
	return problems
}
