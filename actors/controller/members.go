package controller

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// tendWithin is how long a change may take that the controller makes by itself. It makes it again if need be.
const tendWithin = 10 * time.Second

// look is the controller's own beat.
type look struct{}

// tending is what the controller does by itself in a cluster that others can join. It is nil where nobody can.
type tending struct {
	leases          *placement.Leases
	states          map[record.MemberID]lastBeat // what each said last
	busy            bool                         // changes of its own are on their way
	seen            *placement.Table             // the table that moving was read from
	moving          []record.TopicPartition
	replicaRequests replicaRequests
	raised          *placement.Table // nothing in it lacks replicas

	balancing
	cancelling []cancelling
}

// lastBeat is what a member said, and when.
type lastBeat struct {
	Here
	at         time.Time
	soundSince time.Time // in this run of it; zero while it is not sound
}

// clock is what the member's clock says by now. It goes by the time that has passed: the clock here may have been set.
func (b lastBeat) clock(now time.Time) time.Time { return time.UnixMilli(b.ClockMs).Add(now.Sub(b.at)) }

func (s *shell) join(c actors.Context, m JoinCluster) {
	asker := c.Asker()
	command, err := s.p.Policy.JoinMember(s.table(), m.Directory, m.Link, m.Newest)
	s.propose(c, []step{{command: command, err: err}}, m.Deadline, func(c actors.Context, steps []step) {
		if err := steps[0].err; err != nil {
			c.ReplyTo(asker, err)
			return
		}
		t := s.table()
		member, ok := t.ByDirectory(m.Directory)
		if !ok {
			c.ReplyTo(asker, fault.New(fault.NotController, "the new member is not in the table yet").WithHint("ask again"))
			return
		}
		c.ReplyTo(asker, Joined{Cluster: t.ClusterID, Member: member.ID, Metadata: member.Metadata})
		s.tend(c) // it cannot begin before it gets the metadata log
	})
}

func (s *shell) register(c actors.Context, m RegisterMember) {
	command, err := s.p.Policy.RegisterMember(s.table(), placement.Member{
		ID: m.ID, Address: m.Address, Rack: m.Rack, Link: m.Link, GRPC: m.GRPC, Metadata: m.Metadata,
		Start: m.Start, Life: m.Life, Newest: m.Newest, Listeners: m.Listeners,
	})
	if s.tending != nil && err == nil {
		s.tending.leases.Heard(c.Now(), m.ID) // else it would be away before it can say that it is here
	}
	s.single(c, m.Deadline)(command, err)
}

func (s *shell) here(c actors.Context, m Here) {
	if err := meta.CheckLife(s.table(), m.Member, m.Start, m.Life); err != nil {
		c.Reply(err)
		return
	}
	if s.watch(c); s.tending != nil {
		s.tending.leases.Heard(c.Now(), m.Member)
		s.tending.hear(c.Now(), m)
	}
	s.listMembers(c)
}

// hear takes in a beat.
func (d *tending) hear(now time.Time, m Here) {
	was := d.states[m.Member]
	is := lastBeat{Here: m, at: now}
	if is.node(0).Sound() {
		is.soundSince = now
	}
	if was.Life == m.Life {
		if is.Sizes == nil {
			is.Sizes = was.Sizes
		}
		if !is.soundSince.IsZero() && !was.soundSince.IsZero() && now.Sub(was.at) < placement.Quiet {
			is.soundSince = was.soundSince
		}
	}
	d.states[m.Member] = is
	for _, is := range m.Copies {
		if a := d.replicaRequests[is.Partition]; a != nil {
			a.advance(now, is)
		}
	}
}

// node is the member as planners see it.
func (b lastBeat) node(silent time.Duration) placement.Node {
	return NodeOf(MemberState{Silent: silent, FreeBytes: b.FreeBytes, Report: b.Report})
}

// NodeOf is a member as planners see it.
func NodeOf(s MemberState) placement.Node {
	n := placement.Node{FreeBytes: s.FreeBytes, Silent: s.Silent, Reported: s.Report != nil}
	if n.Reported {
		n.Report = *s.Report
	}
	return n
}

