package controller

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Limits of partition reassignment.
const (
	// maxRaised limits how many topics get more replicas per heartbeat interval, to avoid a burst in the metadata log.
	maxRaised = 100
	// replicaRequestTimeout is the timeout of one request to change a partition's replicas. Copying a log may take longer. The
	// request is then repeated, and the leader keeps copying in the meantime.
	replicaRequestTimeout = time.Minute
	// StalledAfter is how long a move may make no progress before it is reported.
	StalledAfter = time.Minute
)

// moveBackoff follows a failed request. Most often the log has no leader for a moment.
var moveBackoff = backoff.Policy{Min: 100 * time.Millisecond, Max: 5 * time.Second}

// replicaRequests holds the requests to change replicas, by partition.
type replicaRequests map[record.TopicPartition]*replicaRequest

// replicaRequest asks a leader to change its replicas. It is open while the leader works on it, and while the result is being
// written to the table.
type replicaRequest struct {
	partition.ChangeMembers
	number     uint64 // distinguishes its response from those to earlier requests
	open, done bool
	delay      time.Duration
	notBefore  time.Time // earliest retry
	err        error     // of the last response

	copied   Copy
	advanced time.Time // when the move began, or last made progress
}

// asked is the response to a replicaRequest.
type asked struct {
	tp     record.TopicPartition
	number uint64
	voters []record.ReplicaID
	err    error
}

// retry is the timer message that ends a request's backoff.
type retry struct{}

// is reports whether m is the same request, ignoring its rate.
func (a *replicaRequest) is(m partition.ChangeMembers) bool {
	return a != nil && slices.Equal(a.Voters, m.Voters) && slices.Equal(a.Learners, m.Learners) && a.Cancel == m.Cancel
}

// waits reports whether the same request has been sent and needs no retry yet.
func (a *replicaRequest) waits(now time.Time, m partition.ChangeMembers) bool {
	return a.is(m) && (a.open && a.Rate == m.Rate || now.Before(a.notBefore))
}

func (a *replicaRequest) advance(now time.Time, is Copy) {
	if is.Done != a.copied.Done {
		a.advanced = now
	}
	a.copied = is
}

// moveMetadata adapts the replicas of the metadata log to the nodes.
func (s *shell) moveMetadata(c actors.Context, t *placement.Table) {
	if s.p.ChangeReplicas == nil || s.p.MetadataVoters == nil {
		return
	}
	voting, _ := s.p.MetadataVoters()
	now := slices.Sorted(slices.Values(voting))
	if len(now) == 0 {
		return // this node no longer leads the log
	}
	voters, learners := placement.MetadataReplicas(t, now, func(m record.MemberID) bool {
		return s.tending.leases.Absent(c.Now(), t.Members[m]) >= placement.LongAway
	})
	a, same := s.tending.replicaRequests[record.TopicPartition{}], slices.Equal(now, voters)
	m := partition.ChangeMembers{Voters: voters, Learners: learners}
	switch {
	case a == nil && same && len(learners) == 0:
	case a != nil && a.done && same && a.is(m):
	case a.waits(c.Now(), m):
	default:
		s.ask(c, record.TopicPartition{}, m)
	}
}

// moveReplicas carries out the moves in the table, as far as the nodes have free slots.
func (s *shell) moveReplicas(c actors.Context, t *placement.Table) {
	d := s.tending
	if s.p.ChangeReplicas == nil {
		return
	}
	if t != d.seen {
		d.seen, d.moving = t, placement.Moving(t)
		for tp := range d.replicaRequests {
			if _, p, _ := t.Partition(tp); len(p.Next) == 0 && tp != (record.TopicPartition{}) {
				delete(d.replicaRequests, tp)
			}
		}
	}
	begun := func(tp record.TopicPartition) bool { return d.replicaRequests[tp] != nil }
	for _, m := range placement.Schedule(t, d.moving, begun, s.leaderOf) {
		_, p, _ := t.Partition(m.Partition)
		want := partition.ChangeMembers{Voters: idsOf(p.Next), Rate: m.Rate}
		if p.Cancelled {
			want = partition.ChangeMembers{Cancel: true}
		}
		if !d.replicaRequests[m.Partition].waits(c.Now(), want) {
			s.ask(c, m.Partition, want)
		}
	}
}

