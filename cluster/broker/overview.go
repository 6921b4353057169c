package broker

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Overview is how the members of a cluster are. Package health judges it.
type Overview struct {
	Cluster
	States     []MemberState    // beside Cluster.Members
	Partitions int              // of all topics
	Troubled   []PartitionState // the first mostTroubled
	InTrouble  int              // partitions, with those that Troubled leaves out
	Err        error            // why the controller has not said what it has heard of the members

	Offline, UnderReplicated, Damaged, Moving int // partitions
	Lost                                      int // those of Damaged that have no whole replica

	Fragile  Topics             // that stop when one node fails, however well all are
	OneRack  Topics             // with the majority of a partition in one rack, of several
	Cut      [2]record.MemberID // two members that do not reach each other; zero for none
	Balancer placement.Balancer
	Earlier  bool // it comes from a node of release 0.2.0, which tells little of all this

	Stalled, Blocked           []Move // the first of those that make no progress, and of those that cannot begin
	StalledTotal, BlockedTotal int
}

// Only takes out the names of topics that somebody may not see. Their counts stay.
func (o *Overview) Only(sees func(topic string) bool) {
	hidden := func(topic string) bool { return !sees(topic) }
	hiddenMove := func(m Move) bool { return !sees(m.Topic) }
	o.Troubled = slices.DeleteFunc(o.Troubled, func(p PartitionState) bool { return !sees(p.Topic) })
	o.Fragile.Names, o.OneRack.Names = slices.DeleteFunc(o.Fragile.Names, hidden), slices.DeleteFunc(o.OneRack.Names, hidden)
	o.Stalled, o.Blocked = slices.DeleteFunc(o.Stalled, hiddenMove), slices.DeleteFunc(o.Blocked, hiddenMove)
	for i := range o.States {
		if is := &o.States[i]; is.Critical > 0 && !sees(is.FirstCritical.Topic) {
			is.FirstCritical = PartitionName{}
		}
	}
}

// Topics counts topics, and names the first mostTroubled.
type Topics struct {
	Names []string
	Total int
}

func (t *Topics) add(name string) {
	t.Total++
	if t.Total <= mostTroubled {
		t.Names = append(t.Names, name)
	}
}

// mostTroubled is how many partitions an Overview names.
const mostTroubled = 1000

// MemberState is how one member is. Silent, since it was heard of, and FreeBytes are -1 where that is not known.
type MemberState struct {
	Silent    time.Duration
	FreeBytes int64
	Ahead     time.Duration // of its clock before the controller's
	Leads     int           // partitions
	Replicas  int
	Tasks     int

	Report     *placement.Report // nil where it has sent none
	Unanswered bool              // it was asked for this Overview, in vain
	Votes      bool              // about the metadata
	InSync     bool              // with the metadata, where it votes

	Critical      int           // partitions that take no writes without it
	FirstCritical PartitionName // of those
}

// PartitionState is a partition without a leader, with members that do not keep up with it, with damaged replicas, or with replicas on
// their way.
type PartitionState struct {
	PartitionName
	Leader   record.MemberID // 0: none
	Replicas []record.MemberID
	Behind   []record.MemberID
	Damaged  []record.MemberID
	Moving   bool
}

// How long an Overview waits: for the controller, which may be what is missing, and for the other members.
const (
	controllerPatience = 2 * time.Second
	probePatience      = time.Second
)

// Overview implements Port. It asks each member, beside the controller: one that has died a moment ago still has a recent beat.
func (b *Broker) Overview(who Who, deadline time.Time, done func(Overview)) {
	within := func(patience time.Duration) time.Time {
		return slices.MinFunc([]time.Time{deadline, b.c.Now().Add(patience)}, time.Time.Compare)
	}
	ask(b, within(controllerPatience), controller.ListMembers{}, func(heard controller.MembersListed, err error) {
		b.probeAll(b.Table().MembersByID(), controller.Probe{}, within(probePatience), func(probed map[record.MemberID]probed) {
			done(b.overview(who, heard, err, probed))
		})
	})
}

