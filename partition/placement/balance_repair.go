package placement

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// These are the steps of PlanBalance that protect data, in their order:
//
//  1. renew: a damaged replica gets a new copy on its own node.
//  2. cancelStuck: a move to a node that cannot take it is cancelled, so that a later plan can choose another.
//  3. evacuate: the replicas of lost nodes move, and then those of leaving nodes.
//  4. spreadRacks: replicas of a partition that share a rack move apart.
//  5. relieveDisks: the largest replicas leave disks that are more than 80 % full.
//
// Each works on the forecast, in which all moves under way and all planned ones are complete, so no two steps use the
// same free space.
//
// For example, a partition is on the nodes 1, 2 and 3 in the racks a, b and c. Node 3 is lost. Node 4 in rack a has 10
// replicas, and node 5 in rack c has 50. The replica goes to node 5, because a rack of its own counts before an even
// load; see bestTarget.
//
// Special cases:
//   - Lost nodes are not replaced while the balancer is off, or while so many are away that it looks like an outage.
//     Leaving nodes are emptied in both cases, because an operator has asked for it.
//   - A pin protects a replica from steps 4 and 5, but not from step 3.
//   - Step 5 fills its targets only to 75 %, so that the replicas do not move back.
//   - Steps 1 and 3 record why a replica cannot move, for the operator. A move that only waits for a slot sets busy
//     instead.

// renew plans a new replica beside a damaged one, on the same node. It renews one replica of a partition at a time, and only from
// an undamaged leader. The leader verifies each entry that it sends, so the old copy is deleted only for a copy that is known to
// be correct.
func (b *balance) renew() {
	for _, p := range b.parts {
		for _, r := range p.Wished() {
			if !b.o.Nodes.Damaged(r) {
				continue
			}
			isOnlyCopy := len(p.All()) == 1
			leaves := b.t.Members[r.Member].State == StateLeaving // evacuate replaces the replica anyway
			if isOnlyCopy || leaves {
				continue
			}
			if why := b.unrenewable(p, r); why != "" {
				b.block(p, r.Member, ForDamage, "%s", why)
				continue
			}
			b.busy = true
			if p.move.Reason != "" || p.Cancelled {
				continue
			}
			// A partition that moves has to wait, unless the new replica itself is damaged: that would block its own
			// move for ever.
			moving := len(p.Next) > 0
			blocksMove := moving && slices.Contains(p.Incoming(), r)
			if blocksMove || !moving && b.free(p, r.Member) {
				p.move.Renewed = []record.ReplicaID{r.ID}
				b.copies(p, r.Member, ForDamage)
			}
		}
	}
}

// unrenewable returns why a damaged replica cannot be renewed, or "".
func (b *balance) unrenewable(p *part, r Replica) string {
	leader, led := p.On(p.leader)
	isOtherUnsound := func(o Replica) bool {
		return o != r && (b.o.Nodes.Damaged(o) || !slices.Contains(p.inSync, o.Member))
	}
	switch {
	case !slices.ContainsFunc(p.All(), func(o Replica) bool { return !b.o.Nodes.Damaged(o) }):
		return "all its replicas are damaged"
	case !led:
		return "the partition has no leader"
	case b.o.Nodes.Damaged(leader):
		return "no whole replica leads the partition"
	case b.o.Nodes[r.Member].Broken != "":
		return "the store of its node takes no writes"
	case !b.fits(p, r.Member):
		return "its node has no room for a second copy"
	case b.o.Upgrading && slices.ContainsFunc(p.All(), isOtherUnsound):
		return "another replica is damaged or behind, and not all nodes can keep two copies yet"
	}
	return ""
}

// cancelStuck cancels a move of the balancer whose new replica is on a node that cannot take it soon. A manual move, or one that
// changes the replication factor, waits for its node. So does one whose new replica may have the last whole copy of an entry.
func (b *balance) cancelStuck() {
	for _, p := range b.parts {
		movesForBalancer := p.Pin != Pinned && len(p.Next) == len(p.Replicas)
		isHandled := p.Cancelled || p.move.Reason != ""
		if !movesForBalancer || isHandled || p.leader == 0 {
			continue
		}
		keepsWholeReplica := slices.ContainsFunc(p.Replicas, func(r Replica) bool { return !b.o.Nodes.Damaged(r) })
		if keepsWholeReplica && slices.ContainsFunc(p.Incoming(), b.isStuck) {
			p.move.Cancel = true
			p.move.Reason = ForStuck
		}
	}
}

