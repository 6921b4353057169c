package lint

import (
	"fmt"
	"path"
	"regexp"
	"strings"
)

var (
	link       = regexp.MustCompile(`\]\(([^()\s]+)\)`)
	heading    = regexp.MustCompile(`^#+ +(.*)`)
	notInSlugs = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)
)

// brokenLinks follows the relative links of a document, to files and to headings. read returns the text of a file or
// folder of the repository, and false where there is none.
func brokenLinks(name, text string, read func(string) (string, bool)) []finding {
	var out []finding
	for _, line := range outsideFences(text) {
		for _, m := range link.FindAllStringSubmatch(line, -1) {
			to, anchor, _ := strings.Cut(m[1], "#")
			if strings.Contains(to, ":") {
				continue // another site
			}
			target, there := text, true
			if to != "" {
				target, there = read(path.Join(path.Dir(name), to))
			}
			if !there || anchor != "" && !slugs(target)[anchor] {
				out = append(out, finding{"link", name, m[1], fmt.Sprintf("links to %s, which is not there", m[1])})
			}
		}
	}
	return out
}

// outsideFences returns the lines of a document that are not in fenced blocks.
func outsideFences(text string) []string {
	var out []string
	fenced := false
	for _, line := range strings.Split(text, "\n") {
		switch {
		case strings.HasPrefix(line, "```"):
			fenced = !fenced
		case !fenced:
			out = append(out, line)
		}
	}
	return out
}

// slugs are the names by which links reach the headings of a document: small letters, with hyphens for spaces.
func slugs(text string) map[string]bool {
	out := map[string]bool{}
	for _, line := range outsideFences(text) {
		if m := heading.FindStringSubmatch(line); m != nil {
			out[strings.ReplaceAll(notInSlugs.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
		}
	}
	return out
}

// pagePath matches a page of the manual as the source names it: from the root of the repository, perhaps with an anchor.
var pagePath = regexp.MustCompile(`\bdocs/[\w/-]+\.md(#[\w-]+)?`)

// pagesOfReleases are the pages that the messages of released builds name. Users still follow them.
const pagesOfReleases = "docs/worker-protocol.md" // 0.3.0

// brokenPagePaths follows the paths of pages in the messages and comments of a source file.
func brokenPagePaths(name, text string, read func(string) (string, bool)) []finding {
	var out []finding
	for _, named := range pagePath.FindAllString(text, -1) {
		page, anchor, _ := strings.Cut(named, "#")
		if target, there := read(page); !there || anchor != "" && !slugs(target)[anchor] {
			out = append(out, finding{"link", name, named, fmt.Sprintf("names %s, which is not there", named)})
		}
	}
	return out
}