// OverviewBy is an Overview from what the controller has said last, or why it has not. It asks nobody.
func (b *Broker) OverviewBy(who Who, heard controller.MembersListed, err error, own controller.Probed) Overview {
	return b.overview(who, heard, err, map[record.MemberID]probed{b.c.Self: {Probed: own}})
}

// probed is the answer of one member.
type probed struct {
	controller.Probed
	err error
}

// probeAll asks those of some members that are not away, side by side.
func (b *Broker) probeAll(members []*placement.Member, p controller.Probe, deadline time.Time, done func(map[record.MemberID]probed)) {
	members = slices.DeleteFunc(slices.Clone(members), func(m *placement.Member) bool { return m.Away && m.ID != b.c.Self })
	if b.c.Probe == nil || len(members) == 0 {
		done(nil)
		return
	}
	answers := make([]probed, len(members))
	var left atomic.Int64
	left.Store(int64(len(members)))
	for i, m := range members {
		b.c.Probe(m.ID, p, deadline, func(a controller.Probed, err error) {
			answers[i] = (probed{a, err})
			if left.Add(-1) > 0 {
				return
			}
			all := map[record.MemberID]probed{}
			for i, m := range members {
				all[m.ID] = answers[i]
			}
			done(all)
		})
	}
}

func (b *Broker) overview(who Who, heard controller.MembersListed, err error, probes map[record.MemberID]probed) Overview {
	t := b.Table()
	s := &survey{t: t, nodes: placement.Nodes{}, states: map[record.MemberID]*MemberState{}, Overview: Overview{
		Cluster: Cluster{ID: t.ClusterID, Self: b.c.Self, Controller: b.controller(), Members: t.MembersByID()}, Err: err,
		Balancer: t.Balancer, StalledTotal: heard.StalledTotal, BlockedTotal: heard.BlockedTotal,
		Stalled: movesOf(t, heard.Stalled), Blocked: blockedOf(t, heard.Blocked),
	}}
	if heard.Voters == nil { // a member alone, or a controller of release 0.2.0
		heard.Voters = b.Quorum(who).Voters
		heard.InSync = heard.Voters
	}
	s.States = make([]MemberState, len(s.Members))
	for i, m := range s.Members {
		s.member(&s.States[i], m, heard, probes)
	}
	if from, to, cut := s.nodes.Cut(t); cut {
		s.Cut = [2]record.MemberID{from, to}
	}
	for _, topic := range t.TopicsByName() {
		s.topic(topic, b.LeaderOfLog)
	}
	for _, a := range t.Apps {
		for _, task := range a.Tasks {
			if is := s.states[task.Member]; is != nil {
				is.Tasks++
			}
		}
	}
	return s.Overview
}

// survey is an Overview that is being made.
type survey struct {
	Overview
	t      *placement.Table
	nodes  placement.Nodes
	states map[record.MemberID]*MemberState
}

func (s *survey) member(is *MemberState, m *placement.Member, heard controller.MembersListed, probes map[record.MemberID]probed) {
	s.states[m.ID], is.Silent, is.FreeBytes = is, -1, -1
	if at := slices.IndexFunc(heard.Members, func(h controller.MemberState) bool { return h.Member == m.ID }); at >= 0 {
		h := heard.Members[at]
		is.Silent, is.FreeBytes, is.Ahead, is.Report = h.Silent, h.FreeBytes, h.Ahead, h.Report
	}
	switch p, asked := probes[m.ID]; {
	case asked && p.err == nil:
		is.FreeBytes, is.Report = p.FreeBytes, &p.Report
	case asked:
		// One that tells the controller that it does not reach this member is behind a cut link, and not dead.
		cut := is.Report != nil && is.Silent >= 0 && is.Silent < placement.Quiet && !slices.Contains(is.Report.Peers, s.Self)
		is.Unanswered = !cut && fault.CodeOf(p.err) != fault.UnsupportedVersion
	}
	if is.FreeBytes >= 0 {
		n := controller.NodeOf(controller.MemberState{Silent: max(is.Silent, 0), FreeBytes: is.FreeBytes, Report: is.Report})
		if is.Unanswered || m.Away {
			n.Silent = max(n.Silent, placement.Quiet)
		}
		s.nodes[m.ID] = n
	}
	is.Votes = slices.Contains(heard.Voters, m.ID)
	is.InSync = is.Votes && s.stores(m.ID) && (len(heard.Voters) == 1 || m.ID == s.Controller || slices.Contains(heard.InSync, m.ID))
}

