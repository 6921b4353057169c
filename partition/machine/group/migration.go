package group

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

var (
	// taskProtocols assign tasks along with partitions, which the coordinator cannot do: Kafka Streams, and jobs.
	taskProtocols = []string{"stream", jobProtocol}
	// stickyProtocols need no user data in their assignments, although some clients copy that of the subscription there.
	stickyProtocols = []string{"sticky", "cooperative-sticky"}
)

// becomeManaged drops the classic membership, and starts a managed one without members. The committed offsets stay.
func (g *Coordinator) becomeManaged(kind Kind) {
	g.abandon()
	g.members, g.bytes = nil, 0
	clear(g.byID)
	clear(g.static)
	g.state, g.protocol, g.leader, g.joinBy, g.first = Empty, "", "", time.Time{}, firstDelay{}
	if g.generation > 0 || g.stored {
		g.writer.dirty[classicRow] = struct{}{}
	}
	s := newManagedGroup(kind)
	g.generation = max(g.generation, 1) // a member may get this epoch, and 0 means joining
	s.epoch, s.targetEpoch, s.changedAt = g.generation, g.generation, g.now
	g.managed, g.stored, g.protocolType = s, true, kind.protocolType()
	g.markAll()
}

// upgrade converts a classic group for the first member of another kind. Classic members keep their partitions, and their
// generation becomes their member epoch.
func (g *Coordinator) upgrade(kind Kind) error {
	if kind == KindShare && g.exists() { // it would start by its reset policy, and ignore the committed offsets
		return g.otherKind(fault.GroupIDNotFound, kind)
	}
	classic := g.members
	converted := make([]*managedMember, len(classic))
	for i, m := range classic {
		if converted[i] = g.convert(m); converted[i] == nil {
			return fault.New(fault.GroupIDNotFound,
				"classic group %q cannot become a consumer group: its members of type %q and protocol %q need their own assignor",
				g.name, g.protocolType, m.protocols[0].Name).WithHint("use another group id, or stop those members first")
		}
	}
	g.becomeManaged(kind)
	if len(classic) == 0 {
		return nil
	}
	for _, m := range converted {
		g.index(m, 1)
	}
	g.markAll()
	g.restartTimeouts()
	g.raiseEpoch("", "the classic group became a consumer group")
	for i, m := range classic {
		if m.joining != 0 {
			g.completeClassicJoin(converted[i], m.joining)
		}
	}
	return nil
}

// convert translates a member of the classic group. It returns nil if the coordinator cannot assign for that member.
func (g *Coordinator) convert(m *member) *managedMember {
	p, ok := classicProfile(g.protocolType, m)
	parts, userData, readable := decodeAssignment(m.assignment)
	if !ok || !readable || len(userData) > 0 && !slices.Contains(stickyProtocols, g.protocol) {
		return nil
	}
	assigned := setByName(g.table, parts, g.generation)
	return &managedMember{
		id: m.ID, profile: p, epoch: g.generation, previousEpoch: g.generation, assigned: assigned, target: setByName(g.table, parts, 0),
		// A cooperative member holds what it owned when it joined, until it joins again.
		revoking: setByName(g.table, p.classicSubscription().owned, g.generation).without(assigned),
	}
}

// canDowngrade reports whether only classic members are left, and all are in one epoch, which can become the generation. Otherwise
// the conversion would fence some of them, and they would lose their partitions without a commit.
func (g *Coordinator) canDowngrade() bool {
	s := g.managed
	if s.classic == 0 || s.classic < len(s.members) || g.writer.busy() {
		return false
	}
	epochs := map[int32]bool{}
	for _, m := range s.members {
		if epochs[m.epoch] = true; len(epochs) > 1 || len(m.revoking) > 0 || !m.syncBy.IsZero() {
			return false
		}
	}
	return true
}

// downgrade converts a consumer group to a classic one. The writer must be idle, so that the batch precedes later classic rows.
func (g *Coordinator) downgrade() {
	var b record.Builder
	g.addTombstones(&b)
	for _, m := range g.managed.sorted() {
		g.generation = m.epoch
		g.add(&member{
			Identity: Identity{m.id, m.instance}, clientID: m.clientID, clientHost: m.clientHost, session: m.session, rebalance: m.rebalance,
			protocols: m.protocols, assignment: g.classicAssignment(m), expires: m.expires,
		})
	}
	g.managed = nil
	if len(g.members) > 0 {
		// The group needs a leader, who assigns the free partitions and watches the topics. A row without a leader makes the next
		// coordinator rebalance too.
		g.state, g.protocol, g.leader = Stable, g.vote(), ""
		g.prepare("", "the consumer group became a classic group")
	}
	g.addRow(&b, classicRow, appendMetadata(nil, g.metadata()))
	g.send(&b, func(err error) { g.eff.Stop = err })
}
