package expr

import (
	"math/rand/v2"
	"reflect"
	"testing"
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
