package lint

import (
	"os"
	"path"
	"slices"
	"testing"
)

// Goal: a page of the manual that a message or a comment names exists, with its heading. Method: follow every such path in the files of
// the product, and those of released messages.
func TestNamedPagesExist(t *testing.T) {
	dir, err := root()
	if err != nil {
		t.Fatal(err)
	}
	read := func(name string) (string, bool) { return readAny(dir, name) }
	found := brokenPagePaths("a released message", pagesOfReleases, read)
	kinds := []string{".go", ".proto", ".py", ".js", ".html", ".json", ".yaml", ".yml", ".tmpl", ".tpl", ".txt", ".service"}
	err = walk(dir, func(rel, full string) error {
		if !readByUsers(rel) || !slices.Contains(kinds, path.Ext(rel)) {
			return nil
		}
		text, err := os.ReadFile(full)
		found = append(found, brokenPagePaths(rel, string(text), read)...)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range found {
		t.Error(f)
	}
}

// Goal: the check finds a moved page and a renamed heading. Method: messages against a manual of one page.
func TestNegativeControlPagePaths(t *testing.T) {
	read := func(name string) (string, bool) { return "# Top\n## Beyond the cut", name == "docs/operate/a.md" }
	for text, want := range map[string]int{
		`"see docs/operate/a.md, or docs/operate/a.md#beyond-the-cut."`: 0, `"see docs/a.md"`: 1, "// docs/operate/a.md#gone": 1,
	} {
		if found := brokenPagePaths("a.go", text, read); len(found) != want {
			t.Errorf("%s: %v, want %d findings", text, found, want)
		}
	}
}
