package main

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"
)

// step is one unit of the gate that passes or fails.
type step struct {
	name string
	when occasion
	// needs are the tools that it cannot run without, as .ci/install names them. If a tool in uses is missing, only some of its
	// tests skip.
	needs, uses []string
	// folders are the folders or files whose change selects a suite. One that ends in /... has all below it.
	folders []string
	// takes is about how long a suite runs on two cores, with a warm build cache.
	takes time.Duration
	tests []goTest
	run   func(*gate) error // in the place of tests
}

// occasion says when a step runs without being named.
type occasion int

const (
	inGate occasion = iota // a check in every run, a suite when it is selected
	inFull                 // only with full
)

// named returns the steps with these names, or with these names before a slash; all of them for no name.
func named(all []step, names []string) (steps []step, err error) {
	if len(names) == 0 {
		return all, nil
	}
	for _, name := range names {
		before := len(steps)
		if s, ok := packageStep(name); ok {
			steps = append(steps, s)
		}
		for _, s := range all {
			if s.name == name || strings.HasPrefix(s.name, name+"/") {
				steps = append(steps, s)
			}
		}
		if len(steps) == before {
			return nil, fmt.Errorf("%q is no step\n\n%s", name, usage)
		}
	}
	return steps, nil
}

// selects reports whether the change of a file calls for the suite. New versions of libraries call for all.
func (s step) selects(file string) bool {
	dir, _, _ := strings.Cut(path.Dir(file)+"/", "/testdata/")
	return file == "go.mod" || slices.Contains(s.folders, file) ||
		slices.ContainsFunc(s.folders, func(folder string) bool { return inFolder(path.Clean(dir), folder) })
}

func inFolder(dir, pattern string) bool {
	top, below := strings.CutSuffix(pattern, "/...")
	return dir == top || below && (top == "." || strings.HasPrefix(dir, top+"/"))
}

// selectSuites divides the suites of the gate into those of the changes, the most recently changed first, and the others. The
// seed breaks ties, so that runs on large changes do not always leave out the same suites.
func selectSuites(suites []step, changed changes, seed int) (selected, others []step) {
	others = slices.DeleteFunc(slices.Clone(suites), func(s step) bool { return s.when == inFull })
	first := seed % len(others)
	others = slices.Concat(others[first:], others[:first])
	for _, files := range changed {
		var rest []step
		for _, s := range others {
			if slices.ContainsFunc(files, s.selects) {
				selected = append(selected, s)
			} else {
				rest = append(rest, s)
			}
		}
		others = rest
	}
	return selected, others
}

// changedPackages returns the packages with changed files, the most recently changed first. Packages are folders; a file that lies in
// none belongs to the nearest one above it, as test data and embedded files do.
func changedPackages(packages []string, changed changes) (out []string) {
	for _, file := range slices.Concat(changed...) {
		dir := path.Dir(file)
		for dir != "." && !slices.Contains(packages, dir) {
			dir = path.Dir(dir)
		}
		if dir != "." && !slices.Contains(out, dir) {
			out = append(out, dir)
		}
	}
	return out
}

// runLimit is the time after which nothing optional runs, whatever compiling and installing have taken until then.
const runLimit = 45 * time.Minute

// fits reports whether a step begins in a stage that has a budget. The first one of a stage always does, within the limit of the run.
func fits(takes, budget, inStage, inRun time.Duration, first bool) bool {
	return inRun+takes <= runLimit && (first || inStage+takes <= budget)
}
