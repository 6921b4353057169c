package placement

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Limits of a plan: the partitions of one topic, and the replicas of one member. They bound what a client
// can make the cluster hold: each replica is an actor with a raft group of its own.
const (
	MaxPartitions        = 10_000
	MaxReplicasPerMember = 20_000
)

// Wanted says how a topic shall be cut and copied. Partitions and Replicas may be -1 for Defaults.
// Assignment, where not empty, names the members of each partition's replicas itself, preferred leader
// first; Partitions and Replicas are then -1 or agree with it.
type Wanted struct {
	Partitions int32
	Replicas   int16
	Assignment map[record.Partition][]record.MemberID
}

// Defaults is what -1 stands for. Partitions below 1 count as 1. Replicas below 1 leave it to the cluster: 3 where it has
// three members or more, else 1.
type Defaults struct {
	Partitions int32
	Replicas   int16
}

// ReplicasIn is how many replicas a topic can grow to now if nobody has said: members that are away do not count.
func (d Defaults) ReplicasIn(t *Table) int {
	switch {
	case d.Replicas > 0:
		return int(d.Replicas)
	case len(present(t)) >= 3:
		return 3
	}
	return 1
}

// ofNew is how many replicas a new topic gets if nobody says. A member that is away for a while does not cost it its copies.
func (d Defaults) ofNew(t *Table) int {
	if d.Replicas < 1 && checkReplicas(t, 3) == nil {
		return 3
	}
	return d.ReplicasIn(t)
}

// Assign plans a new topic: for each partition the members that get a replica, preferred leader first.
// Partitions go round robin over the members that are there, beginning with the one that has the fewest replicas, and those
// of one partition to as many racks as members name. Where too few are active, drained members fill up, and then those that
// are away, as a minority.
// Errors: fault.InvalidPartitions, fault.InvalidReplicationFactor, fault.InvalidReplicaAssignment,
// fault.InvalidRequest,
// fault.PolicyViolation where a member would hold too many replicas.
func Assign(t *Table, w Wanted, d Defaults) ([][]record.MemberID, error) {
	if len(w.Assignment) > 0 {
		return assigned(t, w)
	}
	partitions, replicas := w.Partitions, w.Replicas
	if partitions == -1 {
		partitions = max(d.Partitions, 1)
	}
	if replicas == -1 {
		replicas = int16(d.ofNew(t))
	}
	replicas = int16(atLeastThree(t, int(replicas)))
	if err := checkPartitions(partitions); err != nil {
		return nil, err
	}
	if err := checkReplicas(t, int(replicas)); err != nil {
		return nil, err
	}
	return roundRobin(t, int(partitions), int(replicas))
}

// Grow plans the partitions that a topic gains to have count of them, with as many replicas as it was made
// with. assignment, where not nil, names the members of each new partition itself. Errors: as Assign; count
// must be more than there are.
func Grow(t *Table, topic *Topic, count int32, assignment [][]record.MemberID) ([][]record.MemberID, error) {
	have := len(topic.Partitions)
	if int64(count) <= int64(have) {
		return nil, fault.New(fault.InvalidPartitions,
			"topic %s has %d partitions, %d are asked for", topic.Name, have, count).
			WithHint("partitions can only be added: ask for more than %d", have)
	}
	if err := checkPartitions(count); err != nil {
		return nil, err
	}
	added := int(count) - have
	if assignment == nil {
		if err := checkReplicas(t, topic.Replicas()); err != nil {
			return nil, err
		}
		return roundRobin(t, added, topic.Replicas())
	}
	if len(assignment) != added {
		return nil, fault.New(fault.InvalidReplicaAssignment,
			"%d partitions are to be added, %d are assigned", added,
			len(assignment)).WithHint("name the nodes of each new partition, or of none")
	}
	return assignment, checkAssignment(t, assignment, topic.Replicas())
}

