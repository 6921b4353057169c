package group

import "maps"

// What a partition in a set and a topic name in a list take in memory, roughly.
const (
	partitionBytes = 48
	nameBytes      = 16
)

// summarize recomputes the Summary of a managed group.
func (g *Coordinator) summarize() {
	s := g.managed
	sum := Summary{State: Stable, ProtocolType: g.protocolType, Members: len(s.members), Bytes: s.bytes, Kind: s.kind}
	for _, m := range s.members {
		sum.Bytes += memberBytes + nameBytes*len(m.topics) + partitionBytes*(len(m.target)+len(m.assigned))
		if !s.reconciled(m) || m.epoch == EpochAway {
			sum.State = Reconciling
		}
	}
	sum.Bytes += partitionBytes * (len(s.holders) + len(s.named))
	for _, match := range s.matches {
		sum.Bytes += nameBytes * len(match.topics)
	}
	switch {
	case len(s.members) == 0:
		sum.State = Empty
	case s.kind == KindShare: // Kafka's tools know no other state for it
		sum.State = Stable
	case s.epoch > s.targetEpoch:
		sum.State = Assigning
	case sum.State == Stable && s.summary.State == Reconciling:
		g.note("", "every member has its partitions of epoch %d", s.epoch)
	}
	s.summary = sum
}

func (g *Coordinator) describeManaged() Description {
	g.plan()
	g.summarize()
	s := g.managed
	d := Description{
		Kind: s.kind, State: s.summary.State, Generation: s.epoch, AssignmentEpoch: s.targetEpoch, ProtocolType: g.protocolType,
		Protocol: s.assignor(), Positions: len(g.rows), Journal: g.journal.list(), ShareTopics: s.describeShareTopics(g.table),
	}
	for _, m := range s.sorted() {
		held := m.assigned.without(nil)
		maps.Copy(held, m.revoking)
		d.Members = append(d.Members, DescribedMember{
			Identity: Identity{m.id, m.instance}, ClientID: m.clientID, ClientHost: m.clientHost,
			Session: g.sessionOf(m), Rebalance: m.rebalance, Epoch: m.epoch, Classic: m.isClassic(), Rack: m.rack,
			Topics: m.topics, Pattern: m.pattern, Assigned: held.byName(g.table), Target: m.target.byName(g.table),
		})
	}
	return d
}
