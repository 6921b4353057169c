package broker

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Operating is the part of Port by which operators drain and remove nodes, steer the balancer and place replicas.
type Operating interface {
	// ChangeMember drains, removes or reactivates a node. It completes once the controller has decided.
	ChangeMember(who Who, c MemberChange, deadline time.Time, done func(MemberChanged))
	// DescribeBalancer reports the settings of the balancer, and the running, planned and blocked moves.
	DescribeBalancer(who Who, deadline time.Time, done func(BalancerStatus))
	// AlterBalancer changes the settings of the balancer, and unpins topics.
	AlterBalancer(who Who, c BalancerChange, deadline time.Time, done func(error))
	// AlterUpgrade holds an upgrade open, or ends the hold. Repeating a step changes nothing.
	AlterUpgrade(who Who, step UpgradeStep, deadline time.Time, done func(error))
	// ReviewLosses acknowledges the losses with these numbers, ignoring unknown ones, and lists all.
	ReviewLosses(who Who, acknowledge []uint64, deadline time.Time, done func(LossesReviewed))
	// Reassign assigns partitions to nodes and pins them there, or cancels their moves. Results are in the order of r.
	Reassign(who Who, r []Reassignment, deadline time.Time, done func([]error))
	// ElectLeaders runs a preferred leader election, and waits until the preferred replicas lead. Results are in the order of p.
	ElectLeaders(who Who, p []PartitionName, deadline time.Time, done func([]error))
	// RecoverPartition restarts a partition that has lost its majority from the best remaining replica, or only reports that
	// replica.
	RecoverPartition(who Who, p PartitionName, execute bool, deadline time.Time, done func(Recovered))
}

// A node, its states, and the modes of the balancer; see package placement.
type (
	Member = placement.Member
	State  = placement.State
	Mode   = placement.Mode
)

// Their values.
const (
	Active   = placement.StateActive
	Draining = placement.StateDraining
	Leaving  = placement.StateLeaving

	LeadersOnly = placement.LeadersOnly
	Balancing   = placement.Balancing
	Paused      = placement.Paused
)

// MemberChange requests a new state for a node; see controller.ChangeMember.
type MemberChange struct {
	Member    record.MemberID
	State     State
	Successor record.MemberID
	Replace   bool
	DryRun    bool
}

// MemberChanged lists the first moves that a MemberChange causes, and the moves that are blocked.
type MemberChanged struct {
	Moves, Blocked []Move
	Total          int
	Bytes          int64
	Err            error
}

// Move is a move of replicas: planned, under way or blocked. See controller.MoveState.
type Move struct {
	PartitionName
	From, To    []record.MemberID
	Reason      string
	Waits       string
	Bytes       int64
	Done, Total uint64
	Stalled     bool
}

// BalancerStatus is the state of the balancer. Each list holds only the first moves of its total; see
// controller.BalancerDescribed.
type BalancerStatus struct {
	Mode         Mode
	MoveRate     int64 // bytes per second, -1 for no limit
	ReplaceAfter time.Duration
	Waiting      string

	Moving, Planned, Blocked                []Move
	MovingTotal, PlannedTotal, BlockedTotal int
	Transfers                               int
	Pinned                                  Topics
	Err                                     error
}

// BalancerChange changes settings of the balancer, and unpins the partitions of some topics. Zero leaves a setting unchanged.
type BalancerChange struct {
	Mode         Mode
	MoveRate     int64
	ReplaceAfter time.Duration
	Unpin        []string
}

// Reassignment names the nodes of a partition, preferred leader first. Nil cancels its move.
type Reassignment = controller.Reassignment

// Recovered describes the replica from which a partition continues. If none is left, the partition starts empty on Member.
type Recovered struct {
	Member  record.MemberID
	End     record.Offset
	Empty   bool
	Damaged bool
	Dropped []record.MemberID // the nodes of all other replicas
	Unread  []record.MemberID // those of Dropped whose replica is away or unusable, and may have what is given up
	GivenUp string            // the offsets that no reachable replica can supply, in words; empty for none
	Err     error
}

