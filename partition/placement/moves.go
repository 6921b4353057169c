package placement

import (
	"cmp"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Move assigns a partition's replicas to nodes, preferred leader first. Lost names replicas that have lost their log: if their
// node is to keep a replica, it gets a new one.
type Move struct {
	Topic     record.TopicID
	Partition record.Partition
	Members   []record.MemberID
	Lost      []record.ReplicaID

	Renewed  []record.ReplicaID // damaged replicas, which stay beside their successors until the move is over
	Pin      Pin                // NotPinned keeps the current pin
	Cancel   bool               // ends the move that is under way
	Expected []record.ReplicaID // unless empty, the move applies only while these are the target replicas
}

// Resize plans n replicas for each partition of a topic, and omits the partitions that already have n. Replicas stay where they
// are. Surplus replicas are removed first from absent nodes, then from the end of the list. Errors:
// fault.InvalidReplicationFactor, fault.PolicyViolation if a node would hold too many replicas.
func Resize(t *Table, topic *Topic, n int) ([]Move, error) {
	n = atLeastThree(t, n)
	if err := checkReplicas(t, n); err != nil {
		return nil, err
	}
	c := newChooser(t)
	var moves []Move
	for p, partition := range topic.Partitions {
		members := MembersOf(partition.Wished())
		if len(members) == n {
			continue
		}
		for len(members) > n {
			members = c.withoutSpare(members)
		}
		for len(members) < n {
			m, ok := c.next(partition, members)
			if !ok {
				return nil, fault.New(fault.InvalidReplicationFactor,
					"partition %s/%d cannot have %d replicas yet: nodes are giving up theirs", topic.Name, p, n).
					WithHint("wait until the replicas have moved, or add nodes")
			}
			members = append(members, m)
		}
		moves = append(moves, Move{Topic: topic.ID, Partition: record.Partition(p), Members: members})
	}
	if c.err != nil {
		return nil, c.err
	}
	return moves, nil
}

// Reassign validates a manual assignment of some partitions of a topic, and omits the partitions that already match it. Nodes
// that are away may keep replicas, but get no new ones. Errors: fault.InvalidReplicaAssignment, fault.InvalidReplicationFactor,
// fault.UnknownTopicOrPartition, fault.PolicyViolation.
func Reassign(t *Table, topic *Topic, plan map[record.Partition][]record.MemberID) ([]Move, error) {
	var moves []Move
	check := NewReassigner(t)
	for _, p := range slices.Sorted(maps.Keys(plan)) {
		if err := check(topic, p, plan[p]); err != nil {
			return nil, err
		}
		if !slices.Equal(MembersOf(topic.Partitions[p].Wished()), plan[p]) {
			moves = append(moves, Move{Topic: topic.ID, Partition: p, Members: plan[p]})
		}
	}
	return moves, nil
}

// NewReassigner returns a function that validates one partition after the other, as Reassign does.
func NewReassigner(t *Table) func(*Topic, record.Partition, []record.MemberID) error {
	load := loads(t)
	return func(topic *Topic, p record.Partition, members []record.MemberID) error {
		switch {
		case p < 0 || int(p) >= len(topic.Partitions):
			return fault.New(fault.UnknownTopicOrPartition, "topic %s has no partition %d", topic.Name, p)
		case topic.Partitions[p].Cancelled:
			return Cancelling()
		case len(members) == 0 || len(members) == 2:
			return fault.New(fault.InvalidReplicationFactor, "partition %s/%d cannot have %d replicas", topic.Name, p,
				len(members)).WithHint("use 1 (no copy) or 3 (survives one failure)")
		}
		var added []record.MemberID
		for i, m := range members {
			if slices.Contains(members[:i], m) {
				return fault.New(fault.InvalidReplicaAssignment, "partition %s/%d names node %d twice", topic.Name, p, m)
			}
			if slices.Contains(MembersOf(topic.Partitions[p].Wished()), m) {
				continue
			}
			if _, leaves := topic.Partitions[p].On(m); leaves {
				return Leaving(m)
			}
			if err := checkMember(t, int(p), m); err != nil {
				return err
			}
			added = append(added, m)
		}
		return checkLoad(load, [][]record.MemberID{added})
	}
}

// Raise plans more replicas when the default replication factor has risen, for the internal topics and for those with
// DefaultReplicas. It also restores the replicas that a recovery has dropped. It never plans fewer replicas, because a
// temporarily absent node must not cost a copy.
func Raise(t *Table, d Defaults) []Move {
	var moves []Move
	byDefault, there := d.ReplicasIn(t), len(present(t))
	for _, topic := range t.TopicsByName() {
		n := topic.RestoreReplicas
		if n > there {
			n = 3 * oneIf(there >= 3) // some copies at least, until there are enough nodes
		}
		if topic.Internal || topic.DefaultReplicas {
			n = max(n, byDefault)
		}
		if topic.Restoring || !slices.ContainsFunc(topic.Partitions, func(p Partition) bool { return len(p.Wished()) < n }) {
			continue
		}
		more, _ := Resize(t, topic, n) // an error means too few nodes; a later table may have enough
		for _, m := range more {
			if p := topic.Partitions[m.Partition]; len(p.Wished()) < n && !p.Cancelled {
				moves = append(moves, m)
			}
		}
	}
	return moves
}

// Replace moves the replicas of a dead or leaving node to another node; 0 spreads them over all present nodes. A partition stays
// if the new node already has a replica of it, or if its only replica is on an absent node, so that no node can supply its log.
func Replace(t *Table, old, new record.MemberID) []Move {
	c := newChooser(t)
	var moves []Move
	for _, topic := range t.TopicsByName() {
		for p, partition := range topic.Partitions {
			members := MembersOf(partition.Wished())
			at := slices.Index(members, old)
			if at < 0 || len(members) == 1 && t.Members[old].Away {
				continue
			}
			to, ok := new, c.can(partition, new)
			if new == 0 {
				to, ok = c.next(partition, slices.Delete(slices.Clone(members), at, at+1))
			}
			if ok {
				members[at] = to
				moves = append(moves, Move{Topic: topic.ID, Partition: record.Partition(p), Members: members})
			}
		}
	}
	return moves
}

// CheckReplace rejects a replacement if either node is unknown, if the new node is away or not active, or if both are the same.
// Error: fault.InvalidReplicaAssignment.
func CheckReplace(t *Table, old, new record.MemberID) error {
	is, known := t.Members[new]
	switch _, ok := t.Members[old]; {
	case !ok || new != 0 && !known:
		return fault.New(fault.InvalidReplicaAssignment, "node %d cannot be replaced by %d: one of them is unknown", old, new).
			WithHint("name nodes that have joined the cluster")
	case known && is.State != StateActive:
		return fault.New(fault.InvalidReplicaAssignment, "node %d cannot take the replicas of node %d: it is %s", new, old, is.State).
			WithHint("name an active node, or let the cluster choose")
	case old == new || known && is.Away:
		return fault.New(fault.InvalidReplicaAssignment, "node %d cannot take the replicas of node %d: it is away or the same", new, old).
			WithHint("start it, or let the cluster choose")
	}
	return nil
}

// Leaving returns the error for an assignment that would keep a replica that is being removed. The replica may be gone already,
// and its id must never return.
func Leaving(m record.MemberID) error {
	return fault.New(fault.InvalidReplicaAssignment, "node %d is giving up its replica at the moment", m).
		WithHint("wait until the replicas have moved, cancel that move, or choose another node")
}

// Cancelling returns the error for moving a partition whose last move is being cancelled. It is not known yet which replicas
// stay.
func Cancelling() error {
	return fault.New(fault.InvalidReplicaAssignment, "the last move of the partition is being cancelled").WithHint("try again in a moment")
}

// Moving lists the partitions that are being reassigned, ascending by topic and partition.
func Moving(t *Table) []record.TopicPartition {
	var all []record.TopicPartition
	for _, topic := range t.TopicsByName() {
		for p, partition := range topic.Partitions {
			if len(partition.Next) > 0 {
				all = append(all, record.TopicPartition{Topic: topic.ID, Partition: record.Partition(p)})
			}
		}
	}
	return all
}

// chooser picks nodes for replicas, one after the other, and counts the replicas that each node gets.
type chooser struct {
	t    *Table
	load map[record.MemberID]int
	err  error
}

func newChooser(t *Table) *chooser { return &chooser{t: t, load: loads(t)} }

// can reports whether a node may get a replica of the partition: the node is present and has no replica of it, not even one that
// is being removed.
func (c *chooser) can(p Partition, m record.MemberID) bool {
	member, ok := c.t.Members[m]
	_, has := p.On(m)
	return ok && !member.Away && member.State != StateLeaving && !has
}

// next picks the node with the fewest replicas, if possible in a rack that none of the nodes in beside is in.
func (c *chooser) next(p Partition, beside []record.MemberID) (record.MemberID, bool) {
	var can []record.MemberID
	for _, m := range present(c.t) {
		if c.can(p, m) && !slices.Contains(beside, m) {
			can = append(can, m)
		}
	}
	if len(can) == 0 {
		return 0, false
	}
	m := slices.MinFunc(can, func(a, b record.MemberID) int {
		return cmp.Or(cmp.Compare(c.t.Members[a].State, c.t.Members[b].State), cmp.Compare(c.t.sharing(a, beside), c.t.sharing(b, beside)),
			cmp.Compare(c.load[a], c.load[b]), cmp.Compare(a, b))
	})
	if err := checkLoad(c.load, [][]record.MemberID{{m}}); err != nil && c.err == nil {
		c.err = err
	}
	return m, true
}

// sharing counts the other nodes that are in the rack of m.
func (t *Table) sharing(m record.MemberID, beside []record.MemberID) (n int) {
	for _, other := range beside {
		if rack := t.Members[m].Rack; rack != "" && other != m && t.Members[other].Rack == rack {
			n++
		}
	}
	return n
}

// withoutSpare removes the node that the partition needs least.
func (c *chooser) withoutSpare(members []record.MemberID) []record.MemberID {
	for i, m := range slices.Backward(members) {
		if is := c.t.Members[m]; is.Away || is.State == StateLeaving {
			return slices.Delete(members, i, i+1)
		}
	}
	return members[:len(members)-1]
}

// MembersOf lists the nodes of replicas, in the same order.
func MembersOf(replicas []Replica) []record.MemberID {
	members := make([]record.MemberID, len(replicas))
	for i, r := range replicas {
		members[i] = r.Member
	}
	return members
}
