package lint

import (
	"go/ast"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// The rule old-word keeps two words out of what users read: "door" for a listener, and "member" for a node.
//
// It looks at prose, which is a string with a blank in it, and there only at words that stand alone. So names keep their bytes without
// an exception: the label "door", the option --members, the file member.key, the route /members/{member}.
//
// Syntax cannot tell a node from a member of a consumer group. So "member" passes where the string or the file's path is about groups or
// JSON objects, unless it stands in a phrase that only a node fits:
//
//	"stop the other members of that group"   passes, since it names the group
//	"stop the other members"                 passes only in a file about groups
//	"group %q: the member is starting"       never passes

const whyOldWord = "what users read says node and listener; member is for groups and JSON objects"

// The patterns for words take text in lower case.
var (
	// oldWord matches with the words before and after, which name the finding in ratchet.txt.
	oldWord = regexp.MustCompile(`(?:^|(\w*)[\s(])(doors?|members?)(?:'s)?(?:$|[\s,;:?)](\w*)|\.(?:$|\s))`)

	nodePhrase = regexp.MustCompile(`\b(this member|member %d|member is (starting|closing)|member's (log|disk|clock|state))\b`)
	otherSense = regexp.MustCompile(`\b(groups?|consumers?|subscriptions?|objects?|json|payload|` +
		`(its|no) members|member (id|epoch)|member file|label member)\b`)
	groupPath = regexp.MustCompile(`group|share|subscription|json`)

	// quotedText matches the strings of JavaScript, Python, JSON and YAML that end in their line.
	quotedText  = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|` + "`[^`]*`")
	commentLine = regexp.MustCompile(`^\s*(//|/?\*|#|""")`)
	// interpolation matches code within such a string, as in ${m.member} or {member!r}.
	interpolation = regexp.MustCompile(`\{[^{}]*\}`)
)

// readByUsers reports whether the strings of a file may reach a user. Those of tests, benchmarks and build tools do not.
func readByUsers(name string) bool {
	forContributors := func(folder string) bool {
		return strings.HasSuffix(folder, "test") || slices.Contains([]string{"tests", "benchmarks", "scripts", "tools"}, folder)
	}
	return !strings.HasSuffix(name, "_test.go") && !slices.ContainsFunc(strings.Split(path.Dir(name), "/"), forContributors)
}

// oldWords finds the old words in the string literals of a Go file.
func oldWords(s *source) []finding {
	if s.generated || !readByUsers(s.path) {
		return nil
	}
	return breaches("old-word", s, uses(s, func(n ast.Node) string {
		literal, ok := n.(*ast.BasicLit)
		if !ok || literal.Kind != token.STRING {
			return ""
		}
		text, _ := strconv.Unquote(literal.Value) // the parser has accepted it
		return oldWordIn(s.path, text)
	}))
}

// oldWordsInText finds them in the strings of the console, the Python package, the OpenAPI descriptions and the deployment files.
func oldWordsInText(name, text string) []finding {
	var found []use
	for i, line := range strings.Split(text, "\n") {
		if commentLine.MatchString(line) {
			continue
		}
		for _, quoted := range quotedText.FindAllString(line, -1) {
			if phrase := oldWordIn(name, interpolation.ReplaceAllString(quoted[1:len(quoted)-1], "")); phrase != "" {
				found = append(found, use{phrase, i + 1})
			}
		}
	}
	return breaches("old-word", &source{path: name}, found)
}

// hasUserText reports whether a file that is not Go has strings for users. A folder lib or a hidden one has others' code.
func hasUserText(name string) bool {
	kinds := []string{".js", ".html", ".py", ".json", ".yaml", ".tmpl"}
	return slices.Contains(kinds, path.Ext(name)) && inFolders(path.Dir(name), []string{"cluster", "cmd"}) && readByUsers(name) &&
		!strings.Contains(name, "/lib/") && !strings.Contains(name, "/.")
}

// oldWordIn returns the first old word of a string with its neighbours, or "" if it has none. file is where the string stands.
func oldWordIn(file, text string) string {
	if !strings.Contains(text, " ") {
		return ""
	}
	lower := strings.ToLower(text)
	if !strings.Contains(lower, "member") && !strings.Contains(lower, "door") { // much faster than the patterns
		return ""
	}
	if phrase := nodePhrase.FindString(lower); phrase != "" {
		return phrase
	}
	memberPasses := groupPath.MatchString(file) || otherSense.MatchString(lower)
	for _, match := range oldWord.FindAllStringSubmatch(lower, -1) {
		if strings.HasPrefix(match[2], "door") || !memberPasses {
			return strings.TrimSpace(strings.Join(match[1:], " "))
		}
	}
	return ""
}
