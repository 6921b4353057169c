package group

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// reconcile moves a member toward its target (KIP-848). It first revokes what is outside the target, in its old epoch. Then it gets
// the target's epoch, and each target partition once nobody else holds it. known is the epoch that the member has sent, and owned
// the partitions that it reports, or nil.
func (g *Coordinator) reconcile(m *managedMember, known int32, owned partitionSet) {
	s := g.managed
	if s.reconciled(m) || !g.revoke(m, owned) {
		return
	}
	if m.epoch != s.targetEpoch {
		// The previous epoch is the one that the member knows, so that it survives several lost responses in a row.
		m.previousEpoch, m.epoch = known, s.targetEpoch
		g.markMember(m, rowAssignment)
	}
	for p := range m.target {
		if s.canAcquire(m, p) {
			m.assigned[p], m.informed = m.epoch, false
			s.holders[p]++
			g.markMember(m, rowAssignment)
		}
	}
}

// reconciled reports whether a member has exactly its target. A stopped static member has nothing to do.
func (s *managedGroup) reconciled(m *managedMember) bool {
	return m.epoch == EpochAway || m.epoch == s.targetEpoch && len(m.revoking) == 0 && len(m.assigned) == len(m.target)
}

func (s *managedGroup) canAcquire(m *managedMember, p record.TopicPartition) bool {
	return !m.assigned.has(p) && (s.kind == KindShare || s.holders[p] == 0)
}

// revoke takes away what is outside a member's target, and reports whether the member has let go of all of it.
func (g *Coordinator) revoke(m *managedMember, owned partitionSet) bool {
	if !g.release(m, owned) {
		return false
	}
	m.revoking = m.assigned.without(m.target)
	m.assigned = m.assigned.without(m.revoking)
	if len(m.revoking) > 0 {
		m.informed, m.revokeBy = false, g.rebalanceDeadline(m)
		g.markMember(m, rowAssignment)
	}
	return g.release(m, owned)
}

// release frees the partitions that a member has to revoke, unless it may still own one. Share groups do not wait for that.
func (g *Coordinator) release(m *managedMember, owned partitionSet) bool {
	if len(m.revoking) == 0 {
		return true
	}
	if g.managed.kind == KindConsumer && (owned == nil || m.revoking.overlaps(owned)) {
		return false
	}
	g.managed.countHolders(m.revoking, -1)
	m.revoking, m.revokeBy = nil, time.Time{}
	g.markMember(m, rowAssignment)
	return true
}

// restart resets a member that begins without partitions. It keeps its target, so it gets the same ones back.
func (g *Coordinator) restart(m *managedMember) {
	g.release(m, partitionSet{})
	g.managed.countHolders(m.assigned, -1)
	m.epoch, m.assigned = EpochJoin, nil
	m.rejoinBy, m.syncBy = time.Time{}, time.Time{}
}
