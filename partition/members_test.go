package partition

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// Goal: replicas come one by one as learners, leftovers of an earlier request go, and all that decide change at once, when who is
// new has caught up. Method: the next step from several memberships.
func TestNextMembers(t *testing.T) {
	for _, c := range []struct {
		name     string
		conf     raftpb.ConfState
		wanted   []uint64
		learners []uint64
		caughtUp bool
		want     string
		reached  bool
		joint    bool
	}{
		{"there", raftpb.ConfState{Voters: []uint64{1, 2, 3}}, []uint64{1, 2, 3}, nil, true, "", true, false},
		{"first learner", raftpb.ConfState{Voters: []uint64{1}}, []uint64{1, 2, 3}, nil, true, "l2", false, false},
		{"second learner", raftpb.ConfState{Voters: []uint64{1}, Learners: []uint64{2}}, []uint64{1, 2, 3}, nil, true, "l3", false, false},
		{"left over", raftpb.ConfState{Voters: []uint64{1}, Learners: []uint64{2}}, []uint64{1}, nil, true, "r2", false, false},
		{"not yet", raftpb.ConfState{Voters: []uint64{1}, Learners: []uint64{2, 3}}, []uint64{1, 2, 3}, nil, false, "", false, false},
		{"grow", raftpb.ConfState{Voters: []uint64{1}, Learners: []uint64{2, 3}}, []uint64{1, 2, 3}, nil, true, "v2 v3", false, true},
		{"replace", raftpb.ConfState{Voters: []uint64{1, 2, 3}, Learners: []uint64{4}}, []uint64{1, 2, 4}, nil, true, "v4 r3", false, true},
		{"shrink", raftpb.ConfState{Voters: []uint64{1, 2, 3}}, []uint64{2}, nil, true, "r1 r3", false, true},
		{"learn for good", raftpb.ConfState{Voters: []uint64{1}}, []uint64{1}, []uint64{2}, true, "l2", false, false},
		{"keep a learner", raftpb.ConfState{Voters: []uint64{1}, Learners: []uint64{2}}, []uint64{1}, []uint64{2}, false, "", true, false},
		{"swap", raftpb.ConfState{Voters: []uint64{1, 2, 3}, Learners: []uint64{4}}, []uint64{1, 2, 4}, []uint64{3}, true, "v4 l3", false, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			change, reached := nextMembers(c.conf, desiredMembers{c.wanted, c.learners}, func(uint64) bool { return c.caughtUp })
			got := raftpb.ConfChangesToString(change.Changes)
			if got != c.want || reached != c.reached {
				t.Errorf("got %q, reached %v", got, reached)
			}
			if _, joint := change.EnterJoint(); got != "" && joint != c.joint {
				t.Errorf("joint: %v", joint)
			}
		})
	}
}
