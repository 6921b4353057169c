package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// The budgets of the stages that depend on the change.
const (
	raceBudget   = 2 * time.Minute
	fuzzBudget   = time.Minute
	suitesBudget = 4 * time.Minute
)

// gate is one run.
type gate struct {
	out       io.Writer
	now       func() time.Time
	began     time.Time
	work      string // a folder that is removed at the end
	size      *sizes
	skips     []allowedSkip
	offline   bool
	installer installer

	changed changes // nil where steps are named: they take all packages
	binary  string  // once it is built
	tools   map[string]error

	timings, failed, retried, leftOut []string
	installing                        time.Duration
	passed, failures, skipped         int // tests
}

// runChanged runs the checks, then the steps that the changes select, then one other suite.
func (g *gate) runChanged(checks, suites []step) (err error) {
	if g.changed, err = changedFiles(".", os.Getenv("CI_BASE")); err != nil {
		return err
	}
	for _, s := range checks {
		// A failed step does not hide what later ones find, but without a build they find nothing.
		if s.when == inGate && !g.do(s) && s.name == "build" {
			return nil
		}
	}
	race, fuzz, err := packageSteps(g.changed)
	if err != nil {
		return err
	}
	g.leaveOut(g.stage(race, raceBudget))
	g.leaveOut(g.stage(fuzz, fuzzBudget))
	g.runSuites(suites)
	return nil
}

func (g *gate) runSuites(suites []step) {
	selected, others := selectSuites(suites, g.changed, g.size.seed)
	unfit := g.stage(selected, suitesBudget)
	if len(others) > 0 {
		unfit = append(unfit, g.stage([]step{others[g.size.seed%len(others)]}, 0)...)
	} else { // all were selected, so the rotating suite is one that did not fit
		unfit = g.stage(unfit, 0)
	}
	g.leaveOut(unfit)
}

// stage runs the steps that fit a budget, in their order, and returns the others. Installs do not count.
func (g *gate) stage(steps []step, budget time.Duration) (unfit []step) {
	began, installed := g.now(), g.installing
	for i, s := range steps {
		if fits(s.takes, budget, g.now().Sub(began)-(g.installing-installed), g.now().Sub(g.began), i == len(unfit)) {
			g.do(s)
		} else {
			unfit = append(unfit, s)
		}
	}
	return unfit
}

func (g *gate) leaveOut(steps []step) {
	var names []string
	for _, s := range steps {
		names = append(names, s.name)
	}
	if len(names) > 0 {
		g.leftOut = append(g.leftOut, "no time for: "+strings.Join(names, " "))
	}
}

// do runs a step and reports whether it has not failed.
func (g *gate) do(s step) bool {
	g.printf("\n=== %s (at %s)\n", s.name, g.now().Sub(g.began).Round(time.Second))
	missing := g.provide(s.needs)
	if g.offline && missing != nil {
		g.leftOut = append(g.leftOut, fmt.Sprintf("%s: %v", s.name, missing))
		return true
	}
	err := missing
	if unused := g.provide(s.uses); !g.offline {
		err = errors.Join(err, unused)
	}
	began := g.now()
	if err == nil {
		err = g.perform(s)
	}
	verdict := "ok"
	if err != nil {
		verdict, g.failed = "FAILED", append(g.failed, s.name)
		g.printf("%v\n", err)
	}
	timing := fmt.Sprintf("%-7s%5.0f s  %s", verdict, g.now().Sub(began).Seconds(), s.name)
	g.timings = append(g.timings, timing)
	g.printf("%s\n", timing)
	return err == nil
}

func (g *gate) perform(s step) (err error) {
	if s.run != nil {
		return s.run(g)
	}
	if err := g.buildBinary(); err != nil {
		return err
	}
	for _, t := range s.tests {
		err = errors.Join(err, g.test(s.name, t))
	}
	return err
}

// summary prints what was done and left out, and returns an error if a step has failed.
func (g *gate) summary() error {
	g.printf("\n=== summary\n%s\n", strings.Join(g.timings, "\n"))
	g.printf("%s in all, %s of it for installs\n", g.now().Sub(g.began).Round(time.Second), g.installing.Round(time.Second))
	g.list("retried after a failed install or a time-out of a set-up:", g.retried)
	g.list("left out (.ci/run NAME runs one):", g.leftOut)
	g.printf("\n%d passed, %d failed, %d skipped\n", g.passed, g.failures, g.skipped)
	if len(g.failed) > 0 {
		return fmt.Errorf("failed: %s", strings.Join(g.failed, " "))
	}
	return nil
}

func (g *gate) list(heading string, lines []string) {
	if len(lines) > 0 {
		g.printf("\n%s\n  %s\n", heading, strings.Join(slices.Compact(lines), "\n  "))
	}
}

// command runs a program in a folder, with more variables in its environment.
func (g *gate) command(dir string, env []string, words ...string) error {
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, append(os.Environ(), env...), g.out, g.out
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%.200s: %w", strings.Join(words, " "), err)
	}
	return nil
}

func (g *gate) printf(format string, args ...any) {
	_, _ = fmt.Fprintf(g.out, format, args...) // there is nowhere else to report it
}
