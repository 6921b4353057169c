package pattern

import (
	"errors"
	"strings"
	"testing"
)

// Goal: patterns are bounded alone and together, and usual ones pass. Method: repetitions on both sides of the bound.
func TestBudget(t *testing.T) {
	repeated := func(letters int) string { return "(?:" + strings.Repeat("a", letters) + "){1000}" }
	if _, err := new(Budget).Compile(repeated(MaxSteps/1000 + 1)); !errors.Is(err, ErrTooLarge) {
		t.Errorf("one large pattern: %v", err)
	}
	var b Budget
	for i := range MaxSteps/10_000 + 1 {
		if _, err := b.Compile(repeated(9)); errors.Is(err, ErrTooLarge) != (i == MaxSteps/10_000) {
			t.Errorf("pattern %d: %v", i, err)
		}
	}
}

// Goal: a whole pattern matches no part of a text. Method: choices, and brackets that would reach out of the anchors.
func TestWhole(t *testing.T) {
	re, err := new(Budget).Whole("a|b")
	if err != nil || !re.MatchString("b") || re.MatchString("ab") {
		t.Error(re, err)
	}
	if re, err := new(Budget).Whole("a)|(b"); err == nil {
		t.Error(re)
	}
}
