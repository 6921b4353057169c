package controller

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

func (s *shell) changeMember(c actors.Context, m ChangeMember) {
	s.setState(c, m, func(changed MemberChanged) any { return changed })
}

func (s *shell) replaceMember(c actors.Context, m ReplaceMember) {
	change := ChangeMember{Member: m.Old, State: placement.StateLeaving, Successor: m.New, Replace: true, Deadline: m.Deadline}
	s.setState(c, change, func(MemberChanged) any { return Done{} })
}

func (s *shell) setState(c actors.Context, m ChangeMember, answer func(MemberChanged) any) {
	asker, t := c.Asker(), s.table()
	if t.Removed[m.Member] != nil && m.State == placement.StateLeaving {
		c.Reply(answer(MemberChanged{})) // a retry after a lost response
		return
	}
	changed, err := s.checkState(c.Now(), t, m)
	if err != nil {
		c.Reply(err)
		return
	}
	steps := []step{{command: s.p.Policy.SetMemberState(m.Member, m.State, m.Successor)}}
	switch err := meta.Readable(t, steps[0].command); {
	case err != nil && m.Replace:
		steps = s.movesByTopic(t, placement.Replace(t, m.Member, m.Successor))
	case err != nil:
		steps = []step{{err: err}}
	case t.Members[m.Member].State == m.State && t.Members[m.Member].Successor == m.Successor:
		steps = nil
	}
	for i := range steps {
		if m.ValidateOnly {
			steps[i].command = meta.Command{}
		}
	}
	s.propose(c, steps, m.Deadline, func(c actors.Context, steps []step) {
		if i := slices.IndexFunc(steps, func(s step) bool { return s.err != nil }); i >= 0 {
			c.ReplyTo(asker, steps[i].err)
			return
		}
		c.ReplyTo(asker, answer(changed))
		s.tend(c)
	})
}

// checkState rejects a state change if the other nodes could not take over, and otherwise plans the moves that follow.
func (s *shell) checkState(now time.Time, t *placement.Table, m ChangeMember) (changed MemberChanged, err error) {
	is := t.Members[m.Member]
	switch {
	case t.Removed[m.Member] != nil:
		return changed, fault.New(fault.InvalidReplicaAssignment, "node %d was removed", m.Member).
			WithHint("start it with an empty data directory: it joins as a new node")
	case is == nil:
		return changed, fault.New(fault.InvalidReplicaAssignment, "node %d is unknown", m.Member).WithHint("millstream cluster ls")
	case m.State == placement.StateActive:
		return changed, nil
	case m.State == placement.StateDraining && is.State == placement.StateLeaving:
		return changed, fault.New(fault.InvalidReplicaAssignment, "node %d is leaving", m.Member).
			WithHint("to keep it: millstream cluster undrain %d", m.Member)
	case m.State == placement.StateDraining:
		return changed, placement.CheckDrain(t, m.Member)
	case m.State != placement.StateLeaving:
		return changed, fault.New(fault.InvalidRequest, "a node cannot be put into state %d", m.State)
	}
	voters, _ := s.quorum()
	if err := placement.CheckReplace(t, m.Member, m.Successor); err != nil {
		return changed, err
	}
	if err := placement.CheckLeave(t, m.Member, len(voters)); err != nil || s.tending == nil {
		return changed, err
	}
	return s.planLeave(now, t, m)
}

// planLeave is the dry run of a node's removal. Unless the node is replaced, each of its replicas must be able to move.
func (s *shell) planLeave(now time.Time, t *placement.Table, m ChangeMember) (changed MemberChanged, err error) {
	o := s.observe(now, t)
	o.DryRun, o.Upgrading = true, false
	plan := placement.PlanBalance(t.WithState(m.Member, placement.StateLeaving, m.Successor), o)
	for _, move := range plan.Moves {
		if is := stateOf(t, move); slices.Contains(is.From, m.Member) && !slices.Contains(is.To, m.Member) {
			changed.Total, changed.Bytes = changed.Total+1, changed.Bytes+move.Bytes
			changed.Moves = append(changed.Moves, is)
		}
	}
	changed.Moves = first(changed.Moves)
	changed.Blocked = first(slices.DeleteFunc(plan.Blocked, func(b placement.Blocked) bool { return b.Member != m.Member }))
	if len(changed.Blocked) > 0 && !m.Replace {
		b := changed.Blocked[0]
		return changed, fault.New(fault.InvalidReplicaAssignment, "its replica of %s/%d cannot move: %s", t.ByID[b.Partition.Topic].Name,
			b.Partition.Partition, b.Why).WithHint("repair that first; millstream cluster replace moves what can move meanwhile")
	}
	return changed, nil
}

func first[T any](all []T) []T { return all[:min(len(all), MostMoves)] }

// retire starts the removal of a node whose address now belongs to a new data directory, and removes the nodes that are empty.
func (s *shell) retire(_ time.Time, t *placement.Table) (steps []step) {
	for _, m := range t.MembersByID() {
		if successor, ok := t.Superseding(m); ok && m.State != placement.StateLeaving {
			if leave := s.p.Policy.SetMemberState(m.ID, placement.StateLeaving, successor.ID); meta.Readable(t, leave) == nil {
				s.p.Logger.Info("a new node has the address of one that is away, and replaces it", "node", uint64(m.ID),
					"successor", uint64(successor.ID))
				steps = append(steps, step{command: leave})
			}
		}
		if m.State == placement.StateLeaving && s.votesNoMore(m) && !t.Keeps(m.ID) && (m.Away || !t.HoldsTasks(m.ID)) {
			if remove := s.p.Policy.SetMemberState(m.ID, placement.StateRemoved, 0); meta.Readable(t, remove) == nil {
				s.p.Logger.Info("node removed", "node", uint64(m.ID))
				steps = append(steps, step{command: remove})
			}
		}
	}
	return steps
}

// votesNoMore reports whether the metadata log can do without a node, even if all nodes crash now.
func (s *shell) votesNoMore(m *placement.Member) bool {
	a := s.tending.replicaRequests[record.TopicPartition{}]
	return a != nil && a.done && !slices.Contains(a.Voters, m.Metadata)
}
