package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/integration"
)

// head begins the tests of a module of its own, which the real go test runs. Each test counts its runs in a file.
const head = `package sample

import (
	"os"
	"testing"

	"sample/integration"
)

var _ = integration.Only

// runs tells how often the test has run, this time included.
func runs(t *testing.T) int {
	before, _ := os.ReadFile(t.Name())
	os.WriteFile(t.Name(), append(before, 'x'), 0o644)
	return len(before) + 1
}

func TestFine(t *testing.T) {}
`

// sample is a gate, and a module with these tests and the real package integration.
type sample struct {
	*gate
	dir string
	log bytes.Buffer
}

func newSample(t *testing.T, tests string) *sample {
	t.Helper()
	s := &sample{dir: t.TempDir()}
	skips, err := parseSkips("# a comment\nsome sample TestMoon* is not full\n")
	if err != nil {
		t.Fatal(err)
	}
	s.gate = &gate{out: &s.log, now: time.Now, size: &sizes{}, skips: skips, binary: "none"}
	writeFiles(t, s.dir, map[string]string{"go.mod": "module sample\n\ngo 1.26\n", "sample_test.go": head + tests})
	if err := os.CopyFS(filepath.Join(s.dir, "integration"), os.DirFS("../integration")); err != nil {
		t.Fatal(err)
	}
	return s
}

func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// passes runs the module's tests as the step "some", and reports whether the whole run has passed.
func (s *sample) passes(t goTest) bool {
	t.dir, t.packages = s.dir, "."
	s.do(step{name: "some", tests: []goTest{t}})
	return s.summary() == nil
}

func (s *sample) expect(t *testing.T, runs map[string]int, texts ...string) {
	t.Helper()
	for test, want := range runs {
		if marks, _ := os.ReadFile(filepath.Join(s.dir, test)); len(marks) != want {
			t.Errorf("%s ran %d times, want %d", test, len(marks), want)
		}
	}
	for _, text := range texts {
		if !strings.Contains(s.log.String(), text) {
			t.Errorf("%q is not in the output:\n%.5000s", text, &s.log)
		}
	}
}

// Goal: a failure fails the run and is not retried, also where a second run would pass, and whatever else has timed out.
// Method: tests that fail in their first run only, each in another way.
func TestVerdictIsNeverRetried(t *testing.T) {
	integration.Slow(t)
	t.Parallel()
	s := newSample(t, `
func TestLost(t *testing.T) { if runs(t) == 1 { t.Error("acknowledged record 17 is lost") } }
func TestWaits(t *testing.T) { if runs(t) == 1 { t.Fatal("waited 2m0s for the group: context deadline exceeded") } }
func TestSaysSo(t *testing.T) { if runs(t) == 1 { t.Fatal("set-up timed out: only in words") } }
func TestLostThenSetup(t *testing.T) { if runs(t) == 1 { t.Error("lost before"); integration.SetupTimedOut(t, "a server") } }
func TestSetupThenLost(t *testing.T) {
	if runs(t) == 1 { t.Cleanup(func() { t.Error("lost after") }); integration.SetupTimedOut(t, "a server") }
}
func TestSiblings(t *testing.T) {
	n := runs(t)
	t.Run("slow", func(t *testing.T) { integration.SetupTimedOut(t, "a server") })
	t.Run("lost", func(t *testing.T) { if n == 1 { t.Error("lost beside") } })
}
func TestTalks(t *testing.T) {
	t.Error("the cause")
	for range 5000 { t.Log("a line of a node's log, which is long") }
	t.Log("the last line")
}`)
	if s.passes(goTest{}) {
		t.Error("the run passes")
	}
	s.expect(t, map[string]int{
		"TestLost": 1, "TestWaits": 1, "TestSaysSo": 1, "TestLostThenSetup": 1, "TestSetupThenLost": 1, "TestSiblings": 1,
	}, "acknowledged record 17 is lost", "lost before", "lost after", "lost beside", "the cause", "are left out", "the last line",
		"1 passed, 7 failed, 1 skipped")
}

