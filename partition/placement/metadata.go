package placement

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// MetadataReplicas says who is to vote about the metadata log, given who does, and who only gets it: every member has a
// replica, and 1, 3 or 5 of them vote, as many as there are members. The number never goes down, and there are never two.
// A voter stays one while its member is away, unless that is lost and another one is there in its place. Both lists ascend.
func MetadataReplicas(
	t *Table, voting []record.ReplicaID, lost func(record.MemberID) bool,
) (voters, learners []record.ReplicaID) {
	voters = slices.Clone(voting)
	var waiting, gone []*Member
	for _, m := range t.MembersByID() {
		switch votes := slices.Contains(voting, m.Metadata); {
		case m.Metadata == 0:
		case !votes && !m.Away:
			waiting = append(waiting, m)
		case votes && m.Away && lost(m.ID):
			gone = append(gone, m)
		}
	}
	elect := func() {
		m := slices.MinFunc(waiting, func(a, b *Member) int {
			return cmp.Or(cmp.Compare(t.votersIn(a.Rack, voters), t.votersIn(b.Rack, voters)), cmp.Compare(a.ID, b.ID))
		})
		waiting = slices.DeleteFunc(waiting, func(w *Member) bool { return w == m })
		voters = append(voters, m.Metadata)
	}
	for _, m := range gone {
		if len(waiting) > 0 {
			voters = slices.DeleteFunc(voters, func(id record.ReplicaID) bool { return id == m.Metadata })
			elect()
		}
	}
	for size := metadataVoters(len(present(t))); len(voters)+2 <= size && len(waiting) >= 2; {
		elect()
		elect()
	}
	slices.Sort(voters)
	for _, m := range t.MembersByID() {
		if m.Metadata != 0 && !slices.Contains(voters, m.Metadata) {
			learners = append(learners, m.Metadata)
		}
	}
	slices.Sort(learners)
	return voters, learners
}

// metadataVoters is how many vote where so many members are there. More than five would make each change slower, and three
// failures at a time are rare.
func metadataVoters(members int) int {
	switch {
	case members >= 5:
		return 5
	case members >= 3:
		return 3
	}
	return 1
}

// votersIn counts the voters in a rack; a member without one shares none.
func (t *Table) votersIn(rack string, voters []record.ReplicaID) (n int) {
	for _, m := range t.Members {
		if rack != "" && m.Rack == rack && slices.Contains(voters, m.Metadata) {
			n++
		}
	}
	return n
}
