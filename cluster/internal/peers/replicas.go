package peers

import (
	"cmp"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/leaders"
	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/actors/replica"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// NodeOf finds the node that has a replica of a partition.
func (p *Peers) NodeOf(tp record.TopicPartition, id record.ReplicaID) (record.MemberID, bool) {
	t := p.c.Table()
	if tp != (record.TopicPartition{}) {
		_, where, _ := t.Partition(tp)
		for _, r := range where.All() {
			if r.ID == id {
				return r.Member, true
			}
		}
		return 0, false
	}
	for _, m := range t.Members {
		if m.Metadata == id {
			return m.ID, true
		}
	}
	on, ok := (*p.heard.Load())[id]
	return on, ok
}

// hear records the node of a metadata replica. A joining node has no table yet to look that up in.
func (p *Peers) hear(id record.ReplicaID, on record.MemberID) {
	for old := p.heard.Load(); (*old)[id] != on; old = p.heard.Load() {
		now := maps.Clone(*old)
		now[id] = on
		p.heard.CompareAndSwap(old, &now)
	}
}

// Beside finds the controller or coordinator next to the leader of a log that has a local replica and is led by another node.
func (p *Peers) Beside(replica *directory.Replica, kind, name string) (actors.Ref, bool) {
	if replica == nil {
		return actors.Ref{}, false
	}
	v := replica.View()
	if v == nil || v.Leader || v.LeaderReplica == 0 {
		return actors.Ref{}, false
	}
	on, ok := p.NodeOf(replica.Partition(), v.LeaderReplica)
	if !ok || on == p.self {
		return actors.Ref{}, false
	}
	return p.c.System.On(on, kind, name, actors.AnyEpoch), true
}

// ChangeReplicas implements controller.Ports.
func (p *Peers) ChangeReplicas(tp record.TopicPartition, m partition.ChangeMembers, done func([]record.ReplicaID, error)) {
	to, ok := p.Leader(tp)
	if !ok {
		done(nil, fault.New(fault.LeaderNotAvailable, "the leader of partition %s is not known", tp).WithHint("try again in a moment"))
		return
	}
	broker.Ask(to, m.Deadline, m, func(a partition.Reply, err error) { done(a.Voters, cmp.Or(err, a.Err)) })
}

// TransferLeader implements controller.Ports.
func (p *Peers) TransferLeader(tp record.TopicPartition, to record.ReplicaID, reason string) {
	if leader, ok := p.Leader(tp); ok {
		leader.Tell(partition.TransferLeader{To: to, Reason: reason})
	}
}

// Leader finds the actor of a partition's leader, on any node.
func (p *Peers) Leader(tp record.TopicPartition) (actors.Ref, bool) {
	if p == nil {
		return actors.Ref{}, false
	}
	if here := p.c.Directory.Residents().At(tp); here != nil {
		if v, ref := here.View(), here.Ref(); v != nil && v.Leader && ref != nil {
			return *ref, true
		}
	}
	on, lead, known := p.told.Load().Leader(tp)
	if !known {
		return actors.Ref{}, false
	}
	for _, r := range p.c.Table().ReplicasOfLog(tp) {
		if r.ID == lead.Replica {
			return p.c.System.On(on, replica.KindName, replica.Name(r.ID), actors.AnyEpoch), true
		}
	}
	return actors.Ref{}, false
}

// MetadataVoters implements controller.Ports.
func (p *Peers) MetadataVoters() (voters, inSync []record.ReplicaID) {
	here := p.c.Directory.MetadataReplica()
	if v := here.View(); v != nil && v.Leader {
		return v.Voters, v.InSync
	}
	return nil, nil
}

// ConnectReplica connects a replica with the other replicas of its partition.
func (p *Peers) ConnectReplica(to *replica.Ports, r *directory.Replica) {
	self, tp := r.ID(), r.Partition()
	p.livenessPorts(to, r)
	to.Config.DiskStalled = p.c.DiskStalled
	to.Config.Unfit = func(id record.ReplicaID) bool { return p.unfit(tp, self, id) }
	to.Config.NodeOf = func(id record.ReplicaID) record.MemberID { on, _ := p.NodeOf(tp, id); return on }
	to.Config.Stall, to.Config.LastResort = placement.Stall, lastResort
	to.Config.Witness = tp != record.TopicPartition{} // a node cannot work without the metadata
	to.Send = func(m *partition.Message, bulk bool) {
		if on, ok := p.NodeOf(tp, record.ReplicaID(m.To)); ok { // otherwise its node was removed, or the local table is stale
			p.link.Send(on, m, bulk)
		}
	}
	to.Stands = func(v *segment.View) {
		l := leaders.Lead{Partition: tp, Replica: self, Epoch: record.NoEpoch}
		if v != nil && v.Ready {
			l.Epoch = v.Epoch
			for _, r := range p.c.Table().ReplicasOfLog(tp) {
				if slices.Contains(v.InSync, r.ID) && !slices.Contains(l.InSync, r.Member) {
					l.InSync = append(l.InSync, r.Member)
				}
			}
		}
		p.leads.Tell(leaders.Local{Lead: l})
	}
	to.Ahead, to.KnowsClock = p.c.Clocks.Ahead, p.c.Clocks.Known
	to.Dismiss = func(id record.ReplicaID) {
		if on, ok := p.NodeOf(tp, id); ok {
			p.c.System.On(on, replica.KindName, replica.Name(id), actors.AnyEpoch).Tell(partition.Dismissed{})
		}
	}
}

// receive passes a raft message to its replica. A message that holds flow-control credit of the link is sent with Ask: the
// response releases the credit, and also arrives if the replica stops.
func (p *Peers) receive(a link.Arrival) {
	if a.Message.To == uint64(p.metadata) {
		p.hear(record.ReplicaID(a.Message.From), a.From)
	}
	to := p.c.Directory.Resident(record.ReplicaID(a.Message.To))
	if to == nil {
		a.Done()
		return
	}
	if !a.Holds() {
		to.Tell(partition.Received{Message: a.Message})
		return
	}
	place := a.Place()
	to.Ask(p.c.Now().Add(arrivalTimeout), partition.Received{Message: a.Message}, func(any, error) { place.Done() })
}

// lost notifies a replica that one of its messages was not sent.
func (p *Peers) lost(l link.Lost) {
	if from := p.c.Directory.Resident(l.From); from != nil && (l.Append() || l.LogStart()) {
		from.Tell(partition.Unreachable{To: l.To, LogStart: l.LogStart()})
	}
}

// Elsewhere implements broker.Directory. p may be nil.
func (p *Peers) Elsewhere(tp record.TopicPartition) (broker.Leadership, bool) {
	if p == nil {
		return broker.Leadership{}, false
	}
	on, l, ok := p.told.Load().Leader(tp)
	return broker.Leadership{Member: on, Epoch: l.Epoch, Known: ok, Ready: ok, InSync: l.InSync}, ok
}
