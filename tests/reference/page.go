package reference

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/promise"
)

// Marker begins every generated page.
const Marker = "<!-- Generated"

// Page is a Markdown document that is written from top to bottom.
type Page struct{ text strings.Builder }

// New begins a page. source tells a contributor where to change its contents.
func New(title, source string) *Page {
	p := &Page{}
	fmt.Fprintf(&p.text, "%s from %s by `task gen`. Do not edit. -->\n", Marker, source)
	p.Heading(1, title)
	return p
}

// Heading adds a heading of a level from 1.
func (p *Page) Heading(level int, text string) { p.Paragraph(strings.Repeat("#", level) + " " + text) }

// Paragraph adds Markdown, or nothing if it is blank.
func (p *Page) Paragraph(markdown string) {
	if markdown = strings.TrimSpace(markdown); markdown != "" {
		p.text.WriteString("\n" + markdown + "\n")
	}
}

// Table adds a table whose cells are Markdown, or nothing without rows. The header has commas between its cells. Columns that are
// empty in every row are left out.
func (p *Page) Table(header string, rows [][]string) {
	if len(rows) == 0 {
		return
	}
	used := map[int]bool{}
	for _, row := range rows {
		for i, cell := range row {
			used[i] = used[i] || cell != ""
		}
	}
	p.text.WriteString("\n")
	for n, row := range append([][]string{strings.Split(header, ", ")}, rows...) {
		rule := "|"
		for i, cell := range row {
			if used[i] {
				p.text.WriteString(strings.TrimRight("| "+strings.ReplaceAll(oneLine(cell), "|", `\|`), " ") + " ")
				rule += "---|"
			}
		}
		p.text.WriteString("|\n")
		if n == 0 {
			p.text.WriteString(rule + "\n")
		}
	}
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// Code returns the texts as code spans with commas between them. It leaves out empty ones.
func Code(texts ...string) string {
	var spans []string
	for _, text := range texts {
		if text != "" {
			spans = append(spans, "`"+text+"`")
		}
	}
	return strings.Join(spans, ", ")
}

var markup = strings.NewReplacer(`\`, `\\`, "*", `\*`, "<", `\<`, "$", `\$`, "~", `\~`, "](", `]\(`, "__", `\_\_`)

// Text turns plain text, such as a help text or a comment, into Markdown that shows the same characters. Backquotes still mark code.
func Text(plain string) string {
	parts := strings.Split(plain, "`")
	for i := 0; i < len(parts); i += 2 {
		parts[i] = markup.Replace(parts[i])
	}
	return strings.Join(parts, "`")
}

// Keep fails the test unless the file has exactly this page. With the flag -rewrite it writes the file.
func (p *Page) Keep(t testing.TB, file string) {
	t.Helper()
	if err := p.compare(file, *promise.Rewrite); err != nil {
		t.Error(err)
	}
}

func (p *Page) compare(file string, rewrite bool) error {
	if rewrite {
		return os.WriteFile(file, []byte(p.text.String()), 0o644)
	}
	stored, err := os.ReadFile(file)
	if err != nil {
		return fmt.Errorf("%w; `task gen` writes it", err)
	}
	const end = "(the end)"
	have, want := append(strings.Split(string(stored), "\n"), end), append(strings.Split(p.text.String(), "\n"), end)
	for i := range min(len(have), len(want)) {
		if have[i] != want[i] {
			return fmt.Errorf("%s:%d differs from the code; `task gen`, or this test with -rewrite, writes it anew\npage: %s\ncode: %s",
				filepath.Base(file), i+1, have[i], want[i])
		}
	}
	return nil
}
