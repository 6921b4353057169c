package partition

import (
	"slices"

	"go.etcd.io/raft/v3"
)

// heir is a follower whose leader is gone, or who is to be the first leader of a new group: it asks for votes soon, and
// again, until somebody leads. Those who follow the same leader do so at different ticks, so that one of them has all votes.
type heir struct {
	left int    // ticks until it asks; 0 where it does not
	turn int    // ticks between two times
	term uint64 // in which it became one
}

// heirTerms is how many elections may fail before an heir leaves it to raft's clock, which is random. Heirs that have lost their
// leader at different times may ask at the same tick, and would share the votes between them for ever.
const heirTerms = 3

// onLeaderGone forgets the leader first: a replica gives no vote while it believes in one.
func (r *Replica) onLeaderGone(in LeaderGone) {
	if r.node == nil || r.leading || r.lead == raft.None || r.lead != uint64(in.Leader) {
		return
	}
	r.awaken()
	err := r.node.ForgetLeader()
	must(err == nil, "forget the leader: %v", err)
	others := slices.DeleteFunc(slices.Clone(r.conf.Voters), func(id uint64) bool { return id == uint64(in.Leader) })
	if at := slices.Index(others, uint64(r.cfg.ID)); at >= 0 {
		// By the group, so that not the same member gets all leaders.
		at = (at + int(uint32(r.cfg.Group.Partition))) % len(others)
		r.heir = heir{left: at + 1, turn: len(others), term: r.term}
	}
}

// stand asks for votes when it is time. Raft's own clock goes on beside it.
func (r *Replica) stand() {
	switch h := &r.heir; {
	case h.left == 0:
	case r.lead != raft.None || r.leading || r.term >= h.term+heirTerms:
		*h = heir{}
	case h.left > 1:
		h.left--
	default:
		h.left = h.turn
		err := r.node.Campaign()
		must(err == nil, "campaign: %v", err)
	}
}
