package meta

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// ReplicaChange asks for the partitions of a topic to have other replicas: as many as Replicas says, -1 for the default, or,
// where Assignment is not empty, on the members that it names for each partition, preferred leader first.
type ReplicaChange struct {
	Topic      string
	Replicas   int
	Assignment map[record.Partition][]record.MemberID
}

// AlterReplicas plans where the replicas of a topic go; nothing to do is no command. The table must be the newest. Errors:
// fault.UnknownTopicOrPartition, and those of placement.Resize and placement.Reassign.
func (p Policy) AlterReplicas(t *placement.Table, r ReplicaChange) (Command, error) {
	topic, ok := t.Topic(r.Topic)
	if !ok {
		return Command{}, unknownTopic(r.Topic)
	}
	if len(r.Assignment) > 0 {
		moves, err := placement.Reassign(t, topic, r.Assignment)
		if err != nil {
			return Command{}, err
		}
		return p.MoveReplicas(topic, moves, true), nil
	}
	n := r.Replicas
	if n == -1 {
		n = p.Defaults.ReplicasIn(t)
	}
	moves, err := placement.Resize(t, topic, n)
	if err != nil {
		return Command{}, err
	}
	return p.MoveReplicas(topic, moves, r.Replicas != -1), nil
}

// RenewReplica gives a member a new replica in the place of one that has lost its log. There is no command where the table
// does not name that one any more.
func (p Policy) RenewReplica(t *placement.Table, tp record.TopicPartition, lost record.ReplicaID) Command {
	topic, partition, ok := t.Partition(tp)
	if !ok || !slices.ContainsFunc(partition.All(), func(r placement.Replica) bool { return r.ID == lost }) {
		return Command{}
	}
	move := placement.Move{Topic: tp.Topic, Partition: tp.Partition, Lost: []record.ReplicaID{lost}}
	for _, r := range partition.Wished() {
		move.Members = append(move.Members, r.Member)
	}
	return p.MoveReplicas(topic, []placement.Move{move}, false)
}

// MoveReplicas puts the replicas of partitions of one topic where a plan says. named tells that somebody named their number,
// so that it does not follow the default any more. Nothing to do is no command.
func (p Policy) MoveReplicas(topic *placement.Topic, moves []placement.Move, named bool) Command {
	if len(moves) == 0 && (!named || !topic.DefaultReplicas) {
		return Command{}
	}
	c := &diskv1.MoveReplicas{TopicId: topic.ID[:], Named: named}
	for _, m := range moves {
		c.Moves = append(c.Moves, storedMove(m))
	}
	slices.SortFunc(c.Moves, func(a, b *diskv1.PartitionMove) int { return cmp.Compare(a.Partition, b.Partition) })
	return several(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_MoveReplicas{MoveReplicas: c}})
}

// ReplicasMoved says that those who were to take over a partition have done so. It is refused where others are wished for
// by then.
func (p Policy) ReplicasMoved(tp record.TopicPartition, replicas []record.ReplicaID) Command {
	return several(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_ReplicasMoved{ReplicasMoved: &diskv1.ReplicasMoved{
		TopicId: tp.Topic[:], Partition: int32(tp.Partition), Replicas: numbers(replicas),
	}}})
}

func storedMove(m placement.Move) *diskv1.PartitionMove {
	return &diskv1.PartitionMove{
		Partition: int32(m.Partition), Members: numbers(m.Members), Lost: slices.Sorted(slices.Values(numbers(m.Lost))),
	}
}

func numbers[T ~uint64](ids []T) []uint64 {
	all := make([]uint64, len(ids))
	for i, id := range ids {
		all[i] = uint64(id)
	}
	return all
}

// wellFormedMoves says that partitions ascend, and that each names members once.
func wellFormedMoves(moves []*diskv1.PartitionMove) bool {
	for i, m := range moves {
		if m.GetPartition() < 0 || i > 0 && moves[i-1].GetPartition() >= m.GetPartition() || len(m.GetMembers()) == 0 {
			return false
		}
		sorted := slices.Sorted(slices.Values(m.GetMembers()))
		if len(slices.Compact(sorted)) < len(m.GetMembers()) {
			return false
		}
	}
	return true
}

