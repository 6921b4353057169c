package replica

import (
	"slices"

	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
)

// termOf returns the term in which a replica with this view leads. It is record.NoEpoch where there is no view,
// where another replica leads, and as long as nothing is committed in the term: nobody may decide by its log yet.
func termOf(v *segment.View) record.Epoch {
	if v == nil || !v.Leader || !v.Ready {
		return record.NoEpoch
	}
	return v.Epoch
}

// hide takes the view away, so that no reader believes in a leader that is not there.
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

// turn tells Leads and Stands what is different between two views that followed each other, over all lives.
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
