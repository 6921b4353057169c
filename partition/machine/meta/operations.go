package meta

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// SetMemberState puts a node into a state. Whether the others can take over is for the caller to check: see placement.CheckDrain
// and placement.CheckLeave.
func (p Policy) SetMemberState(m record.MemberID, s placement.State, successor record.MemberID) Command {
	return operation(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_SetMemberState{
		SetMemberState: &diskv1.SetMemberState{MemberId: uint64(m), State: uint32(s), Successor: uint64(successor)},
	}})
}

// BalancerChange changes settings of the balancer. Zero leaves a setting as it is. Field names are wire format.
type BalancerChange struct {
	Mode         placement.Mode // placement.Balancing or placement.Paused
	MoveRate     int64          // bytes per second, or placement.Unlimited
	ReplaceAfter time.Duration

	// Member is the node whose own rates follow, in bytes per second. With -1 it follows MoveRate again.
	Member                   record.MemberID
	LeaderRate, FollowerRate int64
}

// LeastReplaceAfter is the shortest time after which a node that is away may be replaced automatically.
const LeastReplaceAfter = 10 * time.Second

// SetBalancer changes settings of the balancer; there is no command for no change. Error: fault.InvalidConfig.
func (p Policy) SetBalancer(c BalancerChange) (Command, error) {
	switch {
	case c == BalancerChange{}:
		return Command{}, nil
	case c.Mode > placement.Paused:
		return Command{}, fault.New(fault.InvalidConfig, "the balancer has no mode %d", c.Mode)
	case min(c.MoveRate, c.LeaderRate, c.FollowerRate) < placement.Unlimited:
		return Command{}, fault.New(fault.InvalidConfig, "the rate of moves cannot be negative").WithHint("give bytes per second")
	case c.ReplaceAfter != 0 && c.ReplaceAfter < LeastReplaceAfter:
		return Command{}, fault.New(fault.InvalidConfig, "nodes cannot be replaced after %s: a restart takes longer", c.ReplaceAfter).
			WithHint("give %s or more", LeastReplaceAfter)
	}
	return operation(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_SetBalancer{SetBalancer: &diskv1.SetBalancer{
		Mode: uint32(c.Mode), MoveRate: c.MoveRate, ReplaceAfterMs: c.ReplaceAfter.Milliseconds(), MemberId: uint64(c.Member),
		LeaderRate: c.LeaderRate, FollowerRate: c.FollowerRate,
	}}}), nil
}

func operation(c *diskv1.MetadataCommand) Command {
	c.Version = versionOfOperations
	return Command{c}
}

// ofOperations reports whether builds before versionOfOperations would lose something of the command.
func ofOperations(c *diskv1.MetadataCommand) bool {
	return c.GetSetMemberState() != nil || c.GetSetBalancer() != nil || c.GetRecoverPartition() != nil ||
		c.GetRegisterMember().GetListeners() != "" || c.GetCreateTopic().GetPinned() || c.GetCreatePartitions().GetPinned() ||
		c.GetReplicasMoved().GetCancelled() || slices.ContainsFunc(c.GetMoveReplicas().GetMoves(), func(m *diskv1.PartitionMove) bool {
		return len(m.GetRenewed())+len(m.GetExpected()) > 0 || m.GetPin() != 0 || m.GetCancel()
	})
}

func wellFormedOperation(change any) bool {
	switch c := change.(type) {
	case *diskv1.MetadataCommand_SetMemberState:
		return c.SetMemberState.GetMemberId() != 0 && c.SetMemberState.GetState() <= uint32(placement.StateRemoved)
	case *diskv1.MetadataCommand_SetBalancer:
		return c.SetBalancer != nil && c.SetBalancer.GetMode() <= uint32(placement.Paused)
	case *diskv1.MetadataCommand_RecoverPartition:
		return len(c.RecoverPartition.GetTopicId()) == len(record.TopicID{}) && c.RecoverPartition.GetTerm() > 0
	}
	return false
}

func (m *Machine) setMemberState(c *diskv1.SetMemberState) error {
	id, state := record.MemberID(c.MemberId), placement.State(c.State)
	was, ok := m.table.Members[id]
	switch {
	case !ok && m.table.Removed[id] != nil && state >= placement.StateLeaving:
		return nil // a duplicate
	case !ok:
		return unknownMember(id)
	case state == placement.StateRemoved && (was.State != placement.StateLeaving || m.table.Keeps(id)):
		return fault.New(fault.InvalidReplicaAssignment, "node %d still has replicas, or is to stay", id)
	}
	is := *was
	is.State, is.Successor = state, record.MemberID(c.Successor)
	m.putMember(is)
	if state == placement.StateRemoved {
		m.remove(id)
	}
	return nil
}