func (m *Machine) moveReplicas(c *diskv1.MoveReplicas) error {
	topic, err := m.topic(c.TopicId)
	if err != nil {
		return err
	}
	moved, next := *topic, m.nextReplica
	moved.Partitions = slices.Clone(topic.Partitions)
	moved.DefaultReplicas = topic.DefaultReplicas && !c.Named
	same := moved.DefaultReplicas == topic.DefaultReplicas
	for _, move := range c.Moves {
		if int(move.Partition) >= len(topic.Partitions) {
			return fault.New(fault.UnknownTopicOrPartition, "topic %s has no partition %d", topic.Name, move.Partition)
		}
		was := topic.Partitions[move.Partition]
		is, err := m.wish(was, move, &next)
		if err != nil {
			return fault.New(fault.CodeOf(err), "move partition %s/%d: %w", topic.Name, move.Partition, err)
		}
		moved.Partitions[move.Partition] = is
		same = same && slices.Equal(was.Replicas, is.Replicas) && slices.Equal(was.Next, is.Next)
	}
	if same {
		return nil
	}
	m.putTopic(&moved)
	m.nextReplica = next
	return nil
}

// wish says how a partition goes on when it is to live on other members. next is the next free replica id.
//
// While a move is under way nobody here knows how far it has come. So whoever may decide about the log stays until the
// move is over, and whoever was to leave cannot be called back: it may have left, and its id must never come back.
func (m *Machine) wish(was placement.Partition, c *diskv1.PartitionMove, next *record.ReplicaID) (is placement.Partition, err error) {
	have := slices.DeleteFunc(slices.Clone(was.All()), func(r placement.Replica) bool {
		return slices.Contains(c.Lost, uint64(r.ID))
	})
	if len(have) == 0 {
		return is, fault.New(fault.InvalidReplicaAssignment, "no replica would be left that has the log")
	}
	for _, id := range c.Members {
		on := record.MemberID(id)
		if _, ok := m.table.Members[on]; !ok {
			return is, unknownMember(on)
		}
		at := slices.IndexFunc(have, func(r placement.Replica) bool { return r.Member == on })
		switch {
		case at < 0:
			is.Next = append(is.Next, placement.Replica{ID: *next, Member: on, Joins: true})
			*next++
		case slices.Contains(was.Wished(), have[at]):
			is.Next = append(is.Next, have[at])
		default:
			return is, placement.Leaving(on)
		}
	}
	if len(was.Next) == 0 && len(is.Next) == len(was.Replicas) && containsAll(was.Replicas, is.Next) {
		return placement.Partition{Replicas: is.Next}, nil // only another order
	}
	for _, r := range have {
		if slices.Contains(was.Replicas, r) || !slices.Contains(is.Next, r) {
			is.Replicas = append(is.Replicas, r)
		}
	}
	if len(is.Replicas) == 0 {
		is.Replicas = have
	}
	return is, nil
}

func containsAll(all, some []placement.Replica) bool {
	return !slices.ContainsFunc(some, func(r placement.Replica) bool { return !slices.Contains(all, r) })
}

func (m *Machine) replicasMoved(c *diskv1.ReplicasMoved) error {
	topic, err := m.topic(c.TopicId)
	if err != nil {
		return err
	}
	_, was, ok := m.table.Partition(record.TopicPartition{Topic: topic.ID, Partition: record.Partition(c.Partition)})
	same := slices.EqualFunc(was.Wished(), c.Replicas, func(r placement.Replica, id uint64) bool { return uint64(r.ID) == id })
	switch {
	case !ok || !same:
		return fault.New(fault.InvalidRequest, "partition %s/%d is not to live in the replicas %v", topic.Name, c.Partition, c.Replicas).
			WithHint("somebody asked for others meanwhile: look again")
	case len(was.Next) == 0:
		return nil // told twice
	}
	moved := *topic
	moved.Partitions = slices.Clone(topic.Partitions)
	moved.Partitions[c.Partition] = placement.Partition{Replicas: was.Next}
	m.putTopic(&moved)
	return nil
}

// followsDefault lets the number of a new topic's replicas go up with the default.
func followsDefault(c Command) Command {
	c.stored.GetCreateTopic().DefaultReplicas = true
	c.stored.Version = max(c.stored.Version, versionOfSeveral)
	return c
}
