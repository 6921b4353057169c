package expr

import (
	"io"
	"regexp"
	regexpsyntax "regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/proto/pattern"
	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
)

// matcher is a regular expression whose searches can be interrupted.
//
// A search takes up to one step of the program for each byte of the text. If that is little, package regexp gets the string, for which
// it has its fastest methods. Otherwise it gets an io.RuneReader that polls.
type matcher struct {
	re *regexp.Regexp
	// after matches one character and then re. It searches from the middle of a text, where ^ and \b need that character. It is nil
	// if re has none of those.
	after       *regexp.Regexp
	steps       int
	bytes       int64 // an estimate of its memory
	interrupted checkpoint.Check
}

// maxUnpolledSteps is some tens of milliseconds of matching.
const maxUnpolledSteps = 1 << 22

// newMatcher also returns the parsed pattern.
func (b *binder) newMatcher(text string) (*matcher, *regexpsyntax.Regexp, error) {
	m, tree, err := b.newTester(text)
	if err != nil || !looksBehind(tree) {
		return m, tree, err
	}
	if m.after, err = regexp.Compile("(?s:.)(" + text + ")"); err != nil { // an open \Q has quoted the parenthesis
		m.after, err = regexp.Compile("(?s:.)(" + text + `\E)`)
	}
	m.bytes *= 2
	return m, tree, err
}

// newTester is newMatcher for a caller that needs only the method matches.
func (b *binder) newTester(text string) (*matcher, *regexpsyntax.Regexp, error) {
	tree, err := parseRegexp(text)
	if err != nil {
		return nil, nil, err
	}
	bytes := programBytes(tree)
	b.scope.Workspace.operate(bytes)
	re, err := regexp.Compile(text)
	return &matcher{re: re, steps: pattern.StepsOf(tree), bytes: bytes, interrupted: b.scope.Interrupted}, tree, err
}

func looksBehind(tree *regexpsyntax.Regexp) bool {
	switch tree.Op {
	case regexpsyntax.OpBeginLine, regexpsyntax.OpBeginText, regexpsyntax.OpWordBoundary, regexpsyntax.OpNoWordBoundary:
		return true
	}
	return slices.ContainsFunc(tree.Sub, looksBehind)
}

// programBytes counts a class such as \pL, with its hundreds of ranges, for each repetition, as a one-pass program stores it.
func programBytes(tree *regexpsyntax.Regexp) int64 {
	const instructionBytes, runeBytes = 64, 6
	if tree.Op == regexpsyntax.OpLiteral {
		return instructionBytes * int64(len(tree.Rune))
	}
	n := instructionBytes + runeBytes*int64(len(tree.Rune))
	for _, part := range tree.Sub {
		n += programBytes(part)
	}
	if tree.Op == regexpsyntax.OpRepeat {
		n *= int64(max(tree.Min, tree.Max, 1))
	}
	return n
}

func (m *matcher) heldBytes() int64 { return m.bytes }

// isQuick polls, and reports whether searching so many bytes needs no further poll.
func (m *matcher) isQuick(bytes int64) bool {
	m.interrupted.Poll()
	return bytes <= maxUnpolledSteps && bytes*int64(m.steps) <= maxUnpolledSteps
}

func (m *matcher) matches(s string) bool {
	if m.isQuick(int64(len(s))) {
		return m.re.MatchString(s)
	}
	prefix, _ := m.re.LiteralPrefix()
	return strings.Contains(s, prefix) && m.re.MatchReader(&pollingReader{s, m.interrupted})
}

// findFrom returns the indexes of the first match at or after from and of its groups, or nil.
func (m *matcher) findFrom(s string, from int) []int {
	if m.after == nil { // package regexp skips to the prefix in a string, but not in a reader
		prefix, _ := m.re.LiteralPrefix()
		if at := strings.Index(s[from:], prefix); at >= 0 {
			return m.search(m.re, s, from+at)
		}
		return nil
	}
	if from == 0 {
		return m.search(m.re, s, 0)
	}
	_, size := utf8.DecodeLastRuneInString(s[:from])
	if places := m.search(m.after, s, from-size); places != nil {
		return places[2:]
	}
	return nil
}

// search matches s[from:], and returns indexes into s.
func (m *matcher) search(re *regexp.Regexp, s string, from int) (places []int) {
	if rest := s[from:]; m.isQuick(int64(len(rest))) {
		places = re.FindStringSubmatchIndex(rest)
	} else {
		places = re.FindReaderSubmatchIndex(&pollingReader{rest, m.interrupted})
	}
	for i := range places {
		if places[i] >= 0 {
			places[i] += from
		}
	}
	return places
}

// findAll has the results of regexp's FindAllStringSubmatchIndex.
func (m *matcher) findAll(s string, most int) (all [][]int) {
	if m.isQuick(int64(len(s)) * int64(len(s))) { // each search may read to the end, as a*b|a does
		return m.re.FindAllStringSubmatchIndex(s, most)
	}
	for from, previousEnd := 0, -1; from <= len(s) && len(all) < most; {
		places := m.findFrom(s, from)
		if places == nil {
			break
		}
		if places[1] != previousEnd { // an empty match directly after another match does not count
			all = append(all, places)
		}
		if from, previousEnd = places[1], places[1]; places[0] == places[1] {
			_, size := utf8.DecodeRuneInString(s[from:])
			from += max(size, 1)
		}
	}
	return all
}

// pollingReader is an io.RuneReader that polls about every pollBytes.
type pollingReader struct {
	rest        string
	interrupted checkpoint.Check
}

const pollBytes = 256

func (p *pollingReader) ReadRune() (r rune, size int, err error) {
	if p.rest == "" {
		return 0, 0, io.EOF
	}
	if len(p.rest)%pollBytes < utf8.UTFMax {
		p.interrupted.Poll()
	}
	r, size = utf8.DecodeRuneInString(p.rest)
	p.rest = p.rest[size:]
	return r, size, nil
}
