package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
)

const skipsFile = ".ci/skips.txt"

// skip is a test that has skipped itself.
type skip struct {
	unit
	reason string
}

// allowedSkip is a line of the list: patterns of a step, a package and a test, and a part of the reason.
type allowedSkip struct {
	step, pkg, test *regexp.Regexp
	reason          string
}

func readSkips(file string) ([]allowedSkip, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return parseSkips(string(text))
}

func parseSkips(text string) (list []allowedSkip, err error) {
	for i, line := range strings.Split(text, "\n") {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		if len(words) < 4 {
			return nil, fmt.Errorf("%s, line %d: want STEP PACKAGE TEST REASON, have %q", skipsFile, i+1, line)
		}
		var patterns [3]*regexp.Regexp
		for n := range patterns {
			if patterns[n], err = regexp.Compile("^" + strings.ReplaceAll(regexp.QuoteMeta(words[n]), `\*`, ".*") + "$"); err != nil {
				return nil, fmt.Errorf("%s, line %d: %w", skipsFile, i+1, err)
			}
		}
		list = append(list, allowedSkip{patterns[0], patterns[1], patterns[2], strings.Join(words[3:], " ")})
	}
	return list, nil
}

func (a allowedSkip) allows(step string, s skip) bool {
	return a.step.MatchString(step) && a.pkg.MatchString(s.folder()) && a.test.MatchString(s.test) &&
		(a.reason == "*" || strings.Contains(s.reason, a.reason))
}