// assigned takes the plan of the request, once it was checked.
func assigned(t *Table, w Wanted) ([][]record.MemberID, error) {
	n := len(w.Assignment)
	if w.Partitions != -1 && int(w.Partitions) != n {
		return nil, fault.New(fault.InvalidRequest,
			"%d partitions are asked for, %d are assigned", w.Partitions, n).
			WithHint("leave the count at -1 when you assign nodes")
	}
	if err := checkPartitions(int32(min(n, MaxPartitions+1))); err != nil {
		return nil, err
	}
	plan := make([][]record.MemberID, n)
	for p := range plan {
		members, ok := w.Assignment[record.Partition(p)]
		if !ok {
			return nil, fault.New(fault.InvalidReplicaAssignment,
				"partitions 0 to %d must be assigned, %d is missing", n-1, p)
		}
		plan[p] = members
	}
	if w.Replicas != -1 && int(w.Replicas) != len(plan[0]) {
		return nil, fault.New(fault.InvalidRequest,
			"%d replicas are asked for, %d are assigned", w.Replicas, len(plan[0])).
			WithHint("leave the count at -1 when you assign nodes")
	}
	return plan, checkAssignment(t, plan, len(plan[0]))
}

func checkPartitions(n int32) error {
	if n < 1 || n > MaxPartitions {
		return fault.New(fault.InvalidPartitions, "a topic has 1 to %d partitions, not %d", MaxPartitions, n)
	}
	return nil
}

// atLeastThree turns a count of two into three where the cluster has room for that. Whoever asks for two, as MirrorMaker does by
// default, wants to survive one failure, and with majorities that takes three.
func atLeastThree(t *Table, n int) int {
	if n == 2 && len(staying(t)) >= 3 {
		return 3
	}
	return n
}

// checkReplicas refuses counts that cannot be placed, and the count of two.
func checkReplicas(t *Table, n int) error {
	there, members := len(present(t)), len(staying(t))
	switch {
	case n < 1:
		return fault.New(fault.InvalidReplicationFactor, "replication factor %d is below 1", n).
			WithHint("leave it at -1 for the default")
	case n == 2:
		return fault.New(fault.InvalidReplicationFactor,
			"replication factor 2 is refused: a majority of two is both, so either failure stops the partition").
			WithHint("use 1 (no copy) or 3 (survives one failure)")
	case n > members:
		return fault.New(fault.InvalidReplicationFactor, "replication factor %d is more than the %d nodes", n, members).
			WithHint("use 1, or add nodes first")
	case there <= n/2:
		return fault.New(fault.InvalidReplicationFactor, "replication factor %d needs %d running nodes, and %d of %d are away",
			n, n/2+1, members-there, members).WithHint("start them first")
	}
	return nil
}

// checkAssignment refuses plans that name unknown members, one member twice in a partition, or partitions
// with another number of replicas.
func checkAssignment(t *Table, plan [][]record.MemberID, replicas int) error {
	for p, members := range plan {
		if len(members) != replicas || replicas == 0 {
			return fault.New(fault.InvalidReplicaAssignment, "assigned partition %d has %d replicas, not %d", p,
				len(members), max(replicas, 1)).WithHint("each partition has the same number of replicas, 1 or more")
		}
		for i, m := range members {
			if err := checkMember(t, p, m); err != nil {
				return err
			}
			if slices.Contains(members[:i], m) {
				return fault.New(fault.InvalidReplicaAssignment, "assigned partition %d names node %d twice", p, m)
			}
		}
	}
	if err := checkReplicas(t, replicas); err != nil {
		return err
	}
	return checkLoad(loads(t), plan)
}

func checkMember(t *Table, p int, m record.MemberID) error {
	switch member, ok := t.Members[m]; {
	case !ok:
		return fault.New(fault.InvalidReplicaAssignment, "assigned partition %d names node %d, which is unknown", p, m)
	case member.Away:
		return fault.New(fault.InvalidReplicaAssignment, "assigned partition %d names node %d, which is away", p, m).
			WithHint("start the node, or choose another one")
	case member.State != StateActive:
		return fault.New(fault.InvalidReplicaAssignment, "assigned partition %d names node %d, which is %s", p, m, member.State).
			WithHint("choose another one, or first: millstream cluster undrain %d", m)
	}
	return nil
}

