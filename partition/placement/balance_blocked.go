package placement

// evenCounts considers only moves to nodes with room. So a plan without moves does not show that the counts are even: with 53, 53, 53
// and 0 replicas, the fourth node's volume may be filled by other data.
//
// blockCounts finds the moves that only room is missing for. It plays through the balancing on a copy of the counts: first the moves
// that have room, which will come by themselves, and then the others. Those are blocked.

import (
	"fmt"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// rehearsal is the counts after moves that are not planned.
type rehearsal struct {
	*balance
	nodes   []record.MemberID // that should have their share, with or without room
	total   map[record.MemberID]int
	inTopic map[record.TopicID]map[record.MemberID]int
	moved   map[*part]bool
}

// blockCounts lists the moves that would even out the replica counts, and for which their target has no room.
func (b *balance) blockCounts() {
	r := rehearsal{b, nil, maps.Clone(b.count), map[record.TopicID]map[record.MemberID]int{}, map[*part]bool{}}
	for _, m := range present(b.t) {
		if _, heard := b.o.Nodes[m]; heard && b.t.Members[m].State == StateActive {
			r.nodes = append(r.nodes, m)
		}
	}
	var largest int64
	for _, p := range b.parts {
		if len(p.Next) > 0 {
			return // the free space is not known until that move has ended
		}
		largest = max(largest, p.size)
	}
	cramped := func(m record.MemberID) bool {
		return !b.fits(&part{size: largest}, m) || b.used(m, largest) > roomyDisk
	}
	if !slices.ContainsFunc(r.nodes, cramped) {
		return
	}
	for _, p := range b.parts {
		if r.inTopic[p.tp.Topic] == nil {
			r.inTopic[p.tp.Topic] = maps.Clone(p.inTopic)
		}
	}
	for _, withRoom := range []bool{true, false} {
		for _, p := range b.parts {
			r.move(p, withRoom)
		}
	}
}

// move rehearses the best move of a partition to a node that has room for it, or to one that has none.
func (r rehearsal) move(p *part, withRoom bool) {
	in := r.inTopic[p.tp.Topic]
	var most []int
	var from, to record.MemberID
	for _, m := range p.members {
		for _, other := range r.nodes {
			evensOut := apart(in[m], in[other]) || apart(r.total[m], r.total[other]) && in[m] > in[other]
			if !evensOut || r.moved[p] || !r.movable(p, m) || !r.allowed(p, m, other) || r.hasRoom(p, m, other) != withRoom {
				continue
			}
			if gain := []int{in[m] - in[other], r.total[m] - r.total[other]}; slices.Compare(gain, most) > 0 {
				most, from, to = gain, m, other
			}
		}
	}
	if most == nil {
		return
	}
	r.moved[p] = true
	in[from], r.total[from], in[to], r.total[to] = in[from]-1, r.total[from]-1, in[to]+1, r.total[to]+1
	if !withRoom {
		r.plan.Blocked = append(r.plan.Blocked, Blocked{Partition: p.tp, Member: from, To: to, Reason: ForCount, Why: r.lackOfRoom(p, to)})
	}
}

// lackOfRoom says why a node cannot take a replica for balance.
func (c *forecast) lackOfRoom(p *part, m record.MemberID) string {
	switch {
	case c.count[m] >= MaxReplicasPerMember:
		return fmt.Sprintf("node %d has %d replicas, which is the limit", m, c.count[m])
	case !c.fits(p, m):
		return fmt.Sprintf("node %d has no room for it: it takes %d MiB more", m, c.o.Nodes[m].FreeBytes>>20)
	}
	return fmt.Sprintf("the volume of node %d would be %.0f %% used, and the balancer fills none beyond %.0f %%", m,
		100*c.used(m, p.size), 100*roomyDisk)
}
