package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A module of its own with tests that fail as told: each counts its runs in a file, so that a test can fail the first
// time, always, or by ending its process. go test itself is the real one.
const module = `package chance

import (
	"os"
	"testing"
)

// runs tells how often the test has been run, this time included.
func runs(t *testing.T) int {
	f, err := os.OpenFile(t.Name(), os.O_APPEND|os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	f.WriteString("x")
	st, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	return int(st.Size())
}

func TestFine(t *testing.T)    {}
func TestSkipped(t *testing.T) { t.Skip("the moon is not full") }
`

func chance(t *testing.T, tests string) (*runner, *bytes.Buffer) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"go.mod": "module chance\n\ngo 1.26\n", "chance_test.go": module + tests} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(dir)
	t.Setenv("GOFLAGS", "")
	var out bytes.Buffer
	return &runner{out: &out, packages: []string{"./..."}, flags: []string{"-count=1"}}, &out
}

// Goal: what passes when it is run again is named and stops nothing. Method: a test that fails the first time, in a
// package with others that pass and skip; and one whose panic takes the rest of the package along.
func TestFlaky(t *testing.T) {
	for name, tests := range map[string]string{
		"chance TestOnce": `func TestOnce(t *testing.T) {
			n := runs(t)
			t.Run("sub", func(t *testing.T) { if n == 1 { t.Error("the first time") } }) }`,
		"chance": `func TestDies(t *testing.T) { if runs(t) == 1 { panic("the first time") } }
			func TestBehind(t *testing.T) { runs(t) }`,
	} {
		t.Run(name, func(t *testing.T) {
			r, out := chance(t, tests)
			if err := r.run(); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			if len(r.flaky) != 1 || r.flaky[0].String() != name {
				t.Errorf("flaky: %v, want %q\n%s", r.flaky, name, out)
			}
			for _, want := range []string{"the first time", "the moon is not full", "again, alone (try 2 of 3)"} {
				if !strings.Contains(out.String(), want) {
					t.Errorf("%q is not in the output:\n%s", want, out)
				}
			}
		})
	}
}

// Goal: a test that always fails, and one that does not build, fail the run. Method: the same, and the runs counted.
func TestFails(t *testing.T) {
	t.Run("three times", func(t *testing.T) {
		r, out := chance(t, `func TestNever(t *testing.T) { runs(t); t.Error("as always") }`)
		if err := r.run(); err == nil || !strings.Contains(err.Error(), "chance TestNever") || len(r.flaky) > 0 {
			t.Errorf("error %v, flaky %v\n%s", err, r.flaky, out)
		}
		if marks, err := os.ReadFile("TestNever"); err != nil || len(marks) != tries {
			t.Errorf("it ran %d times, want %d (%v)", len(marks), tries, err)
		}
	})
	t.Run("not built", func(t *testing.T) {
		r, out := chance(t, `func TestNever(t *testing.T) { nobody() }`)
		if err := r.run(); err == nil || !strings.Contains(out.String(), "undefined: nobody") {
			t.Errorf("error %v\n%s", err, out)
		}
	})
}

// Goal: the cause of a failure is told, however long a log follows it. Method: a test that says much more than is printed.
func TestLongOutput(t *testing.T) {
	r, out := chance(t, `func TestTalks(t *testing.T) {
		t.Error("the cause")
		for range 5000 { t.Log("a line of a member's log, which is long") }
		t.Log("the last word") }`)
	if r.run() == nil {
		t.Error("it passes")
	}
	for _, want := range []string{"the cause", "are left out", "the last word"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not told", want)
		}
	}
}