// movesOf resolves the topic names of moves, and omits moves of deleted topics.
func movesOf(t *placement.Table, moves []controller.MoveState) (all []Move) {
	for _, m := range moves {
		if topic, ok := t.TopicByID(m.Partition.Topic); ok {
			all = append(all, Move{
				PartitionName: PartitionName{topic.Name, m.Partition.Partition}, From: m.From, To: m.To, Reason: m.Reason, Waits: m.Waits,
				Bytes: m.Bytes, Done: m.Done, Total: m.Total, Stalled: m.Stalled,
			})
		}
	}
	return all
}

func blockedOf(t *placement.Table, blocked []placement.Blocked) []Move {
	moves := make([]controller.MoveState, len(blocked))
	for i, b := range blocked {
		moves[i] = controller.MoveState{Partition: b.Partition, From: []record.MemberID{b.Member}, Reason: b.Reason, Waits: b.Why}
		if b.To != 0 {
			moves[i].To = []record.MemberID{b.To}
		}
	}
	return movesOf(t, moves)
}

// ChangeMember implements Port.
func (b *Broker) ChangeMember(_ Who, c MemberChange, deadline time.Time, done func(MemberChanged)) {
	m := controller.ChangeMember{
		Member: c.Member, State: c.State, Successor: c.Successor, Replace: c.Replace, ValidateOnly: c.DryRun, Deadline: deadline,
	}
	ask(b, deadline, m, func(a controller.MemberChanged, err error) {
		if c.Replace && !c.DryRun && fault.CodeOf(err) == fault.UnsupportedVersion { // the controller is of release 0.2.0
			b.ReplaceMember(Who{}, c.Member, c.Successor, deadline, func(err error) { done(MemberChanged{Err: err}) })
			return
		}
		t := b.Table()
		done(MemberChanged{Moves: movesOf(t, a.Moves), Blocked: blockedOf(t, a.Blocked), Total: a.Total, Bytes: a.Bytes, Err: err})
	})
}

// DescribeBalancer implements Port.
func (b *Broker) DescribeBalancer(_ Who, deadline time.Time, done func(BalancerStatus)) {
	ask(b, deadline, controller.DescribeBalancer{}, func(a controller.BalancerDescribed, err error) {
		t := b.Table()
		s := BalancerStatus{
			Mode: t.Balancer.Mode, MoveRate: t.Balancer.Rate(), ReplaceAfter: t.Balancer.Patience(), Waiting: a.Waiting,
			Moving: movesOf(t, a.Moving), Planned: movesOf(t, a.Planned), Blocked: blockedOf(t, a.Blocked),
			MovingTotal: a.MovingTotal, PlannedTotal: a.PlannedTotal, BlockedTotal: a.BlockedTotal, Transfers: a.Transfers, Err: err,
		}
		for _, topic := range t.TopicsByName() {
			if slices.ContainsFunc(topic.Partitions, func(p placement.Partition) bool { return p.Pin != placement.NotPinned }) {
				s.Pinned.add(topic.Name)
			}
		}
		done(s)
	})
}

// AlterBalancer implements Port.
func (b *Broker) AlterBalancer(_ Who, c BalancerChange, deadline time.Time, done func(error)) {
	m := controller.AlterBalancer{
		Change: meta.BalancerChange{Mode: c.Mode, MoveRate: c.MoveRate, ReplaceAfter: c.ReplaceAfter}, Unpin: c.Unpin, Deadline: deadline,
	}
	ask(b, deadline, m, func(_ controller.Done, err error) { done(err) })
}

// Reassign implements Port.
func (b *Broker) Reassign(_ Who, r []Reassignment, deadline time.Time, done func([]error)) {
	ask(b, deadline, controller.Reassign{Partitions: r, Deadline: deadline}, func(a controller.ReplicasAltered, err error) {
		if err != nil {
			a.Errs = slices.Repeat([]error{err}, len(r))
		}
		done(a.Errs)
	})
}

