package transform

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/expr"
)

// javaOnly lists the constructs that RE2 lacks, by their prefix outside a character class.
var javaOnly = []struct{ begins, name string }{
	{"(?=", "look-ahead"}, {"(?!", "look-ahead"}, {"(?<=", "look-behind"}, {"(?<!", "look-behind"}, {"(?>", "atomic group"},
	{"*+", "possessive quantifier"}, {"++", "possessive quantifier"}, {"?+", "possessive quantifier"},
	{"(?U", "flag U"}, {"(?x", "flag x"}, {`\k`, "back reference"},
}

// compileRegex compiles a regular expression written for Java. It rejects constructs that RE2 lacks or would interpret
// differently.
func compileRegex(pattern string) (*regexp.Regexp, error) {
	if name := javaFeature(pattern); name != "" {
		return nil, fmt.Errorf("has Java's %s, which RE2 lacks: write it without, or use a predicate with negate", name)
	}
	re, err := expr.Regexp(pattern)
	if err != nil {
		return nil, fmt.Errorf("is no regular expression: %w", err)
	}
	return re, nil
}

func javaFeature(s string) string {
	for inClass := false; s != ""; s = s[1:] {
		for _, feature := range javaOnly {
			if !inClass && strings.HasPrefix(s, feature.begins) {
				return feature.name
			}
		}
		switch {
		case strings.HasPrefix(s, `\Q`):
			end := strings.Index(s, `\E`)
			if end < 0 {
				return ""
			}
			s = s[end+1:]
		case s[0] == '\\' && len(s) > 1:
			if s = s[1:]; s[0] >= '1' && s[0] <= '9' {
				return "back reference"
			}
		case inClass && (s[0] == '[' || strings.HasPrefix(s, "&&")):
			return "union or intersection of classes"
		case s[0] == '[' || s[0] == ']':
			inClass = s[0] == '['
		}
	}
	return ""
}

// compileWhole returns a function that reports whether an entire text matches.
func compileWhole(pattern string) (func(string) bool, error) {
	re, err := compileRegex(pattern)
	if err != nil {
		return nil, err
	}
	re.Longest() // a match of the entire text is the leftmost and longest
	return func(s string) bool {
		at := re.FindStringIndex(s)
		return at != nil && at[0] == 0 && at[1] == len(s)
	}, nil
}

type replacer func(dst []byte, s string, places []int, limit int) []byte

func compileReplacement(re *regexp.Regexp, replacement string) (replacer, error) {
	by, ok := expr.Replacer(re, replacement)
	if !ok {
		return nil, errors.New(`names a group that the regular expression lacks: $1 is the first, ${name} a named one, and \$ a dollar sign`)
	}
	return by, nil
}
