package restproxy

import (
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// member is a node, which Kafka calls a broker. address is that of its Kafka listener, empty without one.
type member struct {
	id            record.MemberID
	address, rack string
}

// members lists the live brokers, as Kafka's Metadata response does.
func (c *call) members() (all []member) {
	cluster := c.Port.Cluster(c.Who)
	for _, m := range cluster.Members {
		if !m.Away || m.ID == cluster.Self {
			all = append(all, member{m.ID, m.Address, m.Rack})
		}
	}
	return all
}

// assignment is the replica assignment of a partition. leader is 0 if there is none; next is the target of a running reassignment.
type assignment struct {
	topic                  string
	partition              record.Partition
	leader                 record.MemberID
	replicas, inSync, next []record.MemberID
}

func (c *call) assignmentOf(t broker.Topic, p record.Partition) assignment {
	at := assignment{topic: t.Name, partition: p}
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

func (c *call) assignmentsOf(topics ...broker.Topic) (all []assignment) {
	for _, t := range topics {
		for p := range t.Partitions {
			all = append(all, c.assignmentOf(t, record.Partition(p)))
		}
	}
	return all
}

// without returns the ids of all that are not in some.
func without(all, some []record.MemberID) []record.MemberID {
	return slices.DeleteFunc(append([]record.MemberID{}, all...), func(m record.MemberID) bool { return slices.Contains(some, m) })
}
