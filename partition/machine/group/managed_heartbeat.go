package group

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

// In a group that the coordinator assigns (KIP-848, and KIP-932 for share groups), the heartbeat is a member's only
// request about its membership. Its epoch says what the member wants: 0 joins, -1 leaves, -2 stops a static member that
// will come back, and any other goes on. The coordinator applies the request, plans the group's target, moves this
// member one step towards it, and responds when that is stored.
//
// Requests and responses omit what has not changed. For example:
//
//	request                               response
//	epoch 0, topics [t], owns nothing     epoch 5, partitions t/0 and t/1
//	epoch 5                               epoch 6; the response is lost
//	epoch 5, all fields, owns t/0, t/1    epoch 6, partitions t/0 and t/1
//
// Special cases:
//   - The third request has an old epoch. It is accepted, because that is the member's previous epoch and the member
//     owns nothing that it should not. Any other epoch is fenced.
//   - The partitions are sent whenever the member may not know them: they have changed, the coordinator is new, the
//     request is a retry, or it reports other partitions.
//   - After epoch -2, a static member's partitions wait for a process with its instance id until its session ends.
//     Without that request, such a process is rejected while the session lasts, because the first one may still run.

// shortestInterval is the heartbeat interval of a member that has just begun to wait for partitions.
const shortestInterval = 100 * time.Millisecond

func (g *Coordinator) onMemberHeartbeat(in MemberHeartbeat) {
	lacksInstance := in.Epoch == EpochAway && in.Member.Instance == ""
	if s := g.managed; lacksInstance && s != nil && s.members[in.Member.ID] != nil {
		in.Member.Instance = s.members[in.Member.ID].instance // franz-go leaves it out as unchanged
	}
	owned := setOf(in.Owned)
	var m *managedMember
	err := in.check()
	switch {
	case err != nil:
	case g.managed != nil && g.managed.kind != in.Kind:
		err = g.otherKind(fault.GroupIDNotFound, in.Kind)
	case in.Epoch == EpochJoin:
		owned = partitionSet{}
		m, err = g.joinManaged(in)
	case g.managed == nil: // the group was deleted or downgraded without the member; this error makes it rejoin
		err = g.unknown(in.Member.ID)
	case in.Epoch < EpochJoin:
		g.leaveManaged(in)
		return
	default:
		m, err = g.updateManaged(in, owned)
	}
	if err != nil {
		g.refuse(in.Req, err)
		return
	}
	g.renewSession(m)
	g.plan()
	gotLastResponse := in.Epoch == m.epoch && in.Epoch != EpochJoin
	m.informed = m.informed && gotLastResponse
	g.reconcile(m, in.Epoch, owned)
	response := MemberAssignment{Member: m.id, Epoch: m.epoch, Interval: g.intervalOf(m)}
	ownsOthers := owned != nil && !owned.equal(m.assigned)
	if !m.informed || in.isFull() || ownsOthers {
		response.Partitions = m.assigned.byID()
		m.informed = true
	}
	g.replyWhenStored(m, in.Req, response)
}

// isFull reports whether the request has every field, which is how clients retry after an error or a lost response.
func (in *MemberHeartbeat) isFull() bool {
	hasConsumerFields := in.RebalanceMs >= 0 && in.Owned != nil
	return in.hasSubscription() && (in.Kind == KindShare || hasConsumerFields)
}

func (in *MemberHeartbeat) hasSubscription() bool { return in.Topics != nil || in.Pattern != nil }

// check rejects what no state of the group would accept.
func (in *MemberHeartbeat) check() error {
	joins := in.Epoch == EpochJoin
	consumerJoins := joins && in.Kind == KindConsumer
	var problem string
	switch {
	case in.Kind != KindConsumer && in.Kind != KindShare:
		problem = "is for neither a consumer group nor a share group"
	case in.Epoch < EpochAway, in.Epoch == EpochAway && in.Member.Instance == "":
		problem = "has an invalid epoch: -1 leaves, and -2 needs an instance id"
	case !joins && in.Member.ID == "":
		problem = "has no member id"
	case len(in.Member.ID) > maxIDBytes, len(in.Member.Instance) > maxIDBytes, in.Rack != nil && len(*in.Rack) > maxIDBytes:
		problem = "has a member id, instance id or rack of more than 1024 bytes"
	case in.Rack != nil && *in.Rack == "":
		problem = "has an empty rack"
	case joins && !in.hasSubscription(), joins && in.Kind == KindShare && len(in.Topics) == 0:
		problem = "has no subscription"
	case consumerJoins && in.RebalanceMs < 0:
		problem = "has no rebalance timeout"
	case consumerJoins && (in.Owned == nil || len(in.Owned) > 0):
		problem = "must have an empty list of owned partitions"
	case in.Assignor != nil && *in.Assignor != assignorUniform && *in.Assignor != assignorRange:
		return fault.New(fault.UnsupportedAssignor, "assignor %q is not supported", front(*in.Assignor)).
			WithHint("set group.remote.assignor to %s or %s", assignorUniform, assignorRange)
	default:
		return nil
	}
	return fault.New(fault.InvalidRequest, "a heartbeat with member epoch %d %s", in.Epoch, problem)
}

