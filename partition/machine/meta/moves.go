package meta

import (
	"cmp"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// ReplicaChange requests other replicas for the partitions of a topic: a replication factor in Replicas, -1 for the default, or,
// if Assignment is not empty, the nodes of each partition, preferred leader first. An empty list of nodes cancels the move of a
// partition.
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
		return p.reassign(t, topic, r.Assignment)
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

// reassign assigns partitions to the requested nodes, and pins them there.
func (p Policy) reassign(t *placement.Table, topic *placement.Topic, plan map[record.Partition][]record.MemberID) (Command, error) {
	var cancels []placement.Move
	plan = maps.Clone(plan)
	for n, members := range plan {
		if _, is, ok := t.Partition(record.TopicPartition{Topic: topic.ID, Partition: n}); ok && members == nil {
			delete(plan, n)
			if len(is.Next) > 0 {
				cancels = append(cancels, placement.Move{Topic: topic.ID, Partition: n, Cancel: true})
			}
		}
	}
	moves, err := placement.Reassign(t, topic, plan)
	if err != nil {
		return Command{}, err
	}
	if canPin(t) {
		moves = moves[:0] // partitions that are already in place are pinned too
		for n, members := range plan {
			moves = append(moves, placement.Move{Topic: topic.ID, Partition: n, Members: members, Pin: placement.Pinned})
		}
	}
	return p.MoveReplicas(topic, append(moves, cancels...), len(plan) > 0), nil
}

// canPin reports whether manual assignments are recorded. A node that no other can join has no balancer.
func canPin(t *placement.Table) bool { return t.Joinable() && KnowOperations(t) == nil }

// PinLeader makes the replica on a node the permanent preferred leader of a partition. There is no command if pins cannot be
// recorded, or if the replica is being moved away.
func (p Policy) PinLeader(t *placement.Table, tp record.TopicPartition, m record.MemberID) Command {
	topic, partition, _ := t.Partition(tp)
	move := staying(tp, partition)
	at := slices.Index(move.Members, m)
	if at < 0 || partition.Cancelled || !canPin(t) {
		return Command{}
	}
	move.Members[at], move.Members[0], move.Pin = move.Members[0], m, max(partition.Pin, placement.LeaderPinned)
	return p.MoveReplicas(topic, []placement.Move{move}, false)
}

// Unpin leaves the partitions of a topic to the balancer.
func (p Policy) Unpin(topic *placement.Topic) Command {
	var moves []placement.Move
	for n, partition := range topic.Partitions {
		if partition.Pin != placement.NotPinned {
			move := staying(record.TopicPartition{Topic: topic.ID, Partition: record.Partition(n)}, partition)
			move.Pin = placement.Unpin
			moves = append(moves, move)
		}
	}
	return p.MoveReplicas(topic, moves, false)
}

// staying is a move that changes nothing, and applies only if no other change came first.
func staying(tp record.TopicPartition, p placement.Partition) placement.Move {
	move := placement.Move{Topic: tp.Topic, Partition: tp.Partition}
	for _, r := range p.Wished() {
		move.Members, move.Expected = append(move.Members, r.Member), append(move.Expected, r.ID)
	}
	return move
}

// MoveReplicas moves the replicas of one topic's partitions according to a plan. named means that the replication factor was set
// explicitly, so that it no longer follows the default. There is no command if there is nothing to do.
func (p Policy) MoveReplicas(topic *placement.Topic, moves []placement.Move, named bool) Command {
	if len(moves) == 0 && (!named || !topic.DefaultReplicas && topic.RestoreReplicas == 0) {
		return Command{}
	}
	c := &diskv1.MoveReplicas{TopicId: topic.ID[:], Named: named}
	for _, m := range moves {
		c.Moves = append(c.Moves, storedMove(m))
	}
	slices.SortFunc(c.Moves, func(a, b *diskv1.PartitionMove) int { return cmp.Compare(a.Partition, b.Partition) })
	moved := several(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_MoveReplicas{MoveReplicas: c}})
	if ofOperations(moved.stored) {
		moved.stored.Version = versionOfOperations
	}
	return moved
}

// ReplicasMoved records that the target replicas have taken over a partition. It is rejected if the target has changed meanwhile.
func (p Policy) ReplicasMoved(tp record.TopicPartition, replicas []record.ReplicaID) Command {
	return several(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_ReplicasMoved{ReplicasMoved: &diskv1.ReplicasMoved{
		TopicId: tp.Topic[:], Partition: int32(tp.Partition), Replicas: numbers(replicas),
	}}})
}

// MoveCancelled ends a move that was cancelled, with the replicas that vote.
func (p Policy) MoveCancelled(tp record.TopicPartition, voters []record.ReplicaID) Command {
	c := p.ReplicasMoved(tp, voters)
	c.stored.GetReplicasMoved().Cancelled, c.stored.Version = true, versionOfOperations
	return c
}

func storedMove(m placement.Move) *diskv1.PartitionMove {
	return &diskv1.PartitionMove{
		Partition: int32(m.Partition), Members: numbers(m.Members), Lost: slices.Sorted(slices.Values(numbers(m.Lost))),
		Renewed: slices.Sorted(slices.Values(numbers(m.Renewed))), Pin: uint32(m.Pin), Cancel: m.Cancel, Expected: numbers(m.Expected),
	}
}

func numbers[T ~uint64](ids []T) []uint64 {
	all := make([]uint64, len(ids))
	for i, id := range ids {
		all[i] = uint64(id)
	}
	return all
}

