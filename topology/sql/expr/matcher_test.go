package expr

import (
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Goal: a search that polls finds what package regexp finds. Method: random patterns and texts, also with invalid UTF-8.
func TestMatcherEqualsRegexp(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	joined := func(most int, pieces ...string) (s string) {
		for range random.IntN(most) {
			s += pieces[random.IntN(len(pieces))]
		}
		return s
	}
	for range 10_000 {
		text := joined(7, "a", "b", "é", ".", "*", "?", "+", "|", "^", "$", `\b`, `\B`, "(a|ab)", "(b*)", "(?m)", "(?i)", `\Q`, `\x{fffd}`)
		if _, err := compileRegexp(text); err != nil {
			continue
		}
		m, _, err := newBinder(Scope{}).newMatcher(text)
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		m.steps = maxUnpolledSteps / (1 + random.IntN(4)) // only the last few bytes are searched as a string
		s := joined(10, "a", "b", "A", "é", " ", "\n", "\xc3", "\xa9")
		got, want := m.findAll(s, 6), m.re.FindAllStringSubmatchIndex(s, 6)
		if !reflect.DeepEqual(got, want) || m.matches(s) != (want != nil) {
			t.Fatalf("%q in %q: got %v, want %v", text, s, got, want)
		}
	}
}

// Goal: a computed pattern that is too large names its limit and keeps its SQLSTATE; no reason quotes it. Method: a table.
func TestComputedPatternsNameTheirLimit(t *testing.T) {
	for _, c := range []struct{ text, code, end string }{
		{"x LIKE '%' || repeat(x || '_', 20000) || 'b'", "22025", errPatternBytes.Error()},
		{"x ~ repeat(x, 100000)", "2201B", errPatternBytes.Error()},
		{"x ~ repeat(x || '{200}', 100)", "2201B", errRegexpSteps.Error()},
		{"x ~ (x || '(')", "2201B", "the text is no regular expression"},
	} {
		var said string
		_, err := evalOver(t, c.text, "a", Scope{Failed: func(_ syntax.Pos, why string) { said = why }})
		if err != nil || !strings.HasSuffix(said, c.end) || SQLState(said) != c.code {
			t.Errorf("%s: %q, SQLSTATE %s, %v", c.text, said, SQLState(said), err)
		}
	}
}
