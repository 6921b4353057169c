package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/tests/integration"
)

// goTest is one run of go test.
type goTest struct {
	dir        string // of a module other than the main one
	packages   string // separated by spaces
	run, skip  string // the patterns of go test
	onlyMarked bool   // only the tests that begin with integration.Only
	onlyAdded  bool   // only the tests that go test ./... leaves out
	tags       tags
	flags      []string // of go test
	args       []string // of the test binary
	env        []string // of go test
	testEnv    []string // of the test binary alone
}

// test runs go test and checks its results. A test whose set-up has timed out runs again, alone; nothing else does.
func (g *gate) test(step string, t goTest) (err error) {
	runs := []goTest{t}
	if t.onlyMarked || t.onlyAdded {
		tests, err := readTests(".")
		if err != nil {
			return err
		}
		if runs, err = t.narrow(tests); err != nil {
			return err
		}
	}
	for _, run := range runs {
		timedOut, failure := g.testOnce(step, run)
		err = errors.Join(err, failure)
		for _, s := range timedOut {
			err = errors.Join(err, g.retry(step, run, s))
		}
	}
	return err
}

func (g *gate) retry(step string, t goTest, s skip) error {
	t.packages = s.pkg
	_, subtests, narrowed := strings.Cut(t.run, "/")
	t.run = "^" + regexp.QuoteMeta(s.root().test) + "$"
	if narrowed {
		t.run += "/" + subtests
	}
	for range tries - 1 {
		g.retried = append(g.retried, fmt.Sprintf("%s: %s", s.unit, s.reason))
		timedOut, err := g.testOnce(step, t)
		if err != nil || len(timedOut) == 0 {
			return err
		}
	}
	return fmt.Errorf("%s, in each of %d tries: %s", s.unit, tries, s.reason)
}

// testOnce returns the verdict, and one skip for each top-level test whose set-up has timed out and that has not failed.
func (g *gate) testOnce(step string, t goTest) (timedOut []skip, err error) {
	r, err := g.goTest(t)
	if r == nil {
		return nil, err
	}
	g.passed, g.failures, g.skipped = g.passed+r.passed, g.failures+len(r.failed), g.skipped+len(r.skips)
	if len(r.failed) > 0 {
		err = fmt.Errorf("failed: %q", r.failed)
	}
	for _, s := range r.skips {
		switch {
		case strings.HasPrefix(s.reason, integration.SetupReason):
			if !slices.Contains(r.failed, s.root()) && !slices.ContainsFunc(timedOut, func(o skip) bool { return o.root() == s.root() }) {
				timedOut = append(timedOut, s)
			}
		case slices.ContainsFunc(g.skips, func(a allowedSkip) bool { return a.allows(step, s) }):
		case g.offline:
			g.leftOut = append(g.leftOut, fmt.Sprintf("%s: %s", s.unit, s.reason))
		default:
			err = errors.Join(err, fmt.Errorf("%s was skipped, which %s does not allow: %s", s.unit, skipsFile, s.reason))
		}
	}
	// The race detector leaves out simulations, and a package may have nothing else.
	if err == nil && r.passed+len(r.skips) == 0 && (t.tags == allTags || t.run != "") {
		err = fmt.Errorf("no test of %s matches %q", t.packages, t.run)
	}
	return timedOut, err
}

const longTimeout = "6h"

// goTest returns the results, and an error unless go test has succeeded.
func (g *gate) goTest(t goTest) (*results, error) {
	// The step build has vetted everything.
	words := append([]string{"test", "-count=1", "-vet=off", "-timeout=" + g.size.choose("30m", longTimeout)}, t.flags...)
	packages := strings.Fields(t.packages)
	if t.tags != noTags { // the plain command stays as users type it
		var err error
		if packages, err = withIgnored(cmp.Or(t.dir, "."), t.tags, packages...); err != nil {
			return nil, err
		}
		words = append(words, t.tags.flag())
	}
	if len(t.testEnv) > 0 {
		words = append(words, "-exec=env "+strings.Join(t.testEnv, " "))
	}
	if t.run != "" {
		words = append(words, "-run="+t.run)
	}
	if t.skip != "" {
		words = append(words, "-skip="+t.skip)
	}
	words = append(words, packages...)
	if len(t.args) > 0 {
		words = append(append(words, "-args"), t.args...)
	}
	g.printf("go %s\n", abbreviate(words))
	cmd := exec.Command("go", slices.Insert(words, 1, "-json")...)
	cmd.Dir, cmd.Stderr = t.dir, os.Stderr
	cmd.Env = slices.Concat(os.Environ(), t.env, []string{integration.RetryVariable + "=1", integration.BinaryVariable + "=" + g.binary})
	events, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	began := g.now()
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	r, unread := readResults(events, g.out)
	err = errors.Join(unread, cmd.Wait())
	if len(r.times) > 1 && cmd.ProcessState != nil {
		g.printf("%s", timesTable(r.times, g.now().Sub(began), cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()))
	}
	if err != nil {
		return r, fmt.Errorf("go test: %w", err)
	}
	return r, nil
}

// abbreviate joins the words of a command, and cuts a pattern that names hundreds of tests.
func abbreviate(words []string) string {
	const longest = 1000
	shown := slices.Clone(words)
	for i, word := range shown {
		if len(word) > longest {
			shown[i] = word[:longest/10] + "…"
		}
	}
	return strings.Join(shown, " ")
}
