package pattern

import "regexp/syntax"

// Steps estimates the size of a pattern with its repetitions expanded. It returns 0 for an invalid pattern.
func Steps(pattern string) int {
	tree, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return 0
	}
	return StepsOf(tree)
}

// StepsOf is Steps for a pattern that is parsed.
func StepsOf(r *syntax.Regexp) int {
	n := 1
	if r.Op == syntax.OpLiteral {
		n = len(r.Rune)
	}
	for _, sub := range r.Sub {
		n += StepsOf(sub)
	}
	if r.Op == syntax.OpRepeat {
		n *= max(r.Min, r.Max, 1)
	}
	return n
}