// isStuck reports whether the node of a new replica cannot take it soon.
func (b *balance) isStuck(r Replica) bool {
	n := b.o.Nodes[r.Member]
	takesNoWrites := n.Reported && (n.Broken != "" || n.FreeBytes < RoomToLead)
	return takesNoWrites || b.o.Absent[r.Member] >= Steady
}

// evacuate moves the replicas of lost nodes, and then those of leaving nodes.
func (b *balance) evacuate(mode Mode) {
	outage := b.outage()
	for _, reason := range []string{ForRepair, ForLeaving} {
		for _, p := range b.parts {
			for _, m := range p.members {
				leaves := b.t.Members[m].State == StateLeaving
				switch {
				case reason == ForLeaving && leaves:
					b.moveOff(p, m, reason)
				case reason == ForLeaving || leaves: // for the other pass
				case !b.lost(m):
				case mode != Balancing:
					b.block(p, m, reason, "the balancer is not on: millstream cluster balance resume")
				case outage != "":
					b.block(p, m, reason, "%s", outage)
				default:
					b.moveOff(p, m, reason)
				}
			}
		}
	}
}

// outage returns why absent nodes are not replaced automatically, or "". If many nodes are away, they are more likely to come
// back together than the rest are to hold their replicas.
func (c *forecast) outage() string {
	var away, members int
	racks := map[string]bool{}
	for _, m := range staying(c.t) {
		is := c.t.Members[m]
		if is.Away && c.count[m] == 0 { // nothing waits for it
			continue
		}
		members++
		if is.Away {
			away++
			racks[is.Rack] = true
		}
	}
	delete(racks, "")
	switch {
	case len(racks) > 1:
		return "nodes of more than one rack are away; millstream cluster remove gives one up"
	case 3*away > members:
		return "more than a third of the nodes are away; millstream cluster remove gives one up"
	}
	return ""
}

// moveOff moves a replica to another node, even if it is pinned.
func (b *balance) moveOff(p *part, from record.MemberID, reason string) {
	to, why := b.bestTarget(p, from)
	hasOtherChange := p.Cancelled || p.move.Cancel || len(p.move.Renewed) > 0
	switch {
	case hasOtherChange: // a later plan moves it
		b.busy = true
	case len(p.All()) == 1 && b.t.Members[from].Away:
		b.block(p, from, reason, "node %d has its only replica; start it, or give the records up: millstream topic recover", from)
	case p.leader == 0:
		b.block(p, from, reason, "the partition has no leader")
	case to == 0:
		b.block(p, from, reason, "%s", why)
	default:
		b.substitute(p, from, to, reason)
	}
}

// bestTarget chooses the target node for a replica, or returns why there is none.
func (c *forecast) bestTarget(p *part, from record.MemberID) (best record.MemberID, why string) {
	why = "no active node is without a replica of it"
	var most []int
	for _, m := range c.targets {
		if p.has(m) {
			continue
		}
		if !c.fits(p, m) {
			why = "no node has room for it"
			continue
		}
		merits := []int{ // the first that differs decides
			oneIf(m == c.t.Members[from].Successor),
			-c.sharing(p, from, m),
			oneIf(c.roomy(p, from, m)),
			-p.inTopic[m],
			-c.count[m],
		}
		if slices.Compare(merits, most) > 0 {
			best = m
			most = merits
		}
	}
	return best, why
}

// has reports whether a node has a replica of the partition, or is to get one.
func (p *part) has(m record.MemberID) bool {
	_, has := p.On(m)
	return has || slices.Contains(p.members, m)
}

// sharing counts the replicas that would share the rack of node to, if that node replaced node from.
func (c *forecast) sharing(p *part, from, to record.MemberID) int {
	n := c.t.sharing(to, p.members)
	if from != to {
		n -= c.t.sharing(to, []record.MemberID{from})
	}
	return n
}

// fits reports whether a node has room for a copy of the partition.
func (c *forecast) fits(p *part, m record.MemberID) bool {
	freeAfterCopy := c.o.Nodes[m].FreeBytes - c.coming[m] - p.size
	return c.count[m] < MaxReplicasPerMember && freeAfterCopy >= RoomToLead+p.size/10
}

