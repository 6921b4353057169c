package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strings"
)

// event is a line of go test -json.
type event struct {
	Action      string
	Package     string
	Test        string
	Output      string
	FailedBuild string
}

// unit is what can be run alone: a test of a package, or, where test is empty, all of it.
type unit struct{ pkg, test string }

func (u unit) String() string {
	if u.test == "" {
		return u.pkg
	}
	return u.pkg + " " + u.test
}

// suite listens to one run of go test. It prints the closing line of each package, every skip with its reason, and in
// full what the failed tests said.
type suite struct {
	out     io.Writer
	said    map[unit]*strings.Builder
	failed  []unit
	died    map[string]bool // packages whose process ended before all of their tests had
	passed  int
	skipped int
	broken  bool // something was not built
}

func newSuite(out io.Writer) *suite {
	return &suite{out: out, said: map[unit]*strings.Builder{}, died: map[string]bool{}}
}

// read takes the events of a run until their end.
func (s *suite) read(from io.Reader) error {
	lines := bufio.NewReader(from)
	for {
		line, err := lines.ReadBytes('\n')
		var e event
		switch {
		case len(line) == 0:
		case json.Unmarshal(line, &e) != nil:
			s.print("%s", line) // what go test says beside its events
		default:
			s.take(e)
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func (s *suite) take(e event) {
	root, _, isSub := strings.Cut(e.Test, "/")
	u := unit{e.Package, root}
	switch e.Action {
	case "build-output":
		s.print("%s", e.Output)
	case "build-fail":
		s.broken = true
	case "output":
		s.output(u, e.Output)
	case "skip":
		if e.Test != "" {
			s.skipped++
			s.print("skipped %s: %s\n", e.Test, s.reason(u))
		}
	case "pass":
		if root != "" && !isSub {
			s.passed++
			delete(s.said, u)
		}
	case "fail":
		s.fail(u, isSub, e.FailedBuild != "")
	}
}

// fail notes a test that failed, or the end of a package in which something did.
func (s *suite) fail(u unit, isSub, unbuilt bool) {
	switch {
	case isSub:
	case u.test != "":
		s.failed = append(s.failed, u)
		s.tell(u)
	case unbuilt:
		s.broken = true
	default:
		s.end(u)
	}
}

// end closes a package that failed. Where no test of its own took the blame, or where its process died, the package
// stands for all of its tests.
func (s *suite) end(pkg unit) {
	var rest []unit
	for _, f := range s.failed {
		if f.pkg != pkg.pkg {
			rest = append(rest, f)
		}
	}
	if s.died[pkg.pkg] || len(rest) == len(s.failed) {
		s.failed = append(rest, pkg)
		for u := range s.said {
			if u.pkg == pkg.pkg {
				s.tell(u)
			}
		}
	}
}

// deadly begins a line with which a process ends.
var deadly = regexp.MustCompile(`^(panic: |fatal error: |SIG[A-Z]+: )`)

func (s *suite) output(u unit, text string) {
	if deadly.MatchString(text) {
		s.died[u.pkg] = true
	}
	if u.test == "" && closing.MatchString(text) {
		s.print("%s", text)
		return
	}
	if s.said[u] == nil {
		s.said[u] = &strings.Builder{}
	}
	if !progress.MatchString(text) {
		s.said[u].WriteString(text)
	}
}

var (
	closing  = regexp.MustCompile(`^(ok  |FAIL|\?   )\t`)
	progress = regexp.MustCompile(`^(=== |\s*--- (PASS|SKIP)|PASS$|FAIL$|exit status )`)
	because  = regexp.MustCompile(`^\s*\S+\.go:\d+: `)
)

// maxTold is how much of what a failed test said is printed: its beginning, where the cause stands when a log follows it, and its end.
const maxTold = 64 << 10

func (s *suite) tell(u unit) {
	if s.said[u] == nil {
		return
	}
	text := s.said[u].String()
	if cut := len(text) - maxTold; cut > 0 {
		text = fmt.Sprintf("%s\n(%d bytes are left out)\n%s", text[:maxTold/4], cut, text[maxTold/4+cut:])
	}
	s.print("%s", text)
	delete(s.said, u)
}

// reason is the last thing that a skipped test said of itself.
func (s *suite) reason(u unit) string {
	if s.said[u] == nil {
		return "no reason given"
	}
	lines := strings.Split(strings.TrimRight(s.said[u].String(), "\n"), "\n")
	for i := len(lines) - 1; i >= 0; i-- {
		if because.MatchString(lines[i]) {
			return strings.TrimSpace(strings.Join(lines[i:], " "))
		}
	}
	return strings.TrimSpace(lines[len(lines)-1])
}

func (s *suite) print(format string, args ...any) {
	_, _ = fmt.Fprintf(s.out, format, args...) // nobody is left to hear of an output that is gone
}