// applyTo returns a profile with the fields that the request sets.
func (in *MemberHeartbeat) applyTo(p profile) profile {
	p.clientID = front(in.ClientID)
	p.clientHost = in.ClientHost
	if in.Rack != nil {
		p.rack = *in.Rack
	}
	if in.Topics != nil {
		p.topics = sortedSet(in.Topics)
	}
	if in.Kind == KindShare {
		return p
	}
	if in.RebalanceMs >= 0 {
		p.rebalance = time.Duration(in.RebalanceMs) * time.Millisecond
	}
	if in.Assignor != nil {
		p.assignor = *in.Assignor
	}
	if in.Pattern != nil {
		p.subscriber = subscriber{pattern: *in.Pattern}
	}
	if p.pattern != "" { // which topics a pattern matches depends on the principal's ACLs
		p.principal = in.Principal
	}
	return p
}

func sortedSet(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

// joinManaged handles epoch 0: a new member, one that rejoins after it was fenced, or a static one that has restarted.
func (g *Coordinator) joinManaged(in MemberHeartbeat) (*managedMember, error) {
	if g.deleting {
		return nil, g.beingDeleted()
	}
	who := in.Member
	p := in.applyTo(profile{instance: who.Instance})
	if who.ID == "" {
		who.ID = g.id()
	}
	if g.managed == nil {
		if err := g.checkRoom(in.Kind, who.ID, &p, nil); err != nil { // a rejected member must not convert the group
			return nil, err
		}
		if err := g.upgrade(in.Kind); err != nil {
			return nil, err
		}
	}
	old, err := g.predecessor(who)
	if err == nil {
		err = g.checkRoom(in.Kind, who.ID, &p, old)
	}
	if err != nil {
		return nil, err
	}
	m := g.enroll(who.ID, p, old)
	g.restart(m)
	return m, nil
}

// predecessor returns the member whose place a joining one takes, or nil.
func (g *Coordinator) predecessor(who Identity) (*managedMember, error) {
	if m := g.managed.members[who.ID]; m != nil {
		if m.instance != who.Instance {
			return nil, fault.New(fault.FencedInstanceID, "member %q of group %q has the instance id %q, not %q",
				who.ID, g.name, m.instance, who.Instance).WithHint("join with a new member id")
		}
		return m, nil
	}
	m := g.managed.static[who.Instance]
	stillRuns := m != nil && m.epoch != EpochAway && !m.isClassic() // a classic static member stops without a request
	if stillRuns {
		return nil, fault.New(fault.UnreleasedInstanceID, "group %q: member %q still has the instance id %q", g.name, m.id, who.Instance).
			WithHint("stop the other process with this group.instance.id, or wait until its session of %s ends", g.sessionOf(m))
	}
	return m, nil
}

// updateManaged handles a regular heartbeat.
func (g *Coordinator) updateManaged(in MemberHeartbeat, owned partitionSet) (*managedMember, error) {
	m, err := g.findManaged(in.Member)
	switch {
	case err != nil:
		return nil, err
	case m.isClassic():
		return nil, g.unknown(m.id)
	case in.Epoch != m.epoch && !m.missedResponse(in, owned):
		return nil, fault.New(fault.FencedMemberEpoch, "member %q of group %q has epoch %d, not %d", m.id, g.name, m.epoch, in.Epoch).
			WithHint("give up all partitions and rejoin")
	}
	p := in.applyTo(m.profile)
	if p.equal(&m.profile) {
		return m, nil
	}
	if in.NoRoom != nil && g.sizeOf(in.Kind, m.id, &p) > g.sizeOf(in.Kind, m.id, &m.profile) { // a profile may still shrink
		return nil, in.NoRoom
	}
	if err := g.checkRoom(in.Kind, m.id, &p, m); err != nil {
		return nil, err
	}
	return g.enroll(m.id, p, m), nil
}

// missedResponse reports whether a heartbeat with another epoch is explained by the loss of the response that had the new one.
func (m *managedMember) missedResponse(in MemberHeartbeat, owned partitionSet) bool {
	if in.Epoch != m.previousEpoch || in.Epoch > m.epoch {
		return false
	}
	if in.Kind == KindShare { // its members own no partitions exclusively
		return true
	}
	if owned == nil {
		return false
	}
	foreign := owned.without(m.assigned).without(m.revoking)
	return len(foreign) == 0
}

// leaveManaged handles the epochs -1 and -2.
func (g *Coordinator) leaveManaged(in MemberHeartbeat) {
	m, err := g.findManaged(in.Member)
	if err != nil {
		g.refuse(in.Req, err)
		return
	}
	if in.Epoch == EpochLeave || m.isClassic() {
		g.dismiss(m, "a member left")
	} else {
		g.note(m.id, "static member %q stopped: it keeps its partitions for %s", m.instance, g.sessionOf(m))
		m.epoch = EpochAway
		g.markMember(m, rowAssignment)
		g.revoke(m, partitionSet{}) // a process that has stopped owns nothing, so others need not wait for it
		g.renewSession(m)
	}
	g.replyWhenStored(m, in.Req, MemberAssignment{Member: m.id, Epoch: in.Epoch})
}

// intervalOf returns when a member should send its next heartbeat. Only a response can give it partitions, so a member that waits
// for some is asked back early. That backs off, because another member may take minutes to revoke them.
func (g *Coordinator) intervalOf(m *managedMember) time.Duration {
	s := g.managed
	regular := g.timing().HeartbeatInterval
	early := max(shortestInterval, g.now.Sub(s.changedAt)/10)
	switch {
	case !s.reconciled(m), len(g.queueChanges) > 0:
		return min(regular, early)
	case s.epoch > s.targetEpoch: // the next target is not due before assignAt
		return min(regular, max(early, s.assignAt.Sub(g.now)))
	case len(m.assigned) == 0: // its topics or their queues may be about to appear
		return min(regular, max(early, g.now.Sub(s.changedAt)))
	}
	return regular
}
