package broker

import (
	"slices"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
)

// inRack returns the preferred read replica (KIP-392): the node in the consumer's rack to fetch from instead of this leader, or
// 0.
func (b *Broker) inRack(v *segment.View, p FetchPartition, rack, listener string) record.MemberID {
	members := b.Table().Members
	t, err := b.topic(p.Topic, p.TopicID)
	if self := members[b.c.Self]; !v.Leader || err != nil || self == nil || self.Rack == rack || b.c.Serves == nil {
		return 0
	}
	replicas := t.Partitions[p.Partition].Wished()
	at := slices.IndexFunc(replicas, func(r placement.Replica) bool {
		m := members[r.Member]
		return m != nil && m.Rack == rack && m.Listener(listener) != "" && slices.Contains(v.InSync, r.ID) && b.c.Serves(r)
	})
	if at < 0 {
		return 0
	}
	return replicas[at].Member
}

// follows reports whether a consumer may wait at this follower: the leader reports it in sync, and its node is not drained.
// Otherwise the consumer is sent back to the leader.
func (b *Broker) follows(v *segment.View, p FetchPartition) bool {
	t, err := b.topic(p.Topic, p.TopicID)
	if self := b.Table().Members[b.c.Self]; v.Leader || err != nil || self == nil || self.State != Active {
		return false
	}
	lead, _ := b.c.Directory.Elsewhere(record.TopicPartition{Topic: t.ID, Partition: p.Partition})
	return slices.Contains(lead.InSync, b.c.Self)
}

// lastLeader returns the last leader that a follower knew, if that is another node; else 0. It is sent with the error, because
// franz-go otherwise stays with its follower until the leader changes.
func (b *Broker) lastLeader(v *segment.View, p FetchPartition) record.MemberID {
	t, err := b.topic(p.Topic, p.TopicID)
	if err != nil {
		return 0
	}
	for _, r := range t.Partitions[p.Partition].All() {
		if r.ID == v.LastLeader && r.Member != b.c.Self {
			return r.Member
		}
	}
	return 0
}
