package restproxy

import (
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// member is what Kafka calls a broker. address is that of its Kafka door, empty without one.
type member struct {
	id            record.MemberID
	address, rack string
}

// members are those that are there, as Kafka's clients are told.
func (c *call) members() (all []member) {
	cluster := c.Port.Cluster(c.Who)
	for _, m := range cluster.Members {
		if !m.Away || m.ID == cluster.Self {
			all = append(all, member{m.ID, m.Address, m.Rack})
		}
	}
	return all
}

// place is who keeps a partition. leader is 0 where nobody leads; next is where it is moving to, if it is.
type place struct {
	topic                  string
	partition              record.Partition
	leader                 record.MemberID
	replicas, inSync, next []record.MemberID
}

func (c *call) placeOf(t broker.Topic, p record.Partition) place {
	at := place{topic: t.Name, partition: p}
	for _, r := range t.Partitions[p].Replicas {
		at.replicas = append(at.replicas, r.Member)
	}
	for _, r := range t.Partitions[p].Next {
		at.next = append(at.next, r.Member)
	}
	if lead := c.Port.Leader(c.Who, broker.TopicRef{Name: t.Name}, p); lead.Known {
		at.leader, at.inSync = lead.Member, lead.InSync
		if lead.InSync == nil {
			at.inSync = at.replicas
		}
	}
	return at
}

func (c *call) placesOf(topics ...broker.Topic) (all []place) {
	for _, t := range topics {
		for p := range t.Partitions {
			all = append(all, c.placeOf(t, record.Partition(p)))
		}
	}
	return all
}

// without are those of all that are not among some.
func without(all, some []record.MemberID) []record.MemberID {
	return slices.DeleteFunc(append([]record.MemberID{}, all...), func(m record.MemberID) bool { return slices.Contains(some, m) })
}
