package controller

import (
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// maxTransfers limits the preferred leader elections per heartbeat interval. Each one costs the partition's clients a metadata
// request.
const maxTransfers = 200

// balancing is the balancer's state in one controller. The next controller starts without it, and therefore only waits longer.
type balancing struct {
	plan    placement.Plan // the last one
	planned time.Time
	basis   *placement.Table // of the last plan
	stalled []MoveState

	reasons   map[record.TopicPartition]string
	cooldowns map[partitionOnNode]cooldown
	due       map[record.TopicPartition]time.Time  // when leadership returns to the preferred replica
	lost      map[record.ReplicaID]record.MemberID // reported by RenewReplica
}

// partitionOnNode identifies a replica by its partition and node.
type partitionOnNode struct {
	tp     record.TopicPartition
	member record.MemberID
}

// cooldown keeps a replica that was moved for balance from moving again, or back, for placement.Rest.
type cooldown struct {
	until time.Time
	freed int64 // bytes that the node gets back
}

func newBalancing() balancing {
	return balancing{
		reasons: map[record.TopicPartition]string{}, cooldowns: map[partitionOnNode]cooldown{}, due: map[record.TopicPartition]time.Time{},
		lost: map[record.ReplicaID]record.MemberID{},
	}
}

// size returns the largest size that any node has reported for its replica of a partition.
func (d *tending) size(t *placement.Table, tp record.TopicPartition) (bytes int64) {
	_, p, _ := t.Partition(tp)
	for _, r := range p.Replicas {
		bytes = max(bytes, d.states[r.Member].Sizes[r.ID])
	}
	return bytes
}

// observe gathers the planner's input.
func (s *shell) observe(now time.Time, t *placement.Table) placement.Observed {
	d := s.tending
	o := placement.Observed{
		Nodes: placement.Nodes{}, Absent: map[record.MemberID]time.Duration{}, Steady: map[record.MemberID]time.Duration{},
		Freed: map[record.MemberID]int64{}, Leader: s.p.Leader, Upgrading: meta.Upgrading(t),
		Size: func(tp record.TopicPartition) int64 { return d.size(t, tp) },
		Resting: func(tp record.TopicPartition, m record.MemberID) bool {
			_, cooling := d.cooldowns[partitionOnNode{tp, m}]
			return cooling
		},
	}
	for id, m := range t.Members {
		o.Absent[id] = d.leases.Absent(now, m)
		last, heard := d.states[id]
		if !heard {
			continue
		}
		n := last.node(d.leases.Silent(now, id))
		for lost, on := range d.lost {
			if on == id {
				n.Damaged = append(slices.Clip(n.Damaged), lost)
			}
		}
		o.Nodes[id] = n
		if n.Sound() && !last.soundSince.IsZero() {
			o.Steady[id] = now.Sub(last.soundSince)
		}
	}
	for at, r := range d.cooldowns {
		if _, p, _ := t.Partition(at.tp); len(p.Next) == 0 { // during the move, the planner counts these bytes itself
			o.Freed[at.member] += r.freed
		}
	}
	return o
}

// balance runs the planner. It is called at each heartbeat interval and after each change of the table, such as when a move frees
// its slot.
func (s *shell) balance(now time.Time, t *placement.Table) []step {
	d := s.tending
	if t == d.basis && now.Sub(d.planned) < d.planEvery(t) {
		return nil
	}
	maps.DeleteFunc(d.cooldowns, func(_ partitionOnNode, r cooldown) bool { return !now.Before(r.until) })
	maps.DeleteFunc(d.reasons, func(tp record.TopicPartition, _ string) bool {
		_, p, _ := t.Partition(tp)
		return len(p.Next) == 0
	})
	o := s.observe(now, t)
	d.plan, d.planned, d.basis = placement.PlanBalance(t, o), now, t
	s.transfer(now)
	moves := make([]placement.Move, len(d.plan.Moves))
	for i, m := range d.plan.Moves {
		s.begin(now, t, m)
		moves[i] = m.Move
		if o.Upgrading { // only renewals are planned then, and not every node can keep two copies
			moves[i].Lost, moves[i].Renewed, moves[i].Expected = m.Renewed, nil, nil
		}
	}
	steps := s.movesByTopic(t, moves)
	return steps[:min(len(steps), maxRaised)]
}

// partitionsPerBeat limits how many partitions an idle planner examines per heartbeat interval, on average.
const partitionsPerBeat = 2000

// planEvery returns the minimum interval between two plans for the same table.
func (b *balancing) planEvery(t *placement.Table) time.Duration {
	partitions := 0
	if len(b.plan.Moves)+len(b.plan.Transfers)+len(b.plan.Blocked) == 0 {
		for _, topic := range t.Topics {
			partitions += len(topic.Partitions)
		}
	}
	return placement.Beat/2 + placement.Beat*time.Duration(min(partitions/partitionsPerBeat, 5))
}

// begin records a move that is about to be proposed.
func (s *shell) begin(now time.Time, t *placement.Table, m placement.Planned) {
	d, is := s.tending, stateOf(t, m)
	if m.Reason == placement.ForLeaders {
		d.due[is.Partition] = now
		return
	}
	d.reasons[is.Partition] = m.Reason
	s.p.Logger.Info("replica moves", "topic", t.ByID[m.Topic].Name, "partition", m.Partition, "from", is.From, "to", is.To,
		"reason", m.Reason)
	if !slices.Contains([]string{placement.ForDisk, placement.ForCount, placement.ForBytes}, m.Reason) {
		return
	}
	for _, id := range slices.Concat(is.From, is.To) {
		switch r := (cooldown{until: now.Add(placement.Rest)}); {
		case !slices.Contains(is.To, id):
			r.freed = d.size(t, is.Partition)
			d.cooldowns[partitionOnNode{is.Partition, id}] = r
		case !slices.Contains(is.From, id):
			d.cooldowns[partitionOnNode{is.Partition, id}] = r
		}
	}
}

// transfer moves leadership to preferred replicas that have been eligible for placement.Steady.
func (s *shell) transfer(now time.Time) {
	d := s.tending
	due, left := make(map[record.TopicPartition]time.Time, len(d.plan.Transfers)), maxTransfers
	for _, m := range d.plan.Transfers {
		at, known := d.due[m.Partition]
		if known && !now.Before(at) && d.plan.Waiting == "" && left > 0 {
			s.p.TransferLeader(m.Partition, m.To.ID, "balancer")
			known, left = false, left-1
		}
		due[m.Partition] = at
		if !known {
			due[m.Partition] = now.Add(placement.Steady)
		}
	}
	d.due = due
}

// stateOf describes a planned move.
func stateOf(t *placement.Table, m placement.Planned) MoveState {
	tp := record.TopicPartition{Topic: m.Topic, Partition: m.Partition}
	_, p, _ := t.Partition(tp)
	return MoveState{Partition: tp, From: placement.MembersOf(p.Wished()), To: m.Members, Reason: m.Reason, Bytes: m.Bytes}
}

func (s *shell) describeBalancer(c actors.Context, _ DescribeBalancer) {
	if s.tending == nil || s.p.ChangeReplicas == nil {
		c.Reply(BalancerDescribed{})
		return
	}
	t := s.table()
	o, moving := s.observe(c.Now(), t), s.underWay(c.Now(), t)
	now := placement.PlanBalance(t, o)
	o.DryRun = true
	var planned []MoveState
	for _, m := range placement.PlanBalance(t, o).Moves {
		planned = append(planned, stateOf(t, m))
	}
	c.Reply(BalancerDescribed{
		Waiting: now.Waiting, Moving: first(moving), Planned: first(planned), Blocked: first(now.Blocked),
		MovingTotal: len(moving), PlannedTotal: len(planned), BlockedTotal: len(now.Blocked), Transfers: len(now.Transfers),
	})
}

func (s *shell) alterBalancer(c actors.Context, m AlterBalancer) {
	t, asker := s.table(), c.Asker()
	command, err := s.p.Policy.SetBalancer(m.Change)
	steps := []step{{command: command, err: err}}
	for _, name := range m.Unpin {
		topic, missing := meta.Find(t, meta.TopicRef{Name: name})
		if missing != nil {
			err = missing
			break
		}
		steps = append(steps, step{command: s.p.Policy.Unpin(topic)})
	}
	switch {
	case err != nil:
		c.Reply(err)
		return
	case !t.Joinable() && m.Change.Member == 0:
		c.Reply(fault.New(fault.InvalidRequest, "a node that nobody can join has no balancer").WithHint("start it with --link-listen first"))
		return
	case m.ValidateOnly || !t.Joinable(): // a standalone node has no move to throttle, and earlier builds can still open its directory
		c.Reply(Done{})
		return
	}
	s.propose(c, steps, m.Deadline, func(c actors.Context, steps []step) {
		if i := slices.IndexFunc(steps, func(s step) bool { return s.err != nil }); i >= 0 {
			c.ReplyTo(asker, steps[i].err)
			return
		}
		c.ReplyTo(asker, Done{})
		s.tend(c)
	})
}
