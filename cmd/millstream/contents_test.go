//go:build node || integration

package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

const repository = "../.." // seen from this package

// Goal: a reader can reach every page from the contents. Method: look for a link to each Markdown file below docs.
func TestContentsLinkEveryPage(t *testing.T) {
	contents := harness.Page(t, "docs/README.md")
	for _, name := range filesIn(t, "docs", ".md") {
		isForward := name == "worker-protocol.md" // for the messages of 0.3.0
		if name != "README.md" && !isForward && !strings.Contains(contents, "]("+name+")") {
			t.Errorf("docs/README.md has no link to %s", name)
		}
	}
}

// Goal: a user who searches docs/operate/troubleshooting.md for an error message finds it, also after the message is reworded. Method: each
// quoted message in the first column of its tables must be in the product's source. An ellipsis stands for a variable part.
func TestTroubleshootingQuotesRealMessages(t *testing.T) {
	var source strings.Builder
	for _, folder := range []string{"proto", "state", "partition", "topology", "actors", "cluster", "cmd/millstream"} {
		for _, name := range filesIn(t, folder, ".go") {
			if !strings.HasSuffix(name, "_test.go") {
				source.WriteString(harness.Page(t, folder+"/"+name))
			}
		}
	}
	rows := regexp.MustCompile("(?m)^\\| (`[^|]+)").FindAllStringSubmatch(harness.Page(t, "docs/operate/troubleshooting.md"), -1)
	if len(rows) < 10 {
		t.Fatalf("only %d messages were found", len(rows))
	}
	for _, row := range rows {
		for _, message := range inCode.FindAllStringSubmatch(row[1], -1) {
			for part := range strings.SplitSeq(message[1], "…") {
				if !strings.Contains(source.String(), strings.TrimSpace(part)) {
					t.Errorf("docs/operate/troubleshooting.md quotes %q, but no source file has %q", message[1], part)
				}
			}
		}
	}
}

// filesIn lists the files with a suffix below a folder of the repository, relative to that folder.
func filesIn(t *testing.T, folder, suffix string) (names []string) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(filepath.Join(repository, folder)), ".", func(name string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(name, suffix) {
			names = append(names, name)
		}
		return err
	})
	if err != nil || len(names) == 0 {
		t.Fatalf("%d files in %s: %v", len(names), folder, err)
	}
	return names
}
