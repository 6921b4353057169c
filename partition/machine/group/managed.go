package group

import (
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// managedGroup is the membership of a group whose partitions the coordinator assigns: a consumer group or a share group.
type managedGroup struct {
	// What the rows store.
	kind        Kind
	epoch       int32  // the group epoch: it grows when members, subscriptions or topics change
	topicsHash  uint64 // of the subscribed topics in that epoch
	emptiedMs   int64  // when the last member left
	targetEpoch int32  // the group epoch for which the members' targets were computed
	members     map[string]*managedMember
	matches     map[string]patternMatch // by pattern
	shareTopics map[record.TopicID]*shareTopic

	// Indexes over the members.
	static      map[string]*managedMember
	holders     map[record.TopicPartition]int // how many members have a partition assigned, or have yet to revoke it
	named       map[string]int                // how many members subscribe to a topic by name
	subscribers map[subscriber]int
	classic     int // members that use the classic protocol
	bytes       int // see sizeOf

	summary    Summary          // valid unless rows have changed in this Step
	recheck    bool             // subscriptions or metadata have changed since topicsHash was computed
	recheckAt  time.Time        // when to retry a failed creation of queues
	assignAt   time.Time        // the earliest time for the next target assignment
	changedAt  time.Time        // when the group epoch or the targets last changed
	matchAt    time.Time        // the earliest time for the next MatchPatterns, unless a member waits for it
	matchedFor *placement.Table // the metadata of the last one
}

// managedMember is a member of a managedGroup.
type managedMember struct {
	id string
	profile
	epoch, previousEpoch int32

	// Invariant: assigned is a subset of target if epoch is the group's targetEpoch.
	target   partitionSet
	assigned partitionSet
	revoking partitionSet // no longer assigned, and not yet reported as revoked

	batch    uint64 // the batch that has the last change to its rows; see rowWriter
	informed bool   // this coordinator has sent it its current assignment
	expires  time.Time
	revokeBy time.Time
	rejoinBy time.Time // for a classic member that was told to rejoin
	syncBy   time.Time // for a classic member that has joined
}

// profile is what a member says about itself. Its slices are immutable.
type profile struct {
	instance, rack       string
	clientID, clientHost string
	topics               []string // ascending
	subscriber
	assignor  string
	rebalance time.Duration

	// Only classic members have these.
	session   time.Duration
	protocols []Protocol
}

func (p *profile) isClassic() bool { return len(p.protocols) > 0 }

func newManagedGroup(kind Kind) *managedGroup {
	return &managedGroup{
		kind: kind, recheck: true,
		members: map[string]*managedMember{}, matches: map[string]patternMatch{}, shareTopics: map[record.TopicID]*shareTopic{},
		static: map[string]*managedMember{}, holders: map[record.TopicPartition]int{}, named: map[string]int{},
		subscribers: map[subscriber]int{},
	}
}

// sorted returns the members, ascending by id.
func (s *managedGroup) sorted() []*managedMember {
	all := make([]*managedMember, 0, len(s.members))
	for _, id := range slices.Sorted(maps.Keys(s.members)) {
		all = append(all, s.members[id])
	}
	return all
}

// SetTable gives the next Steps the cluster's metadata: topics, ACLs and group settings.
func (g *Coordinator) SetTable(table *placement.Table) {
	if table != g.table && g.managed != nil {
		g.managed.recheck = true
	}
	g.table = table
}

func (g *Coordinator) kind() Kind {
	if g.managed == nil {
		return KindClassic
	}
	return g.managed.kind
}

// memberCount counts the members of a group of any kind.
func (g *Coordinator) memberCount() int {
	if g.managed == nil {
		return len(g.members)
	}
	return len(g.managed.members)
}

func (g *Coordinator) timing() config.Membership {
	if g.kind() == KindShare {
		return g.table.GroupConfig(g.name).Share.Membership
	}
	return g.table.GroupConfig(g.name).Consumer
}

// advance ends every Step: it does the work that the input has made due, and writes the changed rows.
func (g *Coordinator) advance() {
	if g.eff.Stop != nil {
		return
	}
	if g.managed != nil {
		g.plan()
		if g.writer.changed {
			g.summarize()
		}
		if g.canDowngrade() {
			g.downgrade()
		}
	}
	g.writer.changed = false
	g.flush()
}

// shareTopicBytes is what one topic adds to the stored target and assignment of a member.
const shareTopicBytes = 48

// sizeOf estimates the bytes of a member's rows, apart from its partitions.
func (g *Coordinator) sizeOf(kind Kind, id string, p *profile) int {
	n := len(memberRows)*(len(g.name)+len(id)) + len(p.instance) + len(p.rack) + len(p.clientID) + len(p.clientHost) + len(p.pattern)
	for _, name := range p.topics {
		n += len(name) + 1
	}
	if kind == KindShare { // every subscriber gets a part of every topic
		n += len(p.topics) * shareTopicBytes
	}
	return n + joinBytes(p.protocols)
}

// checkRoom rejects a member that would make the group too large. It takes the place of old, if that is not nil.
func (g *Coordinator) checkRoom(kind Kind, id string, p *profile, old *managedMember) error {
	others, held, added := g.memberCount()+len(g.pending), g.bytes, g.sizeOf(kind, id, p)
	if g.managed != nil {
		held = g.managed.bytes
	}
	if old != nil {
		others, added = others-1, added-g.sizeOf(kind, old.id, &old.profile)
	}
	if others >= g.set.MaxMembers || added > 0 && held+added > g.set.MaxBytes {
		return fault.New(fault.GroupMaxSizeReached,
			"group %q would have %d members with %d bytes of names and subscriptions; the limits are %d and %d",
			g.name, others+1, held+added, g.set.MaxMembers, g.set.MaxBytes).WithHint("split the group, or subscribe with a pattern")
	}
	return g.checkPatternRoom(p.pattern)
}

// index adds a member to the group and its indexes (by 1), or removes it (by -1).
func (g *Coordinator) index(m *managedMember, by int) {
	s := g.managed
	delete(s.members, m.id)
	delete(s.static, m.instance)
	if by > 0 {
		s.members[m.id] = m
		if m.instance != "" {
			s.static[m.instance] = m
		}
	}
	for _, name := range m.topics {
		count(s.named, name, by)
	}
	if m.pattern != "" {
		count(s.subscribers, m.subscriber, by)
	}
	if m.isClassic() {
		s.classic += by
	}
	s.countHolders(m.assigned, by)
	s.countHolders(m.revoking, by)
	s.bytes += by * g.sizeOf(s.kind, m.id, &m.profile)
	s.recheck = true
}

func (s *managedGroup) countHolders(set partitionSet, by int) {
	for p := range set {
		count(s.holders, p, by)
	}
}

// count changes a counter, and deletes it at zero.
func count[K comparable](counters map[K]int, key K, by int) {
	if counters[key] += by; counters[key] == 0 {
		delete(counters, key)
	}
}

// enroll makes id a member with a profile. old is that member if it exists, or the static member that it replaces, or nil.
func (g *Coordinator) enroll(id string, p profile, old *managedMember) *managedMember {
	if old == nil {
		m := &managedMember{id: id, profile: p}
		g.index(m, 1)
		g.markMember(m, memberRows[:]...)
		g.raiseEpoch(id, "member joined")
		return m
	}
	m, was := old, old.profile
	if m.id == id && was.equal(&p) {
		return m
	}
	g.index(m, -1)
	if m.id != id {
		g.note(id, "static member %q started again", m.instance)
		g.markMember(m, memberRows[:]...) // deletes the rows of the old id
		m.id = id
		g.markMember(m, memberRows[:]...)
	}
	m.profile = p
	g.index(m, 1)
	g.markMember(m, rowMember)
	if !was.sameSubscription(&p) {
		g.raiseEpoch(id, "a member changed its subscription")
	}
	return m
}

// sameSubscription reports whether two profiles lead to the same target assignment.
func (p *profile) sameSubscription(o *profile) bool {
	return slices.Equal(p.topics, o.topics) && p.subscriber == o.subscriber && p.assignor == o.assignor
}

func (p *profile) equal(o *profile) bool {
	return p.sameSubscription(o) && p.instance == o.instance && p.rack == o.rack && p.clientID == o.clientID &&
		p.clientHost == o.clientHost && p.rebalance == o.rebalance && p.session == o.session && sameProtocols(p.protocols, o.protocols)
}

// dismiss removes a member, which frees its partitions.
func (g *Coordinator) dismiss(m *managedMember, why string) {
	g.index(m, -1)
	g.markMember(m, memberRows[:]...)
	g.raiseEpoch(m.id, why)
	if len(g.managed.members) == 0 {
		g.since = g.wall()
		g.managed.emptiedMs = g.since.UnixMilli()
		g.note("", "no members are left")
	}
}

// raiseEpoch outdates the target assignment.
func (g *Coordinator) raiseEpoch(member, why string) {
	g.managed.epoch++
	g.generation, g.managed.changedAt = g.managed.epoch, g.now
	g.mark(rowGroup, "")
	g.note(member, "rebalance: %s", why)
}

// findManaged returns the member that a request names.
func (g *Coordinator) findManaged(who Identity) (*managedMember, error) {
	m := g.managed.members[who.ID]
	if who.Instance != "" {
		m = g.managed.static[who.Instance]
	}
	switch {
	case m == nil:
		return nil, g.unknown(who.ID)
	case m.id != who.ID:
		return nil, g.fencedInstance(who, m.id)
	}
	return m, nil
}

func (g *Coordinator) otherKind(code fault.Code, wanted Kind) error {
	return fault.New(code, "group %q is a %s group, not a %s group", g.name, g.kind(), wanted).
		WithHint("use another group id, or delete the group first")
}
