package harness

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// Goal: SinceRelease leaves out no release. Method: its table against that of docs/compatibility.md.
func TestReleasesAreThoseOfTheManual(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(Root(), "docs", "compatibility.md"))
	if err != nil {
		t.Fatal(err)
	}
	var documented []Release
	for _, row := range regexp.MustCompile("(?m)^\\| (\\d+\\.\\d+\\.\\d+) \\| `(\\w+)` \\|").FindAllStringSubmatch(string(page), -1) {
		documented = append(documented, Release{row[1], row[2]})
	}
	if !slices.Equal(releases, documented) {
		t.Errorf("the releases are %v here, and %v in the manual", releases, documented)
	}
}
