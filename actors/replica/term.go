package replica

import (
	"slices"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
)

// termOf returns the term in which a replica with this view is the leader. It is record.NoEpoch if there is no view, if another
// replica leads, or while nothing is committed in the term, because the log cannot be trusted until then.
func termOf(v *segment.View) record.Epoch {
	if v == nil || !v.Leader || !v.Ready {
		return record.NoEpoch
	}
	return v.Epoch
}

// hide withdraws the view, so that readers do not see a leader that has stopped.
func (s *shell) hide() {
	if s.p.View != nil {
		s.turn(s.p.View.Swap(nil), nil)
		s.shown(nil)
	}
}

func (s *shell) shown(v *segment.View) {
	if s.p.Shown != nil {
		s.p.Shown(v)
	}
}

// turn reports the difference between two consecutive views to Leads and Stands, also across incarnations.
func (s *shell) turn(before, now *segment.View) {
	if s.p.Turned != nil {
		s.p.Turned(before, now)
	}
	if term := termOf(now); s.p.Leads != nil && term != termOf(before) {
		s.p.Leads(term)
	}
	if s.p.Stands != nil && !sameStanding(before, now) {
		s.p.Stands(now)
	}
}

func sameStanding(a, b *segment.View) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Leader == b.Leader && a.Ready == b.Ready && a.Epoch == b.Epoch && a.LeaderReplica == b.LeaderReplica &&
		slices.Equal(a.InSync, b.InSync)
}

func (s *shell) reportTransfer(e partition.TransferEffect) {
	switch post := s.post; e {
	case partition.TransferBegun:
		s.p.PrepareTransfer(func() { post(partition.TransferPrepared{}) })
	case partition.TransferAbandoned:
		s.p.AbandonTransfer()
	}
}
