package sqlexpr

import (
	"flag"
	"os"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "record PostgreSQL's answers in "+casesFile)

const (
	casesFile = "testdata/cases.txt"
	arrow     = " ⇒ "
)

func linesOf(t testing.TB, file string) []string {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

func isComment(line string) bool { return line == "" || strings.HasPrefix(line, "#") }

// checkCases compares each case with ask, and returns the file with those answers. A line "# zone NAME" sets the session's zone.
func checkCases(t *testing.T, setZone func(string), ask func(string) answer) string {
	lines := linesOf(t, casesFile)
	setZone("UTC")
	for i, line := range lines {
		if zone, ok := strings.CutPrefix(line, "# zone "); ok {
			setZone(zone)
		} else if !isComment(line) {
			text, want, _ := strings.Cut(line, arrow)
			if lines[i] = text + arrow + ask(text).String(); lines[i] != line && !*rewrite {
				t.Errorf("%s; want %s", lines[i], want)
			}
		}
	}
	return strings.Join(lines, "\n") + "\n"
}

// Goal: expressions have PostgreSQL's types, texts and error codes. Method: its recorded answers, with and without constant folding.
func TestCases(t *testing.T) {
	var v *evaluator
	setZone := func(zone string) { v = newEvaluator(t, zone) }
	if checkCases(t, setZone, func(text string) answer { return v.ask(text, v.scope) }); !t.Failed() {
		checkCases(t, setZone, func(text string) answer { return v.ask(text, v.unfolded()) })
	}
}

// Goal: the recorded answers are PostgreSQL's. Method: ask it again.
func TestRecordedAnswers(t *testing.T) {
	o := newOracle(t)
	if recorded := checkCases(t, o.setZone, o.ask); *rewrite {
		if err := os.WriteFile(casesFile, []byte(recorded), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// Goal: no text makes the dialect postgres panic, in binding, evaluation or output. Method: fuzzing, from a sample of the cases.
func FuzzExpression(f *testing.F) {
	for i, line := range linesOf(f, casesFile) {
		if text, _, _ := strings.Cut(line, arrow); i%4 == 0 {
			f.Add(text)
		}
	}
	v := newEvaluator(f, "Europe/Berlin")
	f.Fuzz(func(t *testing.T, text string) {
		if a := v.ask(text, v.unfolded()); a.failed() && len(a.text) != len("22012") {
			t.Errorf("%s: %v is no SQLSTATE", text, a)
		}
	})
}
