package querymemory

import (
	"strings"

	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// tokenBytes is the mean size of a syntax tree for each token, in the densest statements.
const tokenBytes = 128

// TreeBytes estimates the memory of a text and its syntax tree, without parsing it.
func TreeBytes(text string) int64 {
	if len(text) > syntax.MaxText { // the parser refuses it
		return int64(len(text))
	}
	return 2*int64(len(text)) + tokenBytes*countTokens(text)
}

// countTokens counts words, signs and quoted texts, in any dialect. It may count too many, but never far too few: after anything that the
// dialects read differently, it no longer trusts quotes and comments, and counts their contents too.
func countTokens(text string) (tokens int64) {
	trusted := true
	for at := 0; at < len(text); {
		if text[at] <= ' ' {
			at++
			continue
		}
		n := 0
		for at+n < len(text) && inWord(text[at+n]) {
			n++
		}
		if n == 0 && trusted {
			n, trusted = enclosed(text[at:])
		}
		at, tokens = at+max(n, 1), tokens+1
	}
	return tokens
}

// inWord is false beyond ASCII, where there are spaces too.
func inWord(b byte) bool {
	return b == '_' || '0' <= b && b <= '9' || 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z'
}

// enclosed returns the length of the quoted text or the comment that s begins with, or 0. certain is false if its end is in doubt.
func enclosed(s string) (n int, certain bool) {
	switch {
	case s[0] == '\'', s[0] == '"', s[0] == '`':
		if end := strings.IndexByte(s[1:], s[0]); end >= 0 && s[end] != '\\' { // in E'…', a backslash escapes the quote
			return end + 2, true
		}
	case strings.HasPrefix(s, "--"):
		if end := strings.IndexAny(s, "\r\n"); end >= 0 {
			return end, true
		}
		return len(s), true
	case strings.HasPrefix(s, "/*"):
		if end := strings.Index(s[2:], "*/"); end >= 0 && !strings.Contains(s[2:end+3], "/*") { // PostgreSQL's comments nest
			return end + 4, true
		}
	case s[0] == '$': // a parameter, or else a dollar quote
		return 0, len(s) > 1 && '0' <= s[1] && s[1] <= '9'
	default:
		return 0, true
	}
	return 0, false
}