func (s *shell) leaderOf(tp record.TopicPartition) record.MemberID {
	leader, _ := s.p.Leader(tp)
	return leader
}

func (s *shell) ask(c actors.Context, tp record.TopicPartition, m partition.ChangeMembers) {
	s.lastAsk++
	a, post := s.tending.replicaRequests[tp], c.Post()
	if !a.is(m) {
		a = &replicaRequest{advanced: c.Now()}
		s.tending.replicaRequests[tp] = a
	}
	m.Deadline = c.Now().Add(replicaRequestTimeout)
	a.ChangeMembers, a.number, a.open, a.done = m, s.lastAsk, true, false
	number := a.number
	m.Voters, m.Learners = slices.Clone(m.Voters), slices.Clone(m.Learners)
	s.p.ChangeReplicas(tp, m, func(voters []record.ReplicaID, err error) { post(asked{tp, number, voters, err}) })
}

func (s *shell) answered(c actors.Context, m asked) {
	if s.tending == nil {
		return
	}
	a := s.tending.replicaRequests[m.tp]
	if a == nil || a.number != m.number {
		return // a newer request has replaced this one
	}
	if m.err != nil || m.tp == (record.TopicPartition{}) {
		s.settleRequest(c, a, m.err)
		return
	}
	moved := s.p.Policy.ReplicasMoved(m.tp, a.Voters)
	if a.Cancel {
		moved = s.p.Policy.MoveCancelled(m.tp, m.voters)
	}
	s.propose(c, []step{{command: moved}}, c.Now().Add(tendWithin), func(c actors.Context, steps []step) {
		s.settleRequest(c, a, steps[0].err)
	})
}

func (s *shell) settleRequest(c actors.Context, a *replicaRequest, err error) {
	a.open, a.done, a.err = false, err == nil, err
	if err != nil {
		a.delay = moveBackoff.Next(a.delay)
		a.notBefore = c.Now().Add(a.delay)
		c.After(a.delay, retry{})
	}
	s.tend(c)
}

// underWay describes the moves of the table.
func (s *shell) underWay(now time.Time, t *placement.Table) (all []MoveState) {
	d := s.tending
	for _, tp := range d.moving {
		_, p, _ := t.Partition(tp)
		if len(p.Next) == 0 {
			continue
		}
		m := MoveState{
			Partition: tp, From: placement.MembersOf(p.Replicas), To: placement.MembersOf(p.Next), Reason: d.reasons[tp], Bytes: d.size(t, tp),
		}
		a := d.replicaRequests[tp]
		if a != nil {
			m.Done, m.Total, m.Stalled = a.copied.Done, a.copied.Total, now.Sub(a.advanced) >= StalledAfter
		}
		away := slices.IndexFunc(p.Incoming(), func(r placement.Replica) bool { return t.Members[r.Member].Away })
		switch {
		case s.leaderOf(tp) == 0:
			m.Waits = "the partition has no leader"
		case p.Cancelled:
			m.Waits = "it is being cancelled"
		case away >= 0:
			m.Waits = fmt.Sprintf("node %d is away", p.Incoming()[away].Member)
			m.Stalled = d.leases.Absent(now, t.Members[p.Incoming()[away].Member]) >= StalledAfter
		case a == nil:
			m.Waits = "other moves go first"
		case m.Stalled && fault.CodeOf(a.err) == fault.CorruptRecord: // see repair.Service.Guard
			m.Waits = "no replica that would stay is reachable, intact and caught up"
		case m.Stalled:
			m.Waits = "its new replicas do not take the log"
		}
		all = append(all, m)
	}
	return all
}

// raise plans more replicas for topics that use the default replication factor. If there is nothing to do, it checks again only
// after the table has changed.
func (s *shell) raise(_ time.Time, t *placement.Table) (steps []step) {
	if t == s.tending.raised {
		return nil
	}
	steps = s.movesByTopic(t, placement.Raise(t, s.p.Policy.Defaults))
	if len(steps) == 0 {
		s.tending.raised = t
	}
	return steps[:min(len(steps), maxRaised)]
}

