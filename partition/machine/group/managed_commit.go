package group

import (
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// checkManagedCommit validates the commit of a consumer group's member. An older epoch is accepted for the partitions that the member
// has held since then (KIP-1251); otherwise every rebalance would abort the transactions of all members.
func (g *Coordinator) checkManagedCommit(in CommitOffsets) error {
	s := g.managed
	m, err := g.findManaged(Identity{ID: in.Who.ID})
	if err != nil {
		return err
	}
	if in.Generation > m.epoch || in.Generation < 0 {
		return g.staleEpoch(m, in.Generation)
	}
	var deleted map[record.Partition]bool
	for _, position := range in.Positions {
		p := record.TopicPartition{Partition: position.Partition}
		if t, ok := g.table.Topic(position.Topic); ok {
			p.Topic = t.ID
		}
		if since, held := m.heldSince(p); held && since <= in.Generation {
			continue
		}
		// As in Kafka, the current epoch may commit any partition. But a member that is behind the target may just have lost it.
		if in.Generation < m.epoch || m.epoch < s.targetEpoch && s.holders[p] > 0 {
			return g.staleEpoch(m, in.Generation)
		}
		if deleted == nil {
			deleted = g.heldInDeletedTopics(m)
		}
		if deleted[p.Partition] { // the offset would make the group skip the first records of the new topic
			return fault.New(fault.UnknownTopicOrPartition, "member %q of group %q has read %s/%d before the topic was recreated",
				m.id, g.name, position.Topic, p.Partition).WithHint("commit again after the next assignment")
		}
	}
	if m.isClassic() {
		g.renewSession(m)
	}
	return nil
}

// heldSince returns the epoch in which a member was assigned a partition that it has not revoked yet.
func (m *managedMember) heldSince(p record.TopicPartition) (epoch int32, held bool) {
	if epoch, held = m.assigned[p]; !held {
		epoch, held = m.revoking[p]
	}
	return epoch, held
}

// heldInDeletedTopics returns the partition numbers that a member holds in topics which no longer exist.
func (g *Coordinator) heldInDeletedTopics(m *managedMember) map[record.Partition]bool {
	numbers := map[record.Partition]bool{}
	for _, set := range []partitionSet{m.assigned, m.revoking} {
		for p := range set {
			if _, exists := g.table.TopicByID(p.Topic); !exists {
				numbers[p.Partition] = true
			}
		}
	}
	return numbers
}

func (g *Coordinator) staleEpoch(m *managedMember, epoch int32) error {
	code, hint := fault.StaleMemberEpoch, "retry after the next heartbeat"
	if m.isClassic() {
		code, hint = fault.IllegalGeneration, "join the group again"
	}
	return fault.New(code, "member %q of group %q: epoch %d is stale; the member is in epoch %d, and the group in %d",
		m.id, g.name, epoch, m.epoch, g.managed.epoch).WithHint("%s", hint)
}

func (g *Coordinator) checkMember(in CheckMember) error {
	if g.kind() != KindConsumer {
		return nil
	}
	m, err := g.findManaged(Identity{ID: in.Member})
	if err == nil && in.Epoch != m.epoch && !m.isClassic() {
		return g.staleEpoch(m, in.Epoch)
	}
	return err
}