// Thresholds of disk usage, as fractions of a volume.
const (
	fullDisk  = 0.80 // above it, replicas are moved away
	roomyDisk = 0.75 // up to it, replicas may be moved in
)

// used returns the fraction of a node's volume that is in use after more bytes are added, or 0 if that is unknown.
func (c *forecast) used(m record.MemberID, more int64) float64 {
	n := c.o.Nodes[m]
	if n.TotalBytes <= 0 {
		return 0
	}
	return float64(n.TotalBytes-n.FreeBytes+c.coming[m]+more) / float64(n.TotalBytes)
}

// roomy reports whether a move leaves its target with room to spare, or about as full as its source.
func (c *forecast) roomy(p *part, from, to record.MemberID) bool {
	return c.used(to, p.size) <= max(roomyDisk, c.used(from, 0)+0.01)
}

// movable reports whether a replica may move for balance: its partition is healthy and not moving, and it is not pinned.
func (c *forecast) movable(p *part, m record.MemberID) bool {
	changes := len(p.Next) > 0 || len(p.move.Renewed) > 0
	if changes || p.leader == 0 {
		return false
	}
	pinned := p.Pin == Pinned || p.Pin == LeaderPinned && m == p.members[0]
	underReplicated := len(p.Replicas) > 1 && len(p.inSync) < len(p.Replicas)
	if pinned || underReplicated || slices.ContainsFunc(p.Replicas, c.o.Nodes.Damaged) {
		return false
	}
	_, placed := p.On(m) // the replica exists, and is not only planned
	return placed && !c.o.Resting(p.tp, m)
}

// takes reports whether a node may get a replica for balance.
func (c *forecast) takes(p *part, from, to record.MemberID) bool {
	return c.allowed(p, from, to) && c.hasRoom(p, from, to)
}

// allowed is the part of takes that does not depend on space.
func (c *forecast) allowed(p *part, from, to record.MemberID) bool {
	if p.has(to) || c.o.Resting(p.tp, to) {
		return false
	}
	return c.sharing(p, from, to) <= c.sharing(p, from, from) // the racks get no worse
}

// hasRoom is the other part.
func (c *forecast) hasRoom(p *part, from, to record.MemberID) bool {
	return c.fits(p, to) && c.roomy(p, from, to)
}

// spreadRacks moves replicas that share a rack to a rack with fewer replicas of the partition.
func (b *balance) spreadRacks() {
	for _, p := range b.parts {
		var crowded []record.MemberID
		for _, m := range p.members {
			if b.sharing(p, m, m) > 0 && b.movable(p, m) {
				crowded = append(crowded, m)
			}
		}
		slices.SortStableFunc(crowded, func(x, y record.MemberID) int { return cmp.Compare(b.count[y], b.count[x]) })
		for _, from := range crowded {
			if to, _ := b.bestTarget(p, from); to != 0 && b.sharing(p, from, to) < b.sharing(p, from, from) {
				b.substitute(p, from, to, ForRacks)
			}
		}
	}
}

// relieveDisks moves the largest replicas off disks that are nearly full.
func (b *balance) relieveDisks() {
	for _, from := range present(b.t) {
		full := func() bool { return b.used(from, -b.going[from]-b.o.Freed[from]) > fullDisk }
		if !full() {
			continue
		}
		for _, p := range b.largestOn(from) {
			roomy := slices.DeleteFunc(slices.Clone(b.targets), func(m record.MemberID) bool {
				return !b.takes(p, from, m) || b.used(m, p.size) > roomyDisk
			})
			if p.size > 0 && len(roomy) > 0 && full() {
				emptiest := slices.MinFunc(roomy, func(x, y record.MemberID) int { return cmp.Compare(b.used(x, 0), b.used(y, 0)) })
				b.substitute(p, from, emptiest, ForDisk)
			}
		}
	}
}

// largestOn lists the partitions whose replica on a node is movable, the largest first.
func (b *balance) largestOn(m record.MemberID) []*part {
	on := slices.DeleteFunc(slices.Clone(b.parts), func(p *part) bool { return !slices.Contains(p.members, m) || !b.movable(p, m) })
	slices.SortStableFunc(on, func(x, y *part) int { return cmp.Compare(y.size, x.size) })
	return on
}
