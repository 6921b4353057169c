package placement

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// MetadataReplicas chooses the voters and the learners of the metadata log, given the current voters. Every node has a replica.
// Depending on the number of nodes, 1, 3 or 5 of them vote, but never two.
//
// A voter keeps its vote while its node is away, unless the node is lost and another node can take its place. A leaving or
// abandoned node passes its vote on at once. Only then do five voters become three: nodes that fail one after the other must not
// leave the decision to the last one. Both lists are ascending.
func MetadataReplicas(
	t *Table, voting []record.ReplicaID, lost func(record.MemberID) bool,
) (voters, learners []record.ReplicaID) {
	e := &election{t: t, voters: slices.Clone(voting)}
	var gone, failed []record.ReplicaID
	for _, m := range t.MembersByID() {
		switch votes := slices.Contains(voting, m.Metadata); {
		case m.Metadata == 0:
		case !votes && !m.Away && m.State != StateLeaving:
			e.waiting = append(e.waiting, m)
		case votes && (m.State == StateLeaving || t.Abandoned(m.ID)):
			gone = append(gone, m.Metadata)
		case votes && m.Away && lost(m.ID):
			failed = append(failed, m.Metadata)
		}
	}
	if slices.ContainsFunc(e.exchange(slices.Concat(gone, failed)), func(id record.ReplicaID) bool { return slices.Contains(gone, id) }) {
		e.shrink()
	}
	for size := metadataVoters(len(present(t))); len(e.voters)+2 <= size && len(e.waiting) >= 2; {
		e.elect()
		e.elect()
	}
	e.spread()
	slices.Sort(e.voters)
	for _, m := range t.MembersByID() {
		if m.Metadata != 0 && !slices.Contains(e.voters, m.Metadata) {
			learners = append(learners, m.Metadata)
		}
	}
	slices.Sort(learners)
	return e.voters, learners
}

// election holds the voters of the metadata log while they are being chosen.
type election struct {
	t       *Table
	voters  []record.ReplicaID
	waiting []*Member // present nodes without a vote
}

// elect gives a vote to a waiting node in the rack with the fewest voters.
func (e *election) elect() {
	m := slices.MinFunc(e.waiting, func(a, b *Member) int {
		return cmp.Or(cmp.Compare(e.t.votersIn(a.Rack, e.voters), e.t.votersIn(b.Rack, e.voters)), cmp.Compare(a.ID, b.ID))
	})
	e.waiting = slices.DeleteFunc(e.waiting, func(w *Member) bool { return w == m })
	e.voters = append(e.voters, m.Metadata)
}

// exchange passes the votes in out to waiting nodes, and returns the votes that no node could take.
func (e *election) exchange(out []record.ReplicaID) (left []record.ReplicaID) {
	for ; len(out) > 0 && len(e.waiting) > 0; out = out[1:] {
		e.voters = slices.DeleteFunc(e.voters, func(id record.ReplicaID) bool { return id == out[0] })
		e.elect()
	}
	return out
}

// spread passes a vote to a waiting node from a rack that has two more voters than that node's rack.
func (e *election) spread() {
	for _, m := range e.t.MembersByID() {
		fewer := func(w *Member) bool { return e.t.votersIn(w.Rack, e.voters)+2 <= e.t.votersIn(m.Rack, e.voters) }
		if len(e.voters) >= 3 && slices.Contains(e.voters, m.Metadata) && len(present(e.t)) == len(e.t.Members) &&
			slices.ContainsFunc(e.waiting, fewer) {
			e.exchange([]record.ReplicaID{m.Metadata})
		}
	}
}

// shrink reduces five voters to three, if three of them are present and not leaving.
func (e *election) shrink() {
	three := &election{t: e.t}
	for _, m := range present(e.t) {
		if is := e.t.Members[m]; slices.Contains(e.voters, is.Metadata) {
			three.waiting = append(three.waiting, is)
		}
	}
	if len(e.voters) > 3 && len(three.waiting) >= 3 {
		for range 3 {
			three.elect()
		}
		*e = *three
	}
}

// metadataVoters returns the number of voters for a number of nodes. More than five would slow each change, and three
// simultaneous failures are rare.
func metadataVoters(members int) int {
	switch {
	case members >= 5:
		return 5
	case members >= 3:
		return 3
	}
	return 1
}

// votersIn counts the voters in a rack. A node without a rack shares none.
func (t *Table) votersIn(rack string, voters []record.ReplicaID) (n int) {
	for _, m := range t.Members {
		if rack != "" && m.Rack == rack && slices.Contains(voters, m.Metadata) {
			n++
		}
	}
	return n
}
