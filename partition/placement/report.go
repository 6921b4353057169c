package placement

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Limits beyond which a node leaves leading to others.
const (
	// Stall is how long a disk may owe a write.
	Stall = 2 * time.Second
	// RoomToLead is the free space, in bytes, below which writes are soon refused.
	RoomToLead = 4 << 20
	// Quiet is how long the controller may have heard nothing of a node.
	Quiet = 3 * Beat
)

// Report is what a node says of itself with each beat. Field names are wire format.
type Report struct {
	TotalBytes int64         // of the volume of its logs; 0 where that is not known
	Stalled    time.Duration // for how long its disk has owed a write
	Stopping   bool
	Broken     string             `json:",omitempty"` // why its store takes no writes, or only some
	Damaged    []record.ReplicaID `json:",omitempty"` // replicas that cannot be read in full
	Failed     []record.ReplicaID `json:",omitempty"` // those of them that do not vote either
	Peers      []record.MemberID  `json:",omitempty"` // that it is connected with, ascending
}

// Node is what is known of a node at the moment.
type Node struct {
	Report
	Reported  bool          // its build sends a Report
	FreeBytes int64         // that its volume still takes
	Silent    time.Duration // since it was heard of
}

// Nodes are those that were heard of.
type Nodes map[record.MemberID]Node

// Sound reports whether the node can store and serve records.
func (n Node) Sound() bool {
	return n.Silent < Quiet && n.Stalled < Stall && !n.Stopping && n.Broken == "" && n.FreeBytes >= RoomToLead
}

// Damaged reports whether a replica is known to be damaged.
func (all Nodes) Damaged(r Replica) bool { return slices.Contains(all[r.Member].Damaged, r.ID) }

// CanLead reports whether a replica is a good place for the leadership. Of a node that nobody has heard of, the best is assumed.
func (all Nodes) CanLead(t *Table, r Replica) bool {
	is := t.Members[r.Member]
	n, heard := all[r.Member]
	return is != nil && !is.Away && is.State == StateActive && (!heard || n.Sound()) && !all.Damaged(r)
}

// Reaches reports whether one node is connected with another, as far as it says.
func (all Nodes) Reaches(from, to record.MemberID) bool {
	return from == to || !all[from].Reported || slices.Contains(all[from].Peers, to)
}

// Cut finds two nodes that are heard of and do not reach each other.
func (all Nodes) Cut(t *Table) (a, b record.MemberID, found bool) {
	heard := slices.DeleteFunc(present(t), func(m record.MemberID) bool { n, ok := all[m]; return !ok || n.Silent >= Quiet })
	for i, a := range heard {
		for _, b := range heard[i+1:] {
			if !all.Reaches(a, b) || !all.Reaches(b, a) {
				return a, b, true
			}
		}
	}
	return 0, 0, false
}

// BetterConnected reports whether self should take over what another node leads, because a cut link hides that leader from
// somebody whom self reaches. Clients of that somebody would not find it.
func (all Nodes) BetterConnected(self, leader record.MemberID) bool {
	mine, theirs := all[self], all[leader]
	switch {
	case !slices.Contains(mine.Peers, leader):
		return false
	case theirs.Silent >= Quiet:
		return true // the controller hears self, and not the leader
	case !theirs.Reported || slices.ContainsFunc(theirs.Peers, func(m record.MemberID) bool { return !all.Reaches(self, m) }):
		return false
	}
	return slices.ContainsFunc(mine.Peers, func(m record.MemberID) bool { return !all.Reaches(leader, m) })
}

// ReplicasOfLog lists the replicas of a partition, or of the metadata log for the zero TopicPartition.
func (t *Table) ReplicasOfLog(tp record.TopicPartition) []Replica {
	if tp != (record.TopicPartition{}) {
		_, p, _ := t.Partition(tp)
		return p.All()
	}
	var all []Replica
	for _, m := range t.MembersByID() {
		all = append(all, Replica{ID: m.Metadata, Member: m.ID})
	}
	return all
}

// Successor chooses who takes the leadership of a log from self: a replica that is in sync and can lead. Partitions take turns, so
// that no single node gets them all.
func (all Nodes) Successor(t *Table, tp record.TopicPartition, self record.MemberID, inSync []record.ReplicaID) (record.ReplicaID, bool) {
	fit := slices.DeleteFunc(slices.Clone(t.ReplicasOfLog(tp)), func(r Replica) bool {
		return r.Member == self || !slices.Contains(inSync, r.ID) || !all.Reaches(self, r.Member) || !all.CanLead(t, r)
	})
	if len(fit) == 0 {
		return 0, false
	}
	slices.SortFunc(fit, func(a, b Replica) int { return int(a.Member) - int(b.Member) })
	return fit[(int(tp.Topic[0])+int(tp.Partition)/len(inSync))%len(fit)].ID, true
}