// stores reports whether a member can acknowledge a write, as far as is known.
func (s *survey) stores(m record.MemberID) bool {
	n, heard := s.nodes[m]
	return s.states[m] != nil && !s.t.Members[m].Away && !s.states[m].Unanswered && (!heard || n.Sound())
}

func (s *survey) topic(t *placement.Topic, leaderOf func(record.TopicPartition) (record.MemberID, []record.MemberID)) {
	var fragile, oneRack bool
	for n, p := range t.Partitions {
		is := PartitionState{PartitionName: PartitionName{t.Name, record.Partition(n)}, Moving: len(p.Next) > 0}
		var inSync []record.MemberID
		is.Leader, inSync = leaderOf(record.TopicPartition{Topic: t.ID, Partition: is.Partition})
		voters := p.Replicas
		if slices.ContainsFunc(p.Incoming(), func(r placement.Replica) bool {
			return slices.Contains(inSync, r.Member) && !slices.Contains(placement.MembersOf(p.Replicas), r.Member)
		}) {
			voters = p.Next // the move is all but over
		}
		need := max(len(voters)/2+1, min(t.Config.MinInsync, len(voters)))
		fragile, oneRack = fragile || need == len(voters) && !is.Moving, oneRack || s.t.InOneRack(placement.MembersOf(p.Wished()))
		s.replicas(&is, p, voters, inSync, need)
		s.Partitions++
		if s.states[is.Leader] != nil {
			s.states[is.Leader].Leads++
		}
		s.Count(is)
	}
	if fragile && len(s.Members) > 1 {
		s.Fragile.add(t.Name)
	}
	if oneRack {
		s.OneRack.add(t.Name)
	}
}

// replicas says how those of a partition are, and which members it cannot do without. need is how many must take a write.
func (s *survey) replicas(is *PartitionState, p placement.Partition, voters []placement.Replica, inSync []record.MemberID, need int) {
	for _, r := range p.All() {
		if !slices.Contains(is.Replicas, r.Member) {
			is.Replicas = append(is.Replicas, r.Member)
			s.states[r.Member].Replicas++
		}
		if s.nodes.Damaged(r) {
			is.Damaged = append(is.Damaged, r.Member)
		}
	}
	var live, whole []record.MemberID
	for _, r := range voters {
		switch {
		case is.Leader == 0:
		case !slices.Contains(inSync, r.Member) || !s.stores(r.Member) || slices.Contains(s.nodes[r.Member].Failed, r.ID):
			is.Behind = append(is.Behind, r.Member)
		case s.nodes.Damaged(r):
			live = append(live, r.Member)
		default:
			live, whole = append(live, r.Member), append(whole, r.Member)
		}
	}
	for _, m := range live {
		if len(live) <= need || len(whole) == 1 && whole[0] == m {
			s.states[m].Critical++
			if s.states[m].Critical == 1 {
				s.states[m].FirstCritical = is.PartitionName
			}
		}
	}
}

// Count takes in a partition, if something is the matter with it.
func (o *Overview) Count(is PartitionState) {
	if len(is.Damaged) > 0 && len(is.Damaged) >= len(is.Replicas) {
		o.Lost++
	}
	troubled := false
	for _, c := range []struct {
		so    bool
		count *int
	}{{is.Leader == 0, &o.Offline}, {len(is.Behind) > 0, &o.UnderReplicated}, {len(is.Damaged) > 0, &o.Damaged}, {is.Moving, &o.Moving}} {
		if c.so {
			*c.count++
			troubled = true
		}
	}
	if troubled {
		o.InTrouble++
		if o.InTrouble <= mostTroubled {
			o.Troubled = append(o.Troubled, is)
		}
	}
}
