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

// tendWithin is how long a change may take that the controller makes by itself. It makes it again if need be.
const tendWithin = 10 * time.Second

// look is the controller's own beat.
type look struct{}

// tending is what the controller does by itself in a cluster that others can join. It is nil where nobody can.
type tending struct {
	leases *placement.Leases
	states map[record.MemberID]lastBeat // what each said last
	busy   bool                         // changes of its own are on their way
	seen   *placement.Table             // the table that moving was read from
	moving []record.TopicPartition
	asks   asks
	raised *placement.Table // nothing in it lacks replicas
}

// lastBeat is what a member said, and when.
type lastBeat struct {
	Here
	at time.Time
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
		Start: m.Start, Life: m.Life, Newest: m.Newest,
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
		s.tending.states[m.Member] = lastBeat{m, c.Now()}
	}
	s.listMembers(c)
}

// listMembers tells what this controller has heard of the members.
func (s *shell) listMembers(c actors.Context) {
	var listed MembersListed
	if d := s.tending; d != nil {
		for _, id := range slices.Sorted(maps.Keys(d.states)) {
			last, now := d.states[id], c.Now()
			listed.Members = append(listed.Members, MemberState{
				Member: id, FreeBytes: last.FreeBytes, Ahead: last.clock(now).Sub(now), Silent: d.leases.Silent(now, id),
			})
		}
	}
	c.Reply(listed)
}

// watch begins to tend the cluster once others can join it.
func (s *shell) watch(c actors.Context) {
	if s.tending == nil && s.table().Joinable() {
		s.tending = &tending{leases: placement.NewLeases(c.Now()), states: map[record.MemberID]lastBeat{}, asks: asks{}}
		c.After(placement.Beat, look{})
	}
}

func (s *shell) look(c actors.Context) {
	if !s.table().Joinable() {
		s.tending = nil
		return
	}
	s.tend(c)
	c.After(placement.Beat, look{})
}

// tend does what the table and the members ask for: it says who is away, has the replicas of the metadata log follow the
// members, plans more replicas when the default goes up, and carries out moves.
func (s *shell) tend(c actors.Context) {
	d := s.tending
	if d == nil {
		return
	}
	t := s.table()
	s.moveMetadata(c, t)
	s.moveReplicas(c, t)
	if d.busy {
		return
	}
	var steps []step
	for _, m := range d.leases.Marks(c.Now(), t) {
		steps = append(steps, step{command: s.p.Policy.MarkMember(m.Member, m.Away)})
	}
	if len(steps) == 0 && s.p.ChangeReplicas != nil {
		steps = s.raise(t)
	}
	if len(steps) > 0 {
		d.busy = true
		s.propose(c, steps, c.Now().Add(tendWithin), func(c actors.Context, _ []step) {
			d.busy = false // what was refused is decided again with the next beat
		})
	}
}