// noteDamage leaves the replica of a member that sends no Report to the next plan.
func (s *shell) noteDamage(c actors.Context, m RenewReplica) {
	for _, r := range s.table().ReplicasOfLog(m.Partition) {
		if d := s.tending; d != nil && r.ID == m.Replica {
			d.lost[r.ID] = r.Member
		}
	}
	c.Reply(Done{})
}

// quorum tells which members vote about the metadata, and which of them keep up.
func (s *shell) quorum() (voters, inSync []record.MemberID) {
	if s.p.MetadataVoters == nil {
		return nil, nil
	}
	voting, keepUp := s.p.MetadataVoters()
	for _, m := range s.table().MembersByID() {
		if slices.Contains(voting, m.Metadata) {
			voters = append(voters, m.ID)
		}
		if slices.Contains(keepUp, m.Metadata) {
			inSync = append(inSync, m.ID)
		}
	}
	return voters, inSync
}

// maxListed is how many stalled and blocked moves the answer to each beat names.
const maxListed = 20

// listMembers tells what this controller has heard of the members.
func (s *shell) listMembers(c actors.Context) {
	var listed MembersListed
	if d := s.tending; d != nil {
		for _, id := range slices.Sorted(maps.Keys(d.states)) {
			last, now := d.states[id], c.Now()
			listed.Members = append(listed.Members, MemberState{
				Member: id, FreeBytes: last.FreeBytes, Ahead: last.clock(now).Sub(now), Silent: d.leases.Silent(now, id),
				Report: last.Report,
			})
		}
		listed.Voters, listed.InSync = s.quorum()
		listed.Stalled, listed.StalledTotal = d.stalled[:min(len(d.stalled), maxListed)], len(d.stalled)
		listed.Blocked, listed.BlockedTotal = d.plan.Blocked[:min(len(d.plan.Blocked), maxListed)], len(d.plan.Blocked)
	}
	c.Reply(listed)
}

// watch begins to tend the cluster once others can join it.
func (s *shell) watch(c actors.Context) {
	if s.tending == nil && s.table().Joinable() {
		s.tending = &tending{
			leases: placement.NewLeases(c.Now()), states: map[record.MemberID]lastBeat{}, replicaRequests: replicaRequests{}, balancing: newBalancing(),
		}
		c.After(placement.Beat, look{})
	}
}

func (s *shell) look(c actors.Context) {
	if !s.table().Joinable() {
		s.tending = nil
		return
	}
	s.tend(c)
	s.tending.stalled = slices.DeleteFunc(s.underWay(c.Now(), s.table()), func(m MoveState) bool { return !m.Stalled })
	c.After(placement.Beat, look{})
}

// tend does what the table and the members ask for: it says who is away, has the replicas of the metadata log follow the
// members, removes those that have left, plans more replicas when the default goes up, runs the balancer, and carries out moves.
func (s *shell) tend(c actors.Context) {
	d := s.tending
	if d == nil {
		return
	}
	t := s.table()
	s.moveMetadata(c, t)
	s.moveReplicas(c, t)
	s.answerCancels(c, t)
	if d.busy {
		return
	}
	var steps []step
	for _, m := range d.leases.Marks(c.Now(), t) {
		since := c.Now().Add(-d.leases.Silent(c.Now(), m.Member))
		steps = append(steps, step{command: s.p.Policy.MarkMember(m.Member, m.Away, since.UnixMilli())})
	}
	for _, plan := range []func(time.Time, *placement.Table) []step{s.retire, s.raise, s.balance} {
		if len(steps) == 0 && s.p.ChangeReplicas != nil {
			steps = plan(c.Now(), t)
		}
	}
	if len(steps) > 0 {
		d.busy = true
		s.propose(c, steps, c.Now().Add(tendWithin), func(c actors.Context, steps []step) {
			d.busy = false
			if s.table() != t && errors.Join(errsOf(steps)...) == nil { // else it is decided again with the next beat
				s.tend(c)
			}
		})
	}
}
