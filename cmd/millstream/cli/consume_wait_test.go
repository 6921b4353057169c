//go:build node || integration

package cli

import (
	"strings"
	"sync"
	"testing"
)

// firstNote is a standard error that calls a function at its first line.
type firstNote struct {
	once sync.Once
	do   func()
}

func (n *firstNote) Write(b []byte) (int, error) {
	n.once.Do(n.do)
	return len(b), nil
}

// Goal: consume reads a topic that is created after it has started. Method: the topic is created and written when the command says that
// it waits; alone, in a group, and from a queue.
func TestConsumeWaitsForItsTopic(t *testing.T) {
	env := memberWith(t, 1)
	for topic, options := range map[string]string{"plain": "", "grouped": "--group g", "queued": "--queue q"} {
		create := &firstNote{do: func() {
			commandLine(t, "", env, "topic", "create", topic).must(t, exitOK)
			commandLine(t, "first\n", env, "produce", topic).must(t, exitOK)
		}}
		var out strings.Builder
		args := strings.Fields("millstream consume " + topic + " -n 1 " + options)
		code := run(t.Context(), Process{Args: args, Environ: env, Stdout: &out, Stderr: create})
		if code != exitOK || out.String() != "first\n" {
			t.Errorf("%q ends with %d and prints %q", args, code, &out)
		}
	}
}

// Goal: a topic that never comes is still not found, without the advice to create it. Method: a short time limit, and --exit-at-end.
func TestConsumeGivesUpOnItsTopic(t *testing.T) {
	env := memberWith(t, 1)
	waited := commandLine(t, "", env, "consume", "none", "--timeout", "1s").must(t, exitNotFound)
	waited.says(t, `there is no topic "none" yet; waiting up to 1s`, "not created within 1s", "topic ls", "--timeout")
	atOnce := commandLine(t, "", env, "consume", "none", "--exit-at-end").must(t, exitNotFound)
	if strings.Contains(atOnce.stderr, "waiting") || strings.Contains(waited.stderr+atOnce.stderr, "topic create") {
		t.Errorf("they say:\n%s%s", waited.stderr, atOnce.stderr)
	}
}
