//go:build integration && linux

package matrix

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

var rewrite = flag.Bool("rewrite", false, "write docs/operate/events.md anew")

const introduction = `# What happens when…

<!-- Generated from tests/matrix: go test -tags integration ./tests/matrix -run Page -rewrite -->

This page lists what can happen to a cluster, what each feature then does, and what you do. **A feature that an event does not list goes
on, and loses nothing.** Consumers may get a record twice; all other results have each exactly once.

Every event is tested on three nodes with authentication, several partitions and default settings, with all of these in use at once:
%s.

Problems show in ` + "`millstream cluster health`, `app ls`, `connect ls` and `SHOW QUERIES`" + `, or as a client's error.
`

var groupTitles = map[int]string{failures: "Failures", maintenance: "Maintenance", changes: "Changes", backInTime: "Going back in time"}

// Goal: the manual says what the cells expect. Method: its page is generated from them.
func TestPage(t *testing.T) {
	file := filepath.Join(harness.Root(), "docs", "operate", "events.md")
	if *rewrite {
		check(t, os.WriteFile(file, []byte(page()), 0o644))
	}
	if text, err := os.ReadFile(file); err != nil || string(text) != page() {
		t.Errorf("%s is outdated (%v): run this test with -rewrite", file, err)
	}
}

// Goal: no reaction escapes the cells or the manual by a misspelling, and no row takes another's status. Method: their names.
func TestNames(t *testing.T) {
	for _, r := range rows {
		for _, reaction := range r.reactions {
			regexp.MustCompile(reaction.says)
			for _, name := range reaction.to {
				if !slices.ContainsFunc(events, func(e *event) bool { return e.name == name }) {
					t.Errorf("%s reacts to %s, which is no event", r.name, name)
				}
			}
			if (reaction.fix != nil) != (reaction.remedy != "") {
				t.Errorf("%s: the remedy for %q is typed or described, but not both", r.name, reaction.says)
			}
		}
		if slices.ContainsFunc(rows, func(other *row) bool { return other != r && strings.HasPrefix(other.name, r.name) }) {
			t.Errorf("another row's name begins with %s", r.name)
		}
	}
}

func page() string {
	var titles []string
	for _, r := range rows {
		titles = append(titles, lowerFirst(r.title))
	}
	var b strings.Builder
	fmt.Fprintf(&b, introduction, wrap(strings.Join(titles, "; ")))
	for i, e := range events {
		if i == 0 || events[i-1].group != e.group {
			fmt.Fprintf(&b, "\n## %s\n", groupTitles[e.group])
		}
		fmt.Fprintf(&b, "\n### %s\n\n%s\n%s", e.title, wrap(e.effect+" "+e.remedy), tableOf(e))
	}
	return b.String()
}

// tableOf has one line for all rows that react alike.
func tableOf(e *event) string {
	var lines []string
	titles := map[string][]string{}
	for _, r := range rows {
		for _, reaction := range reactionsOf(r, e) {
			if reaction.effect == "" {
				continue
			}
			line, title := reaction.effect+" | "+reaction.remedy, r.title
			if titles[line] == nil {
				lines = append(lines, line)
			} else {
				title = lowerFirst(title)
			}
			titles[line] = append(titles[line], title)
		}
	}
	if len(lines) == 0 {
		return ""
	}
	table := "\n| Feature | What happens | What to do |\n|---|---|---|\n"
	for _, line := range lines {
		table += strings.Replace(fmt.Sprintf("| %s | %s |\n", strings.Join(titles[line], ", "), line), "|  |", "| |", 1)
	}
	return table
}

// lowerFirst leaves names and abbreviations as they are.
func lowerFirst(title string) string {
	if regexp.MustCompile(`^(Go |[A-Z][A-Z0-9])`).MatchString(title) {
		return title
	}
	return strings.ToLower(title[:1]) + title[1:]
}

func wrap(text string) string {
	const columns = 140
	var lines []string
	for _, word := range strings.Fields(text) {
		if last := len(lines) - 1; last >= 0 && len(lines[last])+1+len(word) < columns {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return strings.Join(lines, "\n")
}
