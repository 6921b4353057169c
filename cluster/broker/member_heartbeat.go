package broker

import (
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/fault"
)

// MemberHeartbeat implements Port.
func (b *Broker) MemberHeartbeat(h MemberHeartbeat, done func(group.MemberAssignment, error)) {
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
		if err := meta.KnowGroupKinds(b.Table()); err != nil {
			return err
		}
	}
	if h.Pattern != nil {
		if err := group.CheckPattern(*h.Pattern); err != nil {
			return err
		}
	}
	size := 0
	for _, name := range h.Topics {
		size += len(name)
	}
	if (h.Epoch == group.EpochJoin || size > 0) && !b.c.Directory.Room(size) {
		return fullOfGroups(h.Group)
	}
	return b.runsInside(h.Group, fault.GroupIDNotFound)
}
