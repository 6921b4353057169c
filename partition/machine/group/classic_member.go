package group

import (
	"cmp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

// A classic member of a consumer group is served by translation (KIP-848). Join reconciles it, and returns its member epoch as the
// generation, without a leader. Sync returns its assignment. Heartbeat tells it to rejoin whenever reconciling would change it.

// classicProfile returns the profile of a classic member. It is false if the coordinator cannot assign for that member.
func classicProfile(protocolType string, m *member) (profile, bool) {
	sub, ok := decodeSubscription(m.protocols[0].Metadata)
	return profile{
		instance: m.Instance, rack: sub.rack, clientID: m.clientID, clientHost: m.clientHost, topics: sortedSet(sub.topics),
		rebalance: m.rebalance, session: m.session, protocols: m.protocols,
	}, ok && protocolType == TypeConsumer && !slices.Contains(taskProtocols, m.protocols[0].Name)
}

func (p *profile) classicSubscription() classicSubscription {
	sub, _ := decodeSubscription(p.protocols[0].Metadata) // classicProfile has checked it
	return sub
}

func (p *profile) knowsProtocol(name string) bool {
	return slices.ContainsFunc(p.protocols, func(known Protocol) bool { return known.Name == name })
}

func (g *Coordinator) classicAssignment(m *managedMember) []byte {
	return encodeAssignment(m.classicSubscription().version, m.assigned.byName(g.table))
}

// onClassicJoin handles a valid Join to a managed group.
func (g *Coordinator) onClassicJoin(in Join) {
	refuse := func(err error) { g.refuseJoin(in.Req, in.Who.ID, err) }
	switch {
	case g.managed.kind == KindShare:
		refuse(g.otherKind(fault.InconsistentGroupProtocol, KindClassic))
	case len(g.managed.members) > 0:
		if err := g.joinClassic(in); err != nil {
			refuse(err)
		}
	case g.writer.busy():
		g.whenStored(func(err error) {
			if err != nil {
				refuse(err)
				return
			}
			g.onJoin(in)
		})
	default:
		g.downgrade()
		g.onJoin(in)
	}
}

func (g *Coordinator) joinClassic(in Join) (err error) {
	joiner := member{Identity: in.Who}
	g.fill(&joiner, in)
	p, ok := classicProfile(in.ProtocolType, &joiner)
	if !ok {
		return fault.New(fault.InconsistentGroupProtocol,
			"group %q has Kafka clients with group.protocol=consumer, which a member of type %q and protocol %q cannot join",
			g.name, in.ProtocolType, in.Protocols[0].Name).WithHint("use another group name, or stop those clients first")
	}
	id, old := in.Who.ID, g.managed.static[in.Who.Instance]
	switch _, promised := g.pending[id]; {
	case id == "":
		id = g.newID(in)
	case promised && in.Who.Instance == "" && g.managed.members[id] == nil:
		delete(g.pending, id)
	default:
		if old, err = g.findClassic(in.Who); err != nil {
			return err
		}
		p.instance = old.instance
	}
	if !slices.ContainsFunc(in.Protocols, func(p Protocol) bool { return g.managed.allKnow(p.Name, old) }) {
		return g.inconsistent(in) // a downgrade needs a common protocol
	}
	if err := g.checkRoom(KindConsumer, id, &p, old); err != nil {
		return err
	}
	if in.Who == (Identity{}) && in.KnownID {
		g.promise(id, in)
		return nil
	}
	m := g.enroll(id, p, old)
	if in.Who.ID == "" {
		g.restart(m)
	}
	g.plan()
	g.completeClassicJoin(m, in.Req)
	return nil
}

// allKnow reports whether every classic member, apart from except, knows a protocol.
func (s *managedGroup) allKnow(protocol string, except *managedMember) bool {
	for _, m := range s.members {
		if m != except && m.isClassic() && !m.knowsProtocol(protocol) {
			return false
		}
	}
	return true
}

func (g *Coordinator) completeClassicJoin(m *managedMember, req ReqID) {
	g.reconcile(m, m.epoch, setByName(g.table, m.classicSubscription().owned, 0))
	g.renewSession(m)
	m.rejoinBy, m.syncBy = time.Time{}, g.rebalanceDeadline(m)
	g.replyWhenStored(m, req, Joined{Member: m.id, Generation: m.epoch, ProtocolType: TypeConsumer, Protocol: m.protocols[0].Name})
}

func (g *Coordinator) findClassic(who Identity) (*managedMember, error) {
	m, err := g.findManaged(who)
	if err == nil && !m.isClassic() {
		return nil, g.unknown(who.ID)
	}
	return m, err
}

// findClassicIn is findClassic for a request with a generation.
func (g *Coordinator) findClassicIn(who Identity, generation int32) (*managedMember, error) {
	m, err := g.findClassic(who)
	if err == nil && generation != m.epoch {
		return nil, g.staleEpoch(m, generation)
	}
	return m, err
}

func (g *Coordinator) onClassicSync(in Sync) {
	m, err := g.findClassicIn(in.Who, in.Generation)
	if err == nil && (in.ProtocolType != "" && in.ProtocolType != TypeConsumer || in.Protocol != "" && !m.knowsProtocol(in.Protocol)) {
		err = fault.New(fault.InconsistentGroupProtocol, "member %q of group %q did not join with type %q and protocol %q",
			m.id, g.name, in.ProtocolType, in.Protocol)
	}
	if err != nil {
		g.refuse(in.Req, err)
		return
	}
	g.renewSession(m)
	m.syncBy = time.Time{}
	protocol := cmp.Or(in.Protocol, m.protocols[0].Name)
	g.replyWhenStored(m, in.Req, Synced{ProtocolType: TypeConsumer, Protocol: protocol, Assignment: g.classicAssignment(m)})
}

func (g *Coordinator) classicHeartbeat(in Heartbeat) error {
	m, err := g.findClassicIn(in.Who, in.Generation)
	if err != nil {
		return err
	}
	g.renewSession(m)
	g.plan()
	if !g.managed.mustRejoin(m) {
		return nil
	}
	if m.rejoinBy.IsZero() {
		m.rejoinBy = g.rebalanceDeadline(m)
	}
	return g.rebalancing()
}

func (s *managedGroup) mustRejoin(m *managedMember) bool {
	for p := range m.target {
		if s.canAcquire(m, p) {
			return true
		}
	}
	return m.epoch != s.targetEpoch || len(m.revoking) > 0
}

// leaveByRequest removes a member of either protocol for a Leave, which is also how operators remove static members.
func (g *Coordinator) leaveByRequest(who Identity, why string) error {
	if m := g.managed.static[who.Instance]; m != nil && who.ID == "" {
		who.ID = m.id
	}
	m, err := g.findManaged(who)
	if err == nil {
		g.dismiss(m, why)
	}
	return err
}
