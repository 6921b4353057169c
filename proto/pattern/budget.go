package pattern

import (
	"fmt"
	"regexp"
	"regexp/syntax"
)

// MaxSteps is the size of a budget. Compiling that much briefly takes about 50 MB.
const MaxSteps = 250_000

// ErrTooLarge says that a budget is spent.
var ErrTooLarge = fmt.Errorf("more than %d steps with the repetitions written out; write * or + in the place of large counts", MaxSteps)

// Budget bounds the patterns of one setting or one schema together. The zero value is unspent.
type Budget struct{ spent int }

// Compile is regexp.Compile. Errors: also ErrTooLarge.
func (b *Budget) Compile(pattern string) (*regexp.Regexp, error) {
	b.spent += Steps(pattern)
	if b.spent > MaxSteps {
		return nil, ErrTooLarge
	}
	return regexp.Compile(pattern)
}

// Whole is Compile for a pattern that has to match all of a text.
func (b *Budget) Whole(pattern string) (*regexp.Regexp, error) {
	if _, err := syntax.Parse(pattern, syntax.Perl); err != nil { // "a)|(b" would be valid once it is in parentheses
		return nil, err
	}
	return b.Compile("^(?:" + pattern + ")$")
}
