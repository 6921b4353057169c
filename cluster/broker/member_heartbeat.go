package broker

import (
	"cmp"

	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/fault"
)

// MemberHeartbeat implements Port.
func (b *Broker) MemberHeartbeat(h MemberHeartbeat, done func(group.MemberAssignment, error)) {
	if !b.c.Directory.Room(0) {
		h.NoRoom = fullOfGroups(h.Group)
	}
	if err := b.checkHeartbeat(h); err != nil {
		done(group.MemberAssignment{}, err)
		return
	}
	b.askGroup(h.Group, h.Deadline, h.MemberHeartbeat, func(r group.Reply) {
		a, _ := r.Answer.(group.MemberAssignment)
		done(a, r.Err)
	})
}

// checkHeartbeat makes the checks that need more than the group's own state, or that would delay its coordinator.
func (b *Broker) checkHeartbeat(h MemberHeartbeat) error {
	if h.Epoch < group.EpochJoin {
		return nil
	}
	if h.Epoch == group.EpochJoin { // only a join changes the kind of a group
		if err := cmp.Or(meta.KnowGroupKinds(b.Table()), h.NoRoom); err != nil {
			return err
		}
	}
	if h.Pattern != nil {
		if err := group.CheckPattern(*h.Pattern); err != nil {
			return err
		}
	}
	return b.runsInside(h.Group, fault.GroupIDNotFound)
}
