package main

import (
	"go/build"
	"strings"
)

// tags is a set of build tags that the gate runs tests with. CONTRIBUTING.md says which test gets which tag.
type tags int

const (
	allTags tags = iota // the suites, vet and the fuzzer
	nodeTag             // adds the tests that need only Go, but are too slow for go test ./...
	noTags              // go test ./...
)

func (t tags) names() []string {
	return map[tags][]string{allTags: {"node", "integration"}, nodeTag: {"node"}}[t]
}

// flag is the option of the go command.
func (t tags) flag() string { return "-tags=" + strings.Join(t.names(), ",") }

// buildsOf returns the sets of tags with which a file is compiled, by its name and its build constraint. The gate runs on Linux, and
// without cgo but for the race detector.
func buildsOf(dir, file string) (builds []tags, err error) {
	context := build.Default
	context.GOOS, context.CgoEnabled = "linux", false
	for _, t := range []tags{allTags, nodeTag, noTags} {
		context.BuildTags = t.names()
		matches, err := context.MatchFile(dir, file)
		if err != nil {
			return nil, err
		}
		if matches {
			builds = append(builds, t)
		}
	}
	return builds, nil
}