// movesByTopic makes one change per topic. The moves of a topic must be adjacent.
func (s *shell) movesByTopic(t *placement.Table, moves []placement.Move) (steps []step) {
	for len(moves) > 0 {
		n := slices.IndexFunc(moves, func(m placement.Move) bool { return m.Topic != moves[0].Topic })
		if n < 0 {
			n = len(moves)
		}
		steps = append(steps, step{command: s.p.Policy.MoveReplicas(t.ByID[moves[0].Topic], moves[:n], false)})
		moves = moves[n:]
	}
	return steps
}

func (s *shell) alterReplicas(c actors.Context, m AlterReplicas) {
	table, asker := s.table(), c.Asker()
	twice := repeated(m.Topics, func(r meta.ReplicaChange) any { return r.Topic })
	steps := make([]step, len(m.Topics))
	for i, r := range m.Topics {
		steps[i].err = twice[r.Topic]
		if steps[i].err != nil {
			continue
		}
		command, err := s.p.Policy.AlterReplicas(table, r)
		steps[i].err = err
		if !m.ValidateOnly {
			steps[i].command = command
		}
	}
	s.propose(c, steps, m.Deadline, func(c actors.Context, steps []step) {
		c.ReplyTo(asker, ReplicasAltered{errsOf(steps)})
		s.tend(c)
	})
}

// cancelling is a request that gets its response only when the cancelled moves have ended, because callers often reassign the
// same partitions at once.
type cancelling struct {
	asker      actors.Asker
	answer     ReplicasAltered
	partitions []record.TopicPartition
	until      time.Time
}

// cancelWithin limits that wait. A partition without a leader takes longer.
const cancelWithin = 3 * time.Second

// reassign proposes one change per topic, without the partitions that are rejected.
func (s *shell) reassign(c actors.Context, m Reassign) {
	t, errs := s.table(), make([]error, len(m.Partitions))
	plans := map[string]map[record.Partition][]record.MemberID{}
	wait, check := cancelling{asker: c.Asker(), answer: ReplicasAltered{errs}}, placement.NewReassigner(t)
	for i, r := range m.Partitions {
		topic, err := meta.Find(t, meta.TopicRef{Name: r.Topic})
		errs[i] = err
		if err == nil && r.Members != nil {
			errs[i] = check(topic, r.Partition, r.Members)
		}
		if errs[i] != nil {
			continue
		}
		if plans[r.Topic] == nil {
			plans[r.Topic] = map[record.Partition][]record.MemberID{}
		}
		plans[r.Topic][r.Partition] = r.Members
		wait.partitions = append(wait.partitions, record.TopicPartition{Topic: topic.ID, Partition: r.Partition})
	}
	topics := slices.Sorted(maps.Keys(plans))
	steps := make([]step, len(topics))
	for i, name := range topics {
		steps[i].command, steps[i].err = s.p.Policy.AlterReplicas(t, meta.ReplicaChange{Topic: name, Assignment: plans[name]})
	}
	s.propose(c, steps, m.Deadline, func(c actors.Context, steps []step) {
		for i, r := range m.Partitions {
			if at, ok := slices.BinarySearch(topics, r.Topic); ok && errs[i] == nil {
				errs[i] = steps[at].err
			}
		}
		if s.tending == nil {
			c.ReplyTo(wait.asker, wait.answer)
			return
		}
		wait.until = c.Now().Add(cancelWithin)
		s.tending.cancelling = append(s.tending.cancelling, wait)
		s.tend(c)
	})
}

func (s *shell) answerCancels(c actors.Context, t *placement.Table) {
	s.tending.cancelling = slices.DeleteFunc(s.tending.cancelling, func(w cancelling) bool {
		if c.Now().Before(w.until) && slices.ContainsFunc(w.partitions, func(tp record.TopicPartition) bool {
			_, p, _ := t.Partition(tp)
			return p.Cancelled
		}) {
			return false
		}
		c.ReplyTo(w.asker, w.answer)
		return true
	})
}

func idsOf(replicas []placement.Replica) []record.ReplicaID {
	ids := make([]record.ReplicaID, len(replicas))
	for i, r := range replicas {
		ids[i] = r.ID
	}
	return ids
}
