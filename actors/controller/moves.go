package controller

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// How moves are carried out.
const (
	// MaxMoves is how many partitions move at a time. Each copies a whole log, from disks and over links that clients use.
	MaxMoves = 4
	// maxRaised is how many topics get more replicas with one beat. All of them would fill the log with one burst.
	maxRaised = 100
	// askWithin is how long one request for other replicas waits. Copying a log may take longer: then it is asked for
	// again, and the leader has gone on meanwhile.
	askWithin = time.Minute
	// askPause is how long a request that failed rests: most often the log has no leader for a moment.
	askPause = 5 * time.Second
)

// asks are the requests for other replicas, by partition.
type asks map[record.TopicPartition]*replicaAsk

// replicaAsk is one of them. While it is open the leader works on it, or it is being noted in the table that it has.
type replicaAsk struct {
	voters, learners []record.ReplicaID
	number           uint64 // tells the answer from those to requests before
	open, done       bool
	rests            time.Time // until then
}

// asked is the answer.
type asked struct {
	tp     record.TopicPartition
	number uint64
	err    error
}

// waits reports whether the same has been asked for, and there is nothing to do at the moment.
func (a *replicaAsk) waits(now time.Time, voters, learners []record.ReplicaID) bool {
	return a != nil && slices.Equal(a.voters, voters) && slices.Equal(a.learners, learners) && (a.open || now.Before(a.rests))
}

func (a asks) open() (n int) {
	for tp, ask := range a {
		if ask.open && tp != (record.TopicPartition{}) {
			n++
		}
	}
	return n
}

// moveMetadata has the replicas of the metadata log follow the members.
func (s *shell) moveMetadata(c actors.Context, t *placement.Table) {
	if s.p.ChangeReplicas == nil || s.p.MetadataVoters == nil {
		return
	}
	now := slices.Sorted(slices.Values(s.p.MetadataVoters()))
	if len(now) == 0 {
		return // the log has no leader here any more
	}
	voters, learners := placement.MetadataReplicas(t, now, func(m record.MemberID) bool {
		return s.tending.leases.Silent(c.Now(), m) >= placement.LongAway
	})
	a, same := s.tending.asks[record.TopicPartition{}], slices.Equal(now, voters)
	switch {
	case a == nil && same && len(learners) == 0:
	case a != nil && a.done && same && slices.Equal(a.learners, learners):
	case a.waits(c.Now(), voters, learners):
	default:
		s.ask(c, record.TopicPartition{}, voters, learners)
	}
}

// moveReplicas begins what the table wants to live elsewhere, as far as MaxMoves allows.
func (s *shell) moveReplicas(c actors.Context, t *placement.Table) {
	d := s.tending
	if s.p.ChangeReplicas == nil {
		return
	}
	if t != d.seen {
		d.seen, d.moving = t, placement.Moving(t)
		for tp := range d.asks {
			if _, p, _ := t.Partition(tp); len(p.Next) == 0 && tp != (record.TopicPartition{}) {
				delete(d.asks, tp)
			}
		}
	}
	open := d.asks.open()
	for _, tp := range d.moving {
		_, p, _ := t.Partition(tp)
		a, voters := d.asks[tp], idsOf(p.Next)
		if a.waits(c.Now(), voters, nil) {
			continue
		}
		if a == nil || !a.open { // else others are wished for meanwhile: it keeps its place
			if open == MaxMoves {
				continue
			}
			open++
		}
		s.ask(c, tp, voters, nil)
	}
}

func (s *shell) ask(c actors.Context, tp record.TopicPartition, voters, learners []record.ReplicaID) {
	s.lastAsk++
	number, post := s.lastAsk, c.Post()
	s.tending.asks[tp] = &replicaAsk{voters: voters, learners: learners, number: number, open: true}
	s.p.ChangeReplicas(tp, slices.Clone(voters), slices.Clone(learners), c.Now().Add(askWithin), func(err error) {
		post(asked{tp, number, err})
	})
}

func (s *shell) answered(c actors.Context, m asked) {
	if s.tending == nil {
		return
	}
	a := s.tending.asks[m.tp]
	if a == nil || a.number != m.number {
		return // something else was asked for meanwhile
	}
	if m.err != nil || m.tp == (record.TopicPartition{}) {
		a.settle(c.Now(), m.err)
		s.tend(c)
		return
	}
	moved := []step{{command: s.p.Policy.ReplicasMoved(m.tp, a.voters)}}
	s.propose(c, moved, c.Now().Add(tendWithin), func(c actors.Context, steps []step) {
		a.settle(c.Now(), steps[0].err)
		s.tend(c)
	})
}

func (a *replicaAsk) settle(now time.Time, err error) {
	if a.open, a.done = false, err == nil; err != nil {
		a.rests = now.Add(askPause)
	}
}

// raise plans more replicas for topics whose number nobody named. Where there is nothing to do, it looks again when the
// table has changed.
func (s *shell) raise(t *placement.Table) (steps []step) {
	if t == s.tending.raised {
		return nil
	}
	steps = s.movesByTopic(t, placement.Raise(t, s.p.Policy.Defaults))
	if len(steps) == 0 {
		s.tending.raised = t
	}
	return steps[:min(len(steps), maxRaised)]
}

// movesByTopic makes one change for each topic of a plan, whose moves stand together.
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

// replaceMember plans the replicas of a member elsewhere. Where some of it fails, asking again does the rest.
func (s *shell) replaceMember(c actors.Context, m ReplaceMember) {
	asker, t := c.Asker(), s.table()
	if err := placement.CheckReplace(t, m.Old, m.New); err != nil {
		c.Reply(err)
		return
	}
	s.propose(c, s.movesByTopic(t, placement.Replace(t, m.Old, m.New)), m.Deadline, func(c actors.Context, steps []step) {
		for _, err := range errsOf(steps) {
			if err != nil {
				c.ReplyTo(asker, err)
				return
			}
		}
		c.ReplyTo(asker, Done{})
	})
}

func (s *shell) alterReplicas(c actors.Context, m AlterReplicas) {
	table, asker := s.table(), c.Asker()
	twice := repeated(m.Topics, func(r meta.ReplicaChange) any { return r.Topic })
	steps := make([]step, len(m.Topics))
	for i, r := range m.Topics {
		if steps[i].err = twice[r.Topic]; steps[i].err != nil {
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

func idsOf(replicas []placement.Replica) []record.ReplicaID {
	ids := make([]record.ReplicaID, len(replicas))
	for i, r := range replicas {
		ids[i] = r.ID
	}
	return ids
}
