package reference

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Goal: every difference between a file and its page is found. Method: write a page, then change, shorten, extend and delete the file.
func TestNegativeControlComparison(t *testing.T) {
	p, file := New("Title", "here"), filepath.Join(t.TempDir(), "page.md")
	p.Table("key, default", [][]string{{"a", "1"}, {"b", "2"}})
	if p.compare(file, false) == nil {
		t.Error("a missing file passes")
	}
	if err := p.compare(file, true); err != nil {
		t.Fatal(err)
	}
	if err := p.compare(file, false); err != nil {
		t.Errorf("the written page differs: %v", err)
	}
	good := p.text.String()
	for _, bad := range []string{
		strings.Replace(good, "2", "3", 1), strings.TrimSuffix(good, "| b | 2 |\n"), good + "| c | 3 |\n", good + "\n", "",
	} {
		if err := os.WriteFile(file, []byte(bad), 0o644); err != nil {
			t.Fatal(err)
		}
		if p.compare(file, false) == nil {
			t.Errorf("%q passes", bad)
		}
	}
}

// Goal: text from the code cannot break a table or turn into markup. Method: one row with such characters, and an empty column.
func TestTextStaysText(t *testing.T) {
	var p Page
	p.Table("key, default, meaning", [][]string{{Code("a|b", ""), "", Text("logs-* or\n<id>, `a*b`")}})
	if want := "\n| key | meaning |\n|---|---|\n| `a\\|b` | logs-\\* or \\<id>, `a*b` |\n"; p.text.String() != want {
		t.Errorf("got %q, want %q", p.text.String(), want)
	}
}
