//go:build node || integration

package cli

import (
	"strings"
	"testing"
)

// Goal: a node that has this build is told that a hold comes too late for a way back, and the status follows each step. Method: the
// commands at a standalone node, and wrong command lines.
func TestUpgradeCommands(t *testing.T) {
	env := memberWith(t, 1)
	cmd := func(line string) outcome { return commandLine(t, "", env, strings.Fields(line)...) }
	state := func(want string) {
		t.Helper()
		if got := cmd("cluster upgrade status --output name").must(t, 0).stdout; got != want+"\n" {
			t.Errorf("the upgrade is %q, want %q", got, want)
		}
	}
	state("finished")
	cmd("cluster upgrade hold").must(t, 0).says(t, "keeps no way back")
	state("held")
	cmd("cluster upgrade finish").must(t, 0)
	cmd("cluster upgrade finish").must(t, 0)
	state("finished")
	cmd("cluster upgrade hold --data "+t.TempDir()).must(t, 3).says(t, "not the data directory of a node")
	refusals(t, []refusal{
		{"cluster upgrade hold --data=", 2, []string{"--data is empty"}},
		{"cluster upgrade hold --data d --addr 127.0.0.1:1", 2, []string{"exclude each other"}},
		{"cluster upgrade finish now", 2, []string{"now"}},
	})
}
