package expr

import (
	"errors"
	"fmt"
	"regexp"
	regexpsyntax "regexp/syntax"
	"strings"

	"github.com/millstream-io/millstream/proto/pattern"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const (
	maxRegexpSteps  = 10_000  // instructions of a compiled regular expression; matching costs that many for each character
	maxRegexpGroups = 100     // each active step has its own copy of them
	maxRegexpPlaces = 1 << 20 // matches times groups that a replacement holds at once
)

var (
	errPatternBytes = fmt.Errorf("it is longer than %d bytes", maxPatternBytes)
	errRegexpSteps  = fmt.Errorf("it has more than %d steps or %d groups; repeat less", maxRegexpSteps, maxRegexpGroups)
)

// withLimit adds the limit that a computed pattern exceeds to a reason. Other errors are left out, since they may quote a record.
func withLimit(why string, err error) string {
	for _, limit := range []error{errPatternBytes, errRegexpSteps} {
		if errors.Is(err, limit) {
			return why + ": " + limit.Error()
		}
	}
	return why
}

func (b *binder) like(e *syntax.Like) Compiled {
	x, pattern := b.expect(b.bind(e.X), typeVarchar), b.expect(b.bind(e.Pattern), typeVarchar)
	if anyBad(x, pattern) {
		return Compiled{}
	}
	for _, o := range []operand{x, pattern} {
		if !texts.fits(o.Type) {
			return b.refuseAs(codeUndefined, o.e, "LIKE takes VARCHAR, not %s%s", o.Type, castHint(shown(o.e), o.Type, typeVarchar))
		}
	}
	if x.Type.Rules != nil || pattern.Type.Rules != nil {
		e, x, pattern = b.likeOperands(*e, x, pattern)
	}
	get, ok := prepared(b, pattern, "pattern of LIKE", keptPatterns, func(p string) (*likePattern, error) {
		return b.compileLike(p, e.Escape, e.AnyCase)
	})
	if !ok {
		return Compiled{}
	}
	fail, bounded := b.failure(e), b.scope.postgres()
	return b.pair(typeBoolean, x, pattern, func(u, v row.Value) row.Value {
		p, ok := get(v.Text)
		if !ok || bounded && !fail.affords(u.Text, likeSteps(v.Text, e.AnyCase)) {
			return null
		}
		return row.FromBool(p.matches(u.Text))
	})
}

// likePattern has either the pieces between its %, or a regular expression.
type likePattern struct {
	pieces []string
	regexp *matcher
}

func (p *likePattern) matches(s string) bool {
	if p.regexp == nil {
		return hasPieces(s, p.pieces)
	}
	return p.regexp.matches(s)
}

func (p *likePattern) heldBytes() int64 {
	if p.regexp == nil {
		return 0
	}
	return p.regexp.bytes
}

// compileLike searches for the pieces between the % directly, unless a _ or case-insensitivity needs a regular expression.
func (b *binder) compileLike(pattern, escape string, anyCase bool) (*likePattern, error) {
	var pieces []string
	var piece, expression strings.Builder
	plain, escaped := !anyCase, false
	for _, r := range pattern {
		switch {
		case !escaped && string(r) == escape:
			escaped = true
		case !escaped && r == '%':
			pieces = append(pieces, piece.String())
			piece.Reset()
			expression.WriteString(".*")
		case !escaped && r == '_':
			plain = false
			expression.WriteString(".")
		default:
			escaped = false
			piece.WriteRune(r)
			expression.WriteString(regexp.QuoteMeta(string(r)))
		}
	}
	if escaped {
		return nil, errors.New("it ends with its escape character; write that twice")
	}
	if pieces = append(pieces, piece.String()); plain {
		return &likePattern{pieces: pieces}, nil
	}
	flags := "(?s)"
	if anyCase {
		flags = "(?is)"
	}
	m, _, err := b.newTester(flags + "^" + expression.String() + "$")
	if err != nil {
		return nil, err
	}
	return &likePattern{regexp: m}, nil
}

func hasPieces(s string, pieces []string) bool {
	last := len(pieces) - 1
	s, ok := strings.CutPrefix(s, pieces[0])
	if last == 0 {
		return ok && s == ""
	}
	for i := 1; ok && i < last; i++ {
		_, s, ok = strings.Cut(s, pieces[i])
	}
	return ok && strings.HasSuffix(s, pieces[last])
}

func compileRegexp(text string) (*regexp.Regexp, error) {
	if _, err := parseRegexp(text); err != nil {
		return nil, err
	}
	return regexp.Compile(text)
}

// parseRegexp refuses a pattern whose program would be too large.
func parseRegexp(text string) (*regexpsyntax.Regexp, error) {
	tree, err := regexpsyntax.Parse(text, regexpsyntax.Perl)
	if wrong, ok := errors.AsType[*regexpsyntax.Error](err); ok {
		return nil, fmt.Errorf("%s at %s; the syntax is RE2's, without look-arounds and back references", wrong.Code, clipped(wrong.Expr))
	}
	if err == nil && (pattern.StepsOf(tree) > maxRegexpSteps || tree.MaxCap() > maxRegexpGroups) {
		return nil, errRegexpSteps
	}
	return tree, err
}

// withRegexp builds a function that returns text, and whose argument at is a regular expression.
func (c *call) withRegexp(at int, f func(*matcher, values) row.Value) Compiled {
	get, ok := prepared(c.binder, c.args[at], "regular expression", keptPatterns, func(text string) (*matcher, error) {
		m, _, err := c.newMatcher(text)
		return m, err
	})
	if !ok {
		return Compiled{}
	}
	return c.strict(typeVarchar, func(a values) row.Value {
		m, ok := get(a[at].Text)
		if !ok {
			return null
		}
		return f(m, a)
	})
}

func regexpExtract(c *call) Compiled {
	return c.withRegexp(0, func(m *matcher, a values) row.Value {
		group := a[2].Int()
		if group < 0 || group > int64(m.re.NumSubexp()) {
			return c.fail("the regular expression has no such group")
		}
		places := m.findFrom(a[1].Text, 0)
		if places == nil || places[2*group] < 0 {
			return null
		}
		return row.FromText(a[1].Text[places[2*group]:places[2*group+1]])
	})
}

func regexpReplace(c *call) Compiled {
	if pattern, by := c.args[1], c.args[2]; pattern.Constant && by.Constant && len(pattern.Eval(nil).Text) <= maxPatternBytes {
		if re, err := compileRegexp(pattern.Eval(nil).Text); err == nil && pattern.Eval(nil).Set {
			if _, ok := parseReplacement(re, by.Eval(nil).Text); !ok {
				return c.refuse(by.e, `%s names a group that the regular expression lacks; $1 is the first, and \$ a dollar sign`, shown(by.e))
			}
		}
	}
	return c.withRegexp(1, func(m *matcher, a values) row.Value {
		by, ok := parseReplacement(m.re, a[2].Text)
		if !ok {
			return c.fail("the replacement names a group that the regular expression lacks")
		}
		s, most := a[0].Text, maxRegexpPlaces/(m.re.NumSubexp()+len(by))
		found := m.findAll(s, most+1)
		if len(found) > most {
			return c.fail("the regular expression matches too often")
		}
		var out []byte
		end := 0
		for _, places := range found {
			out, end = append(out, s[end:places[0]]...), places[1]
			for _, p := range by {
				if out = append(out, p.text...); p.group >= 0 && places[2*p.group] >= 0 {
					out = append(out, s[places[2*p.group]:places[2*p.group+1]]...)
				}
				if c.tooLarge(int64(len(out))) {
					return c.fail(whyLarge)
				}
			}
		}
		return c.fail.bounded(string(out) + s[end:])
	})
}

// replacement is a text and the group after it, or -1.
type replacement struct {
	text  string
	group int
}

// parseReplacement parses $1, ${name} and \$ as Java does: a number continues as long as there is such a group.
func parseReplacement(re *regexp.Regexp, s string) (all []replacement, ok bool) {
	for {
		i := strings.IndexAny(s, `$\`)
		if i < 0 || s[i:] == `\` {
			return append(all, replacement{s, -1}), true
		}
		next, rest := replacement{s[:i], -1}, s[i+1:]
		switch {
		case s[i] == '\\':
			next.text, rest = next.text+rest[:1], rest[1:]
		case strings.HasPrefix(rest, "{"):
			var name string
			if name, rest, ok = strings.Cut(rest[1:], "}"); ok {
				next.group = re.SubexpIndex(name)
			}
		default:
			for n := 0; rest != "" && isDigit(rest[0]) && n*10+int(rest[0]-'0') <= re.NumSubexp(); rest = rest[1:] {
				n = n*10 + int(rest[0]-'0')
				next.group = n
			}
		}
		if s[i] == '$' && next.group < 0 {
			return nil, false
		}
		all, s = append(all, next), rest
	}
}

func isDigit(c byte) bool { return c-'0' <= 9 }
