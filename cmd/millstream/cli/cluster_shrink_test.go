//go:build node || integration

package cli

import (
	"errors"
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
)

// Goal: a cluster may shrink only to addresses that cover all its nodes, whatever state those are in, and only by a current list of
// nodes. Method: states that a node may report; then the command at a node without a link.
func TestOKToShrink(t *testing.T) {
	keep, stays := []string{"a:7080", "b:7080"}, client.MemberState{ID: 1, Link: "a:7080"}
	for name, tt := range map[string]struct {
		state client.ClusterState
		ok    bool
	}{
		"removed":       {client.ClusterState{Members: []client.MemberState{stays}}, true},
		"active":        {client.ClusterState{Members: []client.MemberState{stays, {ID: 2, Link: "c:7080"}}}, false},
		"down":          {client.ClusterState{Members: []client.MemberState{stays, {ID: 2, Link: "c:7080", Away: true}}}, false},
		"leaving":       {client.ClusterState{Members: []client.MemberState{stays, {ID: 2, Link: "c:7080", State: client.MemberLeaving}}}, false},
		"no controller": {client.ClusterState{Members: []client.MemberState{stays}, ControllerErr: errors.New("none")}, false},
	} {
		if err := checkShrink(tt.state, keep); (err == nil) != tt.ok {
			t.Errorf("%s: %v", name, err)
		}
	}
	commandLine(t, "", memberWith(t, 1), "cluster", "ok-to-shrink", "--keep", "a:7080").must(t, exitFailure).says(t, "cluster remove 1 --wait")
	refusals(t, []refusal{{"cluster ok-to-shrink", exitUsage, []string{"--keep"}}})
}
