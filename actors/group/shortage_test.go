package group

import (
	"testing"

	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: a shortage of memory refuses only what creates a group. Method: each request, to a missing and to an empty group.
func TestShortageRefusesNewGroups(t *testing.T) {
	s := &shell{p: Ports{Shortage: func() error { return fault.ThrottlingQuotaExceeded }}}
	for _, c := range []struct {
		m       group.Request
		creates bool
	}{
		{group.Join{}, true}, {group.CommitOffsets{}, true}, {group.AddShareTopics{}, true}, {group.MemberHeartbeat{}, true},
		{group.MemberHeartbeat{Epoch: -1}, false}, {group.Delete{}, false}, {group.Describe{}, false},
	} {
		for _, state := range []group.State{group.Dead, group.Empty} {
			s.summary.State = state
			if err := s.roomFor(c.m); (err != nil) != (c.creates && state == group.Dead) {
				t.Errorf("%T in state %s: %v", c.m, state, err)
			}
		}
	}
}