// checkLoad refuses a plan under which a member would hold too many replicas. It counts the plan into load.
func checkLoad(load map[record.MemberID]int, plan [][]record.MemberID) error {
	for _, members := range plan {
		for _, m := range members {
			if load[m]++; load[m] > MaxReplicasPerMember {
				return fault.New(fault.PolicyViolation, "node %d would hold more than %d replicas", m,
					MaxReplicasPerMember).WithHint("delete topics, ask for fewer partitions, or add nodes")
			}
		}
	}
	return nil
}

// roundRobin gives partition p the members p, p+1, … of a ring that begins with the least loaded.
func roundRobin(t *Table, partitions, replicas int) ([][]record.MemberID, error) {
	load := loads(t)
	drains := func(m record.MemberID) bool { return t.Members[m].State == StateDraining }
	ring := byRack(t, slices.DeleteFunc(byLoad(t, load), drains))
	drained := slices.DeleteFunc(present(t), func(m record.MemberID) bool { return !drains(m) })
	away := slices.DeleteFunc(staying(t), func(m record.MemberID) bool { return !t.Members[m].Away })
	plan := make([][]record.MemberID, partitions)
	for p := range plan {
		plan[p] = pick(t, ring, p, replicas)
		plan[p] = append(plan[p], pick(t, drained, p, replicas-len(plan[p]))...)
		plan[p] = append(plan[p], pick(t, away, p, replicas-len(plan[p]))...)
	}
	return plan, checkLoad(load, plan)
}

// byRack orders a ring so that neighbours are of different racks, as far as there are. A member that names none is a rack of
// its own.
func byRack(t *Table, ring []record.MemberID) []record.MemberID {
	before, turn := map[string]int{}, make(map[record.MemberID]int, len(ring))
	for _, m := range ring {
		if rack := t.Members[m].Rack; rack != "" {
			turn[m] = before[rack]
			before[rack]++
		}
	}
	slices.SortStableFunc(ring, func(a, b record.MemberID) int { return cmp.Compare(turn[a], turn[b]) })
	return ring
}

// pick takes n members of the ring from a place on, of as many racks as there are.
func pick(t *Table, ring []record.MemberID, from, n int) []record.MemberID {
	picked, racks := make([]record.MemberID, 0, n), make([]string, 0, n)
	for _, anyRack := range [...]bool{false, true} {
		for i := 0; i < len(ring) && len(picked) < n; i++ {
			m := ring[(from+i)%len(ring)]
			rack := t.Members[m].Rack
			if slices.Contains(picked, m) || !anyRack && rack != "" && slices.Contains(racks, rack) {
				continue
			}
			picked, racks = append(picked, m), append(racks, rack)
		}
	}
	return picked
}

// loads counts the replicas of each member.
func loads(t *Table) map[record.MemberID]int {
	load := make(map[record.MemberID]int, len(t.Members))
	for _, topic := range t.Topics {
		for _, p := range topic.Partitions {
			for _, r := range p.All() {
				load[r.Member]++
			}
		}
	}
	return load
}

// ReplicaCounts returns how many replicas each node has. The map is the caller's.
func ReplicaCounts(t *Table) map[record.MemberID]int { return loads(t) }

// present lists the members that are neither away nor leaving, ascending by id.
func present(t *Table) []record.MemberID {
	return slices.DeleteFunc(staying(t), func(m record.MemberID) bool { return t.Members[m].Away })
}

// staying lists the members that are not leaving, ascending by id.
func staying(t *Table) []record.MemberID {
	var all []record.MemberID
	for _, m := range t.MembersByID() {
		if m.State != StateLeaving {
			all = append(all, m.ID)
		}
	}
	return all
}

// byLoad lists the members that are there, those with fewer replicas first, equals by id.
func byLoad(t *Table, load map[record.MemberID]int) []record.MemberID {
	ring := present(t)
	slices.SortFunc(ring, func(a, b record.MemberID) int {
		return cmp.Or(cmp.Compare(load[a], load[b]), cmp.Compare(a, b))
	})
	return ring
}
