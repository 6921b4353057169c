package group

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Description is what a group is. Bytes in it are not to be changed.
type Description struct {
	State        State
	Generation   int32
	ProtocolType string
	Protocol     string
	Leader       string
	Members      []DescribedMember
	Positions    int
	Journal      []Entry // the newest lines, oldest first; of this coordinator only

	// In consumer and share groups, Generation is the group epoch and Protocol the assignor.
	Kind            Kind              `json:",omitzero"`
	AssignmentEpoch int32             `json:",omitzero"`
	ShareTopics     []TopicPartitions `json:",omitzero"` // where a share group has or is getting queues, ascending by name
}

// DescribedMember is one member of a Description.
type DescribedMember struct {
	Identity
	ClientID, ClientHost string
	Session, Rebalance   time.Duration
	Metadata             []byte // for the protocol that the group agreed on
	Assignment           []byte

	// Members of consumer and share groups have these instead of Metadata and Assignment. Lists are ascending.
	Epoch    int32             `json:",omitzero"`
	Classic  bool              `json:",omitzero"` // it uses the classic protocol in a consumer group
	Rack     string            `json:",omitzero"`
	Topics   []string          `json:",omitzero"` // subscribed by name
	Pattern  string            `json:",omitzero"`
	Assigned []TopicPartitions `json:",omitzero"` // including those that it has yet to revoke
	Target   []TopicPartitions `json:",omitzero"`
}

// PartitionsOf returns the partitions of a member in a group of any kind, ascending. It is false if they are not known: while a
// classic group rebalances, and for protocol types that Assigned cannot read.
func (d Description) PartitionsOf(m DescribedMember) (parts []TopicPartition, ok bool) {
	if d.Kind == KindClassic {
		parts, ok = Assigned(d.ProtocolType, m.Assignment)
		return parts, ok && d.State == Stable
	}
	return flatten(m.Assigned), true
}

func flatten(topics []TopicPartitions) (parts []TopicPartition) {
	for _, t := range topics {
		for _, n := range t.Partitions {
			parts = append(parts, TopicPartition{t.Topic, record.Partition(n)})
		}
	}
	return parts
}

func (g *Coordinator) describe() Description {
	if g.managed != nil {
		return g.describeManaged()
	}
	d := Description{
		State: g.state, Generation: g.generation, ProtocolType: g.protocolType, Leader: g.leader,
		Positions: len(g.rows), Journal: g.journal.list(),
	}
	if !g.exists() {
		d.State = Dead
	}
	if g.state == Stable || g.state == Completing {
		d.Protocol = g.protocol
	}
	for _, m := range g.members {
		p := DescribedMember{
			Identity: m.Identity, ClientID: m.clientID, ClientHost: m.clientHost,
			Session: m.session, Rebalance: m.rebalance,
		}
		if g.state == Stable {
			p.Metadata, p.Assignment = m.metadata(g.protocol), m.assignment
		}
		d.Members = append(d.Members, p)
	}
	return d
}

// Summary is a group in one line of a listing.
type Summary struct {
	State        State
	ProtocolType string
	Members      int
	Bytes        int  // held in memory for members, nearly
	Kind         Kind `json:",omitzero"`
	// OnlyMembersCommit means that members have committed, and are known to have committed every offset that no mirror has copied.
	OnlyMembersCommit bool `json:",omitzero"`
}

// memberBytes is what a member takes besides what it brings, nearly; a promised id is counted like one.
const memberBytes = 1 << 10

// Summary tells what the group is now.
func (g *Coordinator) Summary() Summary {
	if g.managed != nil {
		sum := g.managed.summary
		sum.Bytes += memberBytes * len(g.pending)
		sum.OnlyMembersCommit = g.authors.areMembers()
		return sum
	}
	bytes := g.bytes + memberBytes*(len(g.members)+len(g.pending))
	d := Summary{g.state, g.protocolType, len(g.members), bytes, KindClassic, g.authors.areMembers()}
	if !g.exists() {
		d.State = Dead
	}
	return d
}
