//go:build node || integration

package cli

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a node that has this build is told that a hold comes too late for a way back, and the status follows each step. Method: the
// commands at a standalone node, and wrong command lines.
func TestUpgradeCommands(t *testing.T) {
	env := memberWith(t, 1)
	cmd := func(line string) outcome { return commandLine(t, "", env, strings.Fields(line)...) }
	var said strings.Builder
	for _, step := range []string{"status", "hold --next", "status", "status --output json", "finish", "finish", "status --output name"} {
		said.WriteString("$ cluster upgrade " + step + "\n" + cmd("cluster upgrade "+step).must(t, 0).stdout)
	}
	golden(t, "cluster_upgrade.txt", strings.ReplaceAll(said.String(), meta.FormatName(meta.Newest), "FORMAT"))
	cmd("cluster upgrade hold").must(t, 1).says(t, "not held")
	cmd("cluster upgrade hold --data "+t.TempDir()).must(t, 3).says(t, "not the data directory of a node")
	cmd("cluster upgrade hold --if-older --data "+t.TempDir()).must(t, 0).says(t, "no hold is requested")
	refusals(t, []refusal{
		{"cluster upgrade hold --if-older", 2, []string{"needs --data"}},
		{"cluster upgrade hold --data=", 2, []string{"--data is empty"}},
		{"cluster upgrade hold --data d --addr 127.0.0.1:1", 2, []string{"exclude each other"}},
		{"cluster upgrade hold --data d --next", 2, []string{"ask the running node"}},
		{"cluster upgrade finish now", 2, []string{"now"}},
	})
}

// Goal: the state is "held" only if the hold keeps a way back. Method: one node of two is upgraded, with a hold at either build.
func TestUpgradeStateWithAnOlderNode(t *testing.T) {
	for heldAt, want := range map[string]string{"old": "held", "new": "held-for-next", "": "mixed"} {
		r, err := upgradeOf(client.ClusterState{
			Member: 1, UpgradeHeldAt: heldAt, UpgradeBehind: []record.MemberID{2},
			Members: []client.MemberState{{ID: 1, Format: "new", Presence: "here"}, {ID: 2, Format: "old", Presence: "here"}},
		})
		if advised := strings.Contains(r.summary(), "upgrade hold"); err != nil || r.State != want || advised != (heldAt == "new") {
			t.Errorf("with a hold at %q the state is %s: %s; error %v", heldAt, r.State, r.summary(), err)
		}
	}
}

// Goal: hold succeeds only if there is a hold afterwards. Method: its report of each state, with and without --next.
func TestHoldFailsWithoutAHold(t *testing.T) {
	s := &shell{Process: Process{Stdout: new(strings.Builder)}}
	for _, next := range []bool{false, true} {
		for state, succeeds := range map[string]bool{"held": true, "held-for-next": next, "mixed": false, "finished": false} {
			if err := s.reportHold(upgradeRow{State: state}, next); (err == nil) != succeeds {
				t.Errorf("%s, with --next=%v: %v", state, next, err)
			}
		}
	}
}

// Goal: finish keeps the hold while a node may be on its way back. Method: each presence of one node.
func TestFinishWaitsForAbsentNodes(t *testing.T) {
	for presence, refused := range map[string]bool{"here": false, "silent": true, "away": true, "unknown": true} {
		r := upgradeRow{State: "held", Nodes: []nodeFormatRow{{ID: 1, Presence: "here"}, {ID: 2, Presence: presence}}}
		if err := r.refuseAbsentNodes(); (err != nil) != refused {
			t.Errorf("with a node that is %s: %v", presence, err)
		}
	}
}
