package expr

import (
	"math"
	"regexp"
	regexpsyntax "regexp/syntax"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/sql/internal/sqlstate"
)

var (
	errRegexpFlag = sqlstate.Define("22023", "a flag is not one of c, i, m, n, q and s, or g where it applies")
	whyEscape     = reason("22025", "the escape has more than one character")
)

// pgRegexp is a regular expression with PostgreSQL's escapes and its preference for the longest match, run by RE2.
type pgRegexp struct {
	*matcher
	// Each match has the text literal, at most leadBytes after its start. Finding that first skips most of the slow matching.
	literal   string
	leadBytes int
}

var (
	pgEscapes = strings.NewReplacer(`\\`, `\\`, `\y`, `\b`, `\m`, `\b`, `\M`, `\b`, `\Y`, `\B`, `\Z`, `\z`, `\b`, `\x08`, `\B`, `\\`,
		`\e`, `\x1b`, `[[:<:]]`, `\b`, `[[:>:]]`, `\b`)
	pgCodePoints = regexp.MustCompile(`\\\\|\\u[[:xdigit:]]{4}`)
	pgFlags      = map[rune]string{'c': "(?-i)", 'i': "(?i)", 'm': "(?m-s)", 'n': "(?m-s)", 's': "(?s-m)", 'q': "", 'g': ""}
)

func (b *binder) compilePgRegexp(pattern, flags string) (*pgRegexp, error) {
	text := "(?s)"
	for _, flag := range flags {
		setting, ok := pgFlags[flag]
		if text += setting; !ok {
			return nil, errRegexpFlag
		}
	}
	if strings.Contains(flags, "q") {
		pattern = regexp.QuoteMeta(pattern)
	}
	text += pgCodePoints.ReplaceAllStringFunc(pgEscapes.Replace(pattern), func(escape string) string {
		if escape == `\\` {
			return escape
		}
		return `\x{` + escape[2:] + "}"
	})
	m, tree, err := b.newMatcher(text)
	if err != nil {
		return nil, err
	}
	p := &pgRegexp{matcher: m}
	if first := firstQuantifier(tree); first == nil || first.Flags&regexpsyntax.NonGreedy == 0 {
		if p.re.Longest(); p.after != nil {
			p.after.Longest()
		}
	}
	for i := 0; tree.Op == regexpsyntax.OpConcat && i < len(tree.Sub) && p.literal == ""; i++ {
		if part := tree.Sub[i]; part.Op == regexpsyntax.OpLiteral && part.Flags&regexpsyntax.FoldCase == 0 {
			p.literal = string(part.Rune)
		} else {
			p.leadBytes += matchBytes(part)
		}
	}
	return p, nil
}

func firstQuantifier(tree *regexpsyntax.Regexp) *regexpsyntax.Regexp {
	switch tree.Op {
	case regexpsyntax.OpStar, regexpsyntax.OpPlus, regexpsyntax.OpQuest, regexpsyntax.OpRepeat:
		return tree
	}
	for _, part := range tree.Sub {
		if first := firstQuantifier(part); first != nil {
			return first
		}
	}
	return nil
}

// matchBytes returns an upper bound of the length of a match.
func matchBytes(tree *regexpsyntax.Regexp) (n int) {
	switch tree.Op {
	case regexpsyntax.OpStar, regexpsyntax.OpPlus, regexpsyntax.OpRepeat:
		return math.MaxInt32
	case regexpsyntax.OpLiteral:
		return utf8.UTFMax * len(tree.Rune)
	case regexpsyntax.OpCharClass, regexpsyntax.OpAnyChar, regexpsyntax.OpAnyCharNotNL:
		return utf8.UTFMax
	}
	for _, part := range tree.Sub {
		n += matchBytes(part)
	}
	return n
}

// find returns the indexes of the first match at or after from and of its groups, or nil.
func (p *pgRegexp) find(s string, from int) []int {
	at := strings.Index(s[from:], p.literal)
	if at < 0 {
		return nil
	}
	for from += max(at-p.leadBytes, 0); from > 0 && from < len(s) && !utf8.RuneStart(s[from]); {
		from++
	}
	return p.findFrom(s, from)
}

// scanner returns a function that gives each match from an offset on, and then nil. Unlike in Go, an empty match may follow
// directly on another match.
func (p *pgRegexp) scanner(s string, from int) func() []int {
	return func() (places []int) {
		if from <= len(s) {
			places = p.find(s, from)
		}
		if places != nil {
			from = max(places[1], places[0]+1)
		}
		return places
	}
}

// similarPattern translates a pattern of SIMILAR TO. The part between two escaped double quotes becomes the only group.
func similarPattern(pattern, escape string) string {
	var out strings.Builder
	opening, escaped, inClass, quotes := "^(?:", false, false, 0
	for _, r := range pattern {
		text := string(r)
		switch {
		case escaped && r == '"' && !inClass:
			opening, text, escaped = "^(?U:", [...]string{")(", ")(?:"}[min(quotes, 1)], false
			quotes++
		case escaped:
			text, escaped = `\`+text, false
		case text == escape:
			text, escaped = "", true
		case r == '\\', !inClass && strings.ContainsRune(".^$", r):
			text = `\` + text
		case inClass || r == '[':
			inClass = r != ']'
		case r == '%':
			text = ".*"
		case r == '_':
			text = "."
		case r == '(':
			text = "(?:"
		}
		out.WriteString(text)
	}
	return opening + out.String() + ")$"
}
