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

// tendWithin is the timeout of a change that the controller proposes by itself. A failed change is proposed again.
const tendWithin = 10 * time.Second

// look is the controller's periodic timer message.
type look struct{}

// tending is the state of the controller's background maintenance. It is nil on a standalone node.
type tending struct {
	leases          *placement.Leases
	states          map[record.MemberID]lastBeat // each node's last heartbeat
	busy            bool                         // its own proposals are in flight
	seen            *placement.Table             // the table that moving was read from
	moving          []record.TopicPartition
	replicaRequests replicaRequests
	raised          *placement.Table // a table in which no topic lacks replicas

	balancing
	cancelling []cancelling
}

// lastBeat is a node's last heartbeat and its arrival time.
type lastBeat struct {
	Here
	at         time.Time
	soundSince time.Time // healthy since then, in this process; zero: unhealthy
	fullAt     time.Time // of its last heartbeat without room on the disk
}

// clock estimates the node's current time. It adds the elapsed monotonic time, because the controller's wall clock may have been
// set.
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
			c.ReplyTo(asker, fault.New(fault.NotController, "the new node is not in the metadata yet").WithHint("retry"))
			return
		}
		c.ReplyTo(asker, Joined{Cluster: t.ClusterID, Member: member.ID, Metadata: member.Metadata})
		s.tend(c) // the node cannot start before it receives the metadata log
	})
}

func (s *shell) register(c actors.Context, m RegisterMember) {
	command, err := s.p.Policy.RegisterMember(s.table(), placement.Member{
		ID: m.ID, Address: m.Address, Rack: m.Rack, Link: m.Link, GRPC: m.GRPC, Metadata: m.Metadata,
		Start: m.Start, Life: m.Life, Newest: m.Newest, Listeners: m.Listeners,
	})
	if s.tending != nil && err == nil {
		s.tending.leases.Heard(c.Now(), m.ID) // otherwise it would be marked as away before its first heartbeat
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

// hear records a node's heartbeat.
func (d *tending) hear(now time.Time, m Here) {
	was := d.states[m.Member]
	is := lastBeat{Here: m, at: now, fullAt: was.fullAt}
	if m.FreeBytes < placement.RoomToLead {
		is.fullAt = now
	}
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

// node converts the heartbeat for the planners.
func (b lastBeat) node(silent time.Duration) placement.Node {
	return NodeOf(MemberState{Silent: silent, FreeBytes: b.FreeBytes, Report: b.Report})
}

// NodeOf converts a node's state for the planners.
func NodeOf(s MemberState) placement.Node {
	n := placement.Node{FreeBytes: s.FreeBytes, Silent: s.Silent, Reported: s.Report != nil}
	if n.Reported {
		n.Report = *s.Report
	}
	return n
}

// noteDamage records a damaged replica for the next plan. It serves nodes whose build sends no Report.
func (s *shell) noteDamage(c actors.Context, m RenewReplica) {
	for _, r := range s.table().ReplicasOfLog(m.Partition) {
		if d := s.tending; d != nil && r.ID == m.Replica {
			d.lost[r.ID] = r.Member
		}
	}
	c.Reply(Done{})
}

// quorum returns the voters of the metadata log, and those of them that are in sync.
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

// maxListed limits the stalled and blocked moves in each heartbeat response.
const maxListed = 20

// listMembers responds with what this controller knows of the nodes.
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

// watch starts the background maintenance once other nodes can join the cluster.
func (s *shell) watch(c actors.Context) {
	if s.tending == nil && s.table().Joinable() {
		s.tending = &tending{
			leases: placement.NewLeases(c.Now()), states: map[record.MemberID]lastBeat{}, replicaRequests: replicaRequests{},
			balancing: newBalancing(),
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

// tend does the background maintenance. It marks nodes as away, adapts the replicas of the metadata log to the nodes, removes
// nodes that have left, adds replicas when the default replication factor rises, runs the balancer, and carries out moves.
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
			if s.table() != t && errors.Join(errsOf(steps)...) == nil { // otherwise the next heartbeat interval decides again
				s.tend(c)
			}
		})
	}
}