// partition resolves a partition by name.
func (b *Broker) partition(p PartitionName) (record.TopicPartition, placement.Partition, error) {
	t, err := b.topic(p.Topic, record.TopicID{})
	switch {
	case err != nil:
		return record.TopicPartition{}, placement.Partition{}, err
	case p.Partition < 0 || int(p.Partition) >= len(t.Partitions):
		return record.TopicPartition{}, placement.Partition{}, fault.New(fault.UnknownTopicOrPartition,
			"topic %q has no partition %d, it has %d", t.Name, p.Partition, len(t.Partitions)).WithHint("partitions are numbered from 0")
	}
	return record.TopicPartition{Topic: t.ID, Partition: p.Partition}, t.Partitions[p.Partition], nil
}

// How ElectLeaders waits for the result. Raft abandons a leadership transfer after a second.
const (
	electionWait         = 3 * time.Second
	electionPollInterval = 10 * time.Millisecond
)

// ElectLeaders implements Port. Errors of a partition: fault.UnknownTopicOrPartition, and fault.LeaderNotAvailable where its preferred
// replica cannot lead, or has not taken over in time.
func (b *Broker) ElectLeaders(_ Who, partitions []PartitionName, deadline time.Time, done func([]error)) {
	errs := make([]error, len(partitions))
	var open []int
	for i, name := range partitions {
		errs[i] = b.elect(name)
		if errs[i] == nil {
			open = append(open, i)
		}
	}
	deadline = slices.MinFunc([]time.Time{deadline, b.c.Now().Add(electionWait)}, time.Time.Compare)
	var look func()
	look = func() {
		open = slices.DeleteFunc(open, func(i int) bool {
			tp, p, err := b.partition(partitions[i])
			leader, _ := b.LeaderOfLog(tp)
			return err != nil || leader == p.Wished()[0].Member
		})
		if len(open) > 0 && b.c.Now().Before(deadline) {
			time.AfterFunc(electionPollInterval, look)
			return
		}
		for _, i := range open {
			errs[i] = fault.New(fault.LeaderNotAvailable, "the preferred replica has not taken over in time").WithHint("try again")
		}
		done(errs)
	}
	look()
}

// elect asks the leader of a partition to hand over to the preferred replica.
func (b *Broker) elect(name PartitionName) error {
	tp, p, err := b.partition(name)
	if err != nil {
		return err
	}
	first := p.Wished()[0]
	_, inSync := b.LeaderOfLog(tp)
	leader, led := b.c.LeaderOf(tp)
	if is := b.Table().Members[first.Member]; !led || is == nil || is.State != Active || !slices.Contains(inSync, first.Member) {
		return fault.New(fault.LeaderNotAvailable, "the preferred replica, on node %d, is not in sync or its node is drained", first.Member).
			WithHint("millstream cluster health says more")
	}
	leader.Tell(partition.TransferLeader{To: first.ID, Reason: "preferred leader election"})
	return nil
}

// StateNamed parses the result of State.String, for the states that can be requested. Error: fault.InvalidRequest.
func StateNamed(name string) (State, error) {
	for _, s := range []State{Active, Draining, Leaving} {
		if s.String() == name {
			return s, nil
		}
	}
	return 0, fault.New(fault.InvalidRequest, "a node has no state %.40q", name).WithHint("active, draining or leaving")
}

// ModeNamed parses a mode for BalancerChange: "on", "paused", or empty for no change. Error: fault.InvalidRequest.
func ModeNamed(name string) (Mode, error) {
	mode, ok := map[string]Mode{"": 0, Balancing.String(): Balancing, Paused.String(): Paused}[name]
	if !ok {
		return 0, fault.New(fault.InvalidRequest, "the balancer has no mode %.40q", name).WithHint("on or paused")
	}
	return mode, nil
}
