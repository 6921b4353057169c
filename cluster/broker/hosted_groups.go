package broker

import (
	"encoding/binary"
	"fmt"
	"maps"
	"net"
	"slices"

	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/record"
)

// HostedProtocol is the assignor that the group of an application or a sink connector shows while nodes run it. Their tasks commit
// offsets without joining the group, so its members are only shown: one for each of those nodes.
const HostedProtocol = "millstream-nodes"

// HostedGroups knows which groups belong to what the nodes run. It does not block.
type HostedGroups interface {
	// Nodes lists the nodes that run the owner of a group, ascending.
	Nodes(group string) []record.MemberID
	// Partitions lists what the tasks on each node read.
	Partitions(group string) map[record.MemberID][]group.TopicPartition
}

// Joined counts the members that have joined the group, which excludes those of HostedProtocol.
func (d DescribedGroup) Joined() int {
	if d.Hosted() {
		return 0
	}
	return len(d.Members)
}

// Hosted reports whether the members stand for nodes. A client can name the same protocol, but has a session timeout.
func (d DescribedGroup) Hosted() bool {
	return d.Protocol == HostedProtocol && len(d.Members) > 0 && d.Members[0].Session == 0
}

// HostsOf lists the nodes that an otherwise empty classic group shows as its members.
func (b *Broker) HostsOf(name string) []record.MemberID {
	if b.c.Hosted == nil {
		return nil
	}
	return b.c.Hosted.Nodes(name)
}

func (b *Broker) listHosted(g *ListedGroup) {
	if g.State != group.Empty || g.Kind != group.KindClassic {
		return
	}
	if nodes := b.HostsOf(g.Name); len(nodes) > 0 {
		g.State, g.ProtocolType, g.Members = group.Stable, group.TypeConsumer, len(nodes)
	}
}

func (b *Broker) describeHosted(d *DescribedGroup) {
	// Tasks commit past the coordinator, so it may take their group for dead.
	if d.Err != nil || d.State != group.Empty && d.State != group.Dead || d.Kind != group.KindClassic {
		return
	}
	nodes := b.HostsOf(d.Name)
	if len(nodes) == 0 {
		return
	}
	d.State, d.ProtocolType, d.Protocol = group.Stable, group.TypeConsumer, HostedProtocol
	read := b.c.Hosted.Partitions(d.Name)
	for _, id := range nodes {
		m := group.DescribedMember{ClientID: fmt.Sprint("node-", uint64(id)), ClientHost: "local"}
		if node := b.Table().Members[id]; node != nil {
			if host, _, err := net.SplitHostPort(node.Address); err == nil {
				m.ClientHost = "/" + host
			}
		}
		m.ID = m.ClientID
		m.Metadata, m.Assignment = consumerProtocol(partitionsByTopic(read[id]))
		d.Members = append(d.Members, m)
	}
}

// consumerProtocol encodes version 0 of Kafka's ConsumerProtocolSubscription and ConsumerProtocolAssignment, without user data.
func consumerProtocol(read map[string][]int32) (subscription, assignment []byte) {
	be := binary.BigEndian
	subscription = be.AppendUint32(be.AppendUint16(nil, 0), uint32(len(read)))
	assignment = slices.Clone(subscription)
	for _, topic := range slices.Sorted(maps.Keys(read)) {
		name := append(be.AppendUint16(nil, uint16(len(topic))), topic...)
		subscription = append(subscription, name...)
		assignment = be.AppendUint32(append(assignment, name...), uint32(len(read[topic])))
		for _, p := range read[topic] {
			assignment = be.AppendUint32(assignment, uint32(p))
		}
	}
	return be.AppendUint32(subscription, 0), be.AppendUint32(assignment, 0)
}