// wellFormedMoves checks that partitions ascend, and that no move names a node twice.
func wellFormedMoves(moves []*diskv1.PartitionMove) bool {
	for i, m := range moves {
		if m.GetPartition() < 0 || i > 0 && moves[i-1].GetPartition() >= m.GetPartition() || len(m.GetMembers()) == 0 && !m.GetCancel() ||
			m.GetPin() > uint32(placement.Unpin) {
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
	if c.Named {
		moved.RestoreReplicas = 0
	}
	same := moved.DefaultReplicas == topic.DefaultReplicas && moved.RestoreReplicas == topic.RestoreReplicas
	for _, move := range c.Moves {
		if int(move.Partition) >= len(topic.Partitions) {
			return fault.New(fault.UnknownTopicOrPartition, "topic %s has no partition %d", topic.Name, move.Partition)
		}
		was := topic.Partitions[move.Partition]
		is, err := m.move(was, move, &next)
		if err != nil {
			return fault.New(fault.CodeOf(err), "move partition %s/%d: %w", topic.Name, move.Partition, err)
		}
		moved.Partitions[move.Partition] = is
		same = same && slices.Equal(was.Replicas, is.Replicas) && slices.Equal(was.Next, is.Next) && was.Pin == is.Pin &&
			was.Cancelled == is.Cancelled
	}
	if same {
		return nil
	}
	m.putTopic(&moved)
	m.nextReplica = next
	return nil
}

// move returns the state of a partition after one move of a command.
func (m *Machine) move(was placement.Partition, c *diskv1.PartitionMove, next *record.ReplicaID) (placement.Partition, error) {
	switch {
	case len(c.Expected) > 0 && !hasIDs(was.Wished(), c.Expected):
		return was, fault.New(fault.InvalidReplicaAssignment, "its replicas have changed since this was planned").WithHint("try again")
	case c.Cancel:
		was.Cancelled = len(was.Next) > 0
		return was, nil
	case was.Cancelled:
		return was, placement.Cancelling()
	}
	is, err := m.retarget(was, c, next)
	is.Pin = cmp.Or(placement.Pin(c.Pin), was.Pin)
	if is.Pin == placement.Unpin {
		is.Pin = placement.NotPinned
	}
	return is, err
}

func hasIDs(replicas []placement.Replica, ids []uint64) bool {
	return slices.EqualFunc(replicas, ids, func(r placement.Replica, id uint64) bool { return uint64(r.ID) == id })
}

// retarget returns the state of a partition that is to move to other nodes. next is the next free replica id.
//
// The machine does not know the progress of a running move. So every replica that may be a voter stays until the move is over,
// and a replica that was to leave cannot be recalled: it may have left, and its id must never be reused.
func (m *Machine) retarget(was placement.Partition, c *diskv1.PartitionMove, next *record.ReplicaID) (is placement.Partition, err error) {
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
		if newest, _ := was.On(on); slices.Contains(have, newest) { // the node may have a damaged replica in addition
			at = slices.Index(have, newest)
		}
		switch {
		case at < 0 || slices.Contains(c.Renewed, uint64(have[at].ID)):
			is.Next = append(is.Next, placement.Replica{ID: *next, Member: on, Joins: true})
			*next++
		case slices.Contains(was.Wished(), have[at]):
			is.Next = append(is.Next, have[at])
		default:
			return is, placement.Leaving(on)
		}
	}
	if len(was.Next) == 0 && len(is.Next) == len(was.Replicas) && containsAll(was.Replicas, is.Next) {
		return placement.Partition{Replicas: is.Next}, nil // only the order changes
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
	stay := was.Next
	if c.Cancelled {
		stay = voting(was, c.Replicas)
	}
	switch {
	case !ok || c.Cancelled != was.Cancelled || c.Cancelled && stay == nil || !c.Cancelled && !hasIDs(was.Wished(), c.Replicas):
		return fault.New(fault.InvalidRequest, "partition %s/%d is not to live in the replicas %v", topic.Name, c.Partition, c.Replicas).
			WithHint("other replicas were requested meanwhile: check again")
	case len(was.Next) == 0:
		return nil // a duplicate
	}
	moved := *topic
	moved.Partitions = slices.Clone(topic.Partitions)
	moved.Partitions[c.Partition] = placement.Partition{Replicas: stay, Pin: was.Pin}
	if !slices.ContainsFunc(moved.Partitions, func(p placement.Partition) bool { return len(p.Replicas) < moved.RestoreReplicas }) {
		moved.RestoreReplicas = 0
	}
	m.putTopic(&moved)
	return nil
}

// voting returns the replicas with these ids, in the requested order if the move was too far along to be cancelled. It returns
// nil if the partition lacks one of them.
func voting(p placement.Partition, ids []uint64) []placement.Replica {
	for _, among := range [][]placement.Replica{p.Replicas, p.Next, p.All()} {
		picked := slices.DeleteFunc(slices.Clone(among), func(r placement.Replica) bool { return !slices.Contains(ids, uint64(r.ID)) })
		if len(picked) == len(ids) {
			return picked
		}
	}
	return nil
}

// followsDefault lets the replication factor of a new topic rise with the default.
func followsDefault(c Command) Command {
	c.stored.GetCreateTopic().DefaultReplicas = true
	c.stored.Version = max(c.stored.Version, versionOfSeveral)
	return c
}