// remove keeps only what is needed to reject the node's id and data directory later.
func (m *Machine) remove(id record.MemberID) {
	t, was := m.edit(), m.table.Members[id]
	t.Members, m.sharedMembers = maps.Clone(t.Members), false
	delete(t.Members, id)
	removed := map[record.MemberID]*placement.Member{id: {ID: id, Directory: was.Directory, State: placement.StateRemoved}}
	maps.Copy(removed, t.Removed)
	t.Removed = removed
}

func (m *Machine) setBalancer(c *diskv1.SetBalancer) error {
	if id := record.MemberID(c.MemberId); id != 0 {
		was, ok := m.table.Members[id]
		if !ok {
			return unknownMember(id)
		}
		is := *was
		is.LeaderRate, is.FollowerRate = max(cmp.Or(c.LeaderRate, is.LeaderRate), 0), max(cmp.Or(c.FollowerRate, is.FollowerRate), 0)
		m.putMember(is)
	}
	was := m.table.Balancer
	is := placement.Balancer{
		Mode: cmp.Or(placement.Mode(c.Mode), was.Mode), MoveRate: cmp.Or(c.MoveRate, was.MoveRate),
		ReplaceAfter: cmp.Or(time.Duration(c.ReplaceAfterMs)*time.Millisecond, was.ReplaceAfter),
	}
	if is != was {
		m.edit().Balancer = is
	}
	return nil
}

// storeOperations adds the balancer and the removed nodes to a snapshot, and raises its version where an earlier build would lose
// something that matters. An enabled balancer does not count: such a build has no balancer.
func (m *Machine) storeOperations(s *diskv1.MetadataSnapshot) {
	b := m.table.Balancer
	if b != (placement.Balancer{}) {
		s.Balancer = &diskv1.SetBalancer{Mode: uint32(b.Mode), MoveRate: b.MoveRate, ReplaceAfterMs: b.ReplaceAfter.Milliseconds()}
	}
	for _, id := range slices.Sorted(maps.Keys(m.table.Removed)) {
		s.Removed = append(s.Removed, storedMember(m.table.Removed[id]))
	}
	s.NextMemberId = uint64(m.nextMember)
	needed := b.Mode == placement.Paused || b.MoveRate != 0 || b.ReplaceAfter != 0 || len(s.Removed) > 0 || m.nextMember != 0
	for _, is := range m.table.Members {
		needed = needed || is.State != placement.StateActive || is.Listeners != "" || is.LeaderRate != 0 || is.FollowerRate != 0
	}
	for _, topic := range m.table.Topics {
		needed = needed || topic.RestoreReplicas != 0 || slices.ContainsFunc(topic.Partitions, operated)
	}
	if needed {
		s.Version = snapshotOfOperations
	}
}

// operated reports whether a partition uses a feature of versionOfOperations.
func operated(p placement.Partition) bool {
	return p.Pin != placement.NotPinned || p.Cancelled || slices.ContainsFunc(p.Replicas, func(r placement.Replica) bool {
		newest, _ := p.On(r.Member)
		return r.RecoveredIn != 0 || r != newest
	})
}

func (m *Machine) restoreOperations(s *diskv1.MetadataSnapshot) error {
	b := s.GetBalancer()
	if b.GetMode() > uint32(placement.Paused) {
		return damaged("the balancer is in mode %d", b.GetMode())
	}
	m.table.Balancer = placement.Balancer{
		Mode: placement.Mode(b.GetMode()), MoveRate: b.GetMoveRate(), ReplaceAfter: time.Duration(b.GetReplaceAfterMs()) * time.Millisecond,
	}
	m.nextMember = record.MemberID(s.GetNextMemberId())
	for _, stored := range s.GetRemoved() {
		is := restoredMember(stored)
		if is.ID == 0 || m.table.Members[is.ID] != nil || m.table.Removed[is.ID] != nil {
			return damaged("removed node %d occurs in it twice or has no id", is.ID)
		}
		if m.table.Removed == nil {
			m.table.Removed = map[record.MemberID]*placement.Member{}
		}
		m.table.Removed[is.ID] = &is
	}
	return nil
}
