//go:build node || integration

package cli

import (
	"bytes"
	"io"
	"strings"
	"testing"
)

// keyboard is the standard input of somebody who is at a terminal.
type keyboard struct{ io.Reader }

func (keyboard) IsTerminal() bool { return true }

// Goal: whoever grows a topic is told which applications that pauses, running ones and others, and on a terminal is
// asked first; a script is told too and not stopped, and nobody is asked about what pauses nothing. Method: a topic that
// a stateful application reads, grown with different answers and without a terminal.
func TestGrowingATopicAsksFirst(t *testing.T) {
	env, _, end := shopAt(t)
	grow := func(answer, line string) outcome {
		var out, errs bytes.Buffer
		code := run(t.Context(), Process{
			Args: append([]string{"millstream", "topic", "add-partitions"}, strings.Fields(line)...), Environ: env,
			Stdin: keyboard{strings.NewReader(answer)}, Stdout: &out, Stderr: &errs,
		})
		return outcome{code, out.String(), errs.String()}
	}
	for _, step := range []struct {
		did  outcome
		code int
		has  string
	}{
		{grow("n\n", "visits 1"), exitFailure, ""},
		{commandLine(t, "", env, "topic", "add-partitions", "visits", "1"), 0, "now has 3 partitions"},
		{grow("", "visits 1 --yes"), 0, "now has 4 partitions"},
	} {
		if step.did.must(t, step.code).says(t, ": shop\n"); !strings.Contains(step.did.stdout, step.has) {
			t.Errorf("it does not print %q: %s", step.has, step.did.stdout)
		}
	}
	end()
	grow("\n", "visits 1").must(t, exitFailure).says(t, ": shop\n", "[y/N]", "kept as it is")
	grow("y\n", "visits 1").must(t, 0).says(t, ": shop\n", "[y/N]")
	commandLine(t, "", env, "app", "reset", "shop", "--execute").must(t, 0)
	if o := grow("", "visits 1").must(t, 0); o.stderr != "" {
		t.Errorf("nothing keeps state by it, and still: %s", o.stderr)
	}
}

// Goal: a view is not said to need a reset. Method: the notes for a view and an application.
func TestGrowthNotes(t *testing.T) {
	notes := growthNotes("visits", []string{"shop", "sql-v-1"})
	if len(notes) != 2 || !strings.HasSuffix(notes[0], "reset: shop") || !strings.Contains(notes[1], "sql-v-1; materialized views go on") {
		t.Errorf("notes: %q", notes)
	}
}