// Goal: every other way of not passing fails the run too. Method: one module for each.
func TestOtherFailures(t *testing.T) {
	integration.Slow(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		tests string
		how   goTest
		runs  int
		says  string
	}{
		"panic":    {`func TestIt(t *testing.T) { if runs(t) == 1 { go panic("once"); select {} } }`, goTest{}, 1, "panic: once"},
		"time-out": {`func TestIt(t *testing.T) { runs(t); select {} }`, goTest{flags: []string{"-timeout=1s"}}, 1, "test timed out"},
		"no build": {`func TestIt(t *testing.T) { nobody() }`, goTest{}, 0, "undefined: nobody"},
		"no test":  {``, goTest{run: "Renamed"}, 0, "no test of . matches"},
		"set-up":   {`func TestIt(t *testing.T) { runs(t); integration.SetupTimedOut(t, "a server") }`, goTest{}, tries, "in each of 3 tries"},
		"after a set-up": {
			`func TestIt(t *testing.T) { if n := runs(t); n == 1 { integration.SetupTimedOut(t, "x") } else if n == 2 { t.Error("lost") } }`,
			goTest{}, 2, "lost",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSample(t, tt.tests)
			if s.passes(tt.how) {
				t.Error("the run passes")
			}
			s.expect(t, map[string]int{"TestIt": tt.runs}, tt.says)
		})
	}
}

// Goal: a data race fails the run, although its test passes the next time. Method: the real detector.
func TestDataRaceIsAVerdict(t *testing.T) {
	integration.Only(t)
	s := newSample(t, `func TestRace(t *testing.T) {
	n, done := runs(t), make(chan bool)
	if n == 1 { go func() { n++; done <- true }(); n++; <-done }
}`)
	if s.passes(underRace(goTest{})) {
		t.Error("the run passes")
	}
	s.expect(t, map[string]int{"TestRace": 1}, "DATA RACE")
}

// Goal: a time-out of a set-up is retried and listed, and a listed skip passes. Method: a server that is slow once.
func TestSetupIsRetried(t *testing.T) {
	integration.Slow(t)
	t.Parallel()
	s := newSample(t, `
func TestSlow(t *testing.T) { n := runs(t); t.Run("a", func(t *testing.T) { if n == 1 { integration.SetupTimedOut(t, "Kafka") } }) }
func TestOther(t *testing.T) { runs(t) }
func TestMoon(t *testing.T) { t.Run("a", func(t *testing.T) { t.Log("so"); t.Skip("the moon is not full") }) }`)
	if !s.passes(goTest{}) {
		t.Errorf("the run fails:\n%s", &s.log)
	}
	s.expect(t, map[string]int{"TestSlow": 2, "TestOther": 1}, "retried after", "sample TestSlow/a: set-up timed out: Kafka")
}

// Goal: a skip fails unless the list has that test with that reason; offline it is named instead. Method: two skips that are near
// the list's line.
func TestUnlistedSkipFails(t *testing.T) {
	integration.Slow(t)
	t.Parallel()
	for _, offline := range []bool{false, true} {
		s := newSample(t, `
func TestMoon(t *testing.T) { t.Skip("kcat is not installed") }
func TestSun(t *testing.T) { t.Run("a", func(t *testing.T) { t.Skip("the moon is not full") }) }`)
		s.offline = offline
		if s.passes(goTest{}) != offline {
			t.Errorf("offline %v: the run ends the other way", offline)
		}
		s.expect(t, nil, "sample TestMoon", "kcat is not installed", "sample TestSun/a")
	}
	if _, err := parseSkips("test pkg TestWithoutReason\n"); err == nil {
		t.Error("a line without a reason is accepted")
	}
}

// Goal: only the fuzzer's own time limit is no failure. Method: what the fuzzer prints.
func TestFuzzerTimeLimit(t *testing.T) {
	const begin = "fuzz: elapsed: 3s, execs: 10 (3/sec)\n--- FAIL: FuzzIt (3.01s)\n"
	for log, want := range map[string]bool{
		begin + "    context deadline exceeded\nFAIL\n":                                          true,
		begin + "    it_test.go:9: context deadline exceeded\n    Failing input written\nFAIL\n": false,
		begin + "    fuzzing process hung or terminated unexpectedly\nFAIL\n":                    false,
		"panic: context deadline exceeded\n":                                                     false,
	} {
		if onlyTimeLimit(log) != want {
			t.Errorf("%q: want %v", log, want)
		}
	}
}
