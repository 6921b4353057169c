package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
)

const module = "github.com/millstream-io/millstream/"

// event is a line of go test -json.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // seconds
}

// unit is a test or a subtest, or a package where test is empty.
type unit struct{ pkg, test string }

func (u unit) folder() string { return strings.TrimPrefix(u.pkg, module) }

func (u unit) String() string { return strings.TrimSpace(u.folder() + " " + u.test) }

// root is the top-level test.
func (u unit) root() unit {
	name, _, _ := strings.Cut(u.test, "/")
	return unit{u.pkg, name}
}

// results are those of one run of go test. Reading prints the closing line of each package, and the output of what has failed.
type results struct {
	out    io.Writer
	logs   map[unit]*strings.Builder // of the top-level tests that have not ended, and of packages
	last   map[unit]string           // the last message of each test and subtest that has not ended
	passed int
	failed []unit
	skips  []skip
	times  []packageTime
}

func readResults(from io.Reader, out io.Writer) (*results, error) {
	r := &results{out: out, logs: map[unit]*strings.Builder{}, last: map[unit]string{}}
	for lines := bufio.NewReader(from); ; {
		line, err := lines.ReadBytes('\n')
		if e := (event{}); json.Unmarshal(line, &e) == nil {
			r.take(e)
		} else {
			r.print(string(line))
		}
		if errors.Is(err, io.EOF) {
			return r, nil
		} else if err != nil {
			return r, err
		}
	}
}

func (r *results) take(e event) {
	u := unit{e.Package, e.Test}
	switch e.Action {
	case "build-output":
		r.print(e.Output)
	case "output":
		r.output(u, e.Output)
	case "pass", "skip", "fail":
		r.end(u, e.Action)
		if e.Test == "" && e.Action != "skip" { // a package without tests is skipped
			r.times = append(r.times, packageTime{u.folder(), e.Elapsed})
		}
	}
}

func (r *results) end(u unit, how string) {
	isTest := u.test != "" && u == u.root()
	switch {
	case how == "skip" && u.test != "":
		r.skips = append(r.skips, skip{u, r.last[u]})
	case how == "pass" && isTest:
		r.passed++
	case how == "fail" && isTest:
		r.failed = append(r.failed, u)
		r.printLog(u)
	case how == "fail" && u.test == "":
		if len(r.failed) == 0 || r.failed[len(r.failed)-1].pkg != u.pkg {
			r.failed = append(r.failed, u)
		}
		for open := range r.logs { // a panic or a time-out leaves tests without an end
			if open.pkg == u.pkg {
				r.printLog(open)
			}
		}
	}
	delete(r.logs, u)
	delete(r.last, u)
}

var (
	closing  = regexp.MustCompile(`^(ok  |FAIL)\t`)
	progress = regexp.MustCompile(`^(=== |\s*--- (PASS|SKIP)|PASS\n|FAIL\n|exit status )`)
	message  = regexp.MustCompile(`^\s*\S+\.go:\d+: (.*)`)
)

func (r *results) output(u unit, text string) {
	if u.test == "" && closing.MatchString(text) {
		r.print(text)
		return
	}
	if m := message.FindStringSubmatch(text); m != nil {
		r.last[u] = m[1]
	}
	if r.logs[u.root()] == nil {
		r.logs[u.root()] = &strings.Builder{}
	}
	if !progress.MatchString(text) {
		r.logs[u.root()].WriteString(text)
	}
}

// maxLog is how much of a failed test's output is printed: its beginning, where the cause stands when a log follows it, and its end.
const maxLog = 64 << 10

func (r *results) printLog(u unit) {
	if r.logs[u] == nil {
		return
	}
	text := r.logs[u].String()
	if cut := len(text) - maxLog; cut > 0 {
		text = fmt.Sprintf("%s\n(%d bytes are left out)\n%s", text[:maxLog/4], cut, text[maxLog/4+cut:])
	}
	r.print(text)
	delete(r.logs, u)
}

func (r *results) print(text string) {
	_, _ = io.WriteString(r.out, text) // there is nowhere else to report it
}
