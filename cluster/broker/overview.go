package broker

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Overview is the state of the nodes and partitions of a cluster. Package health evaluates it.
type Overview struct {
	Cluster
	States     []MemberState    // parallel to Cluster.Members
	Partitions int              // of all topics
	Troubled   []PartitionState // the first maxTroubled
	InTrouble  int              // unhealthy partitions, including those that Troubled omits
	Err        error            // why the controller's view of the nodes is missing

	Offline, UnderReplicated, Damaged, Moving int // partitions
	Lost                                      int // damaged partitions without an intact replica
	Unwritable                                int // partitions with a leader, and too few nodes that can store a write

	// StoreProblem is why the object store has not answered this node just now. It is asked only if streams depend on it.
	StoreProblem string
	// BackupsInStore is true if scheduled backups go to the bucket or folder of tiered topics.
	BackupsInStore bool `json:"-"`
	// AloneOf is the number of addresses in this node's setting join, if there are several and the cluster never had another node.
	AloneOf int `json:",omitzero"`

	Restoring Topics             `json:",omitzero"` // they serve nothing yet, and are in no other count
	Reduced   Topics             `json:",omitzero"` // topics that lack replicas which they had before a restore or a recovery
	Fragile   Topics             // other topics that one node failure would stop, even with all nodes healthy
	OneRack   Topics             // topics with a partition's majority in one of several racks
	Cut       [2]record.MemberID // two nodes that cannot reach each other; zero for none
	Balancer  placement.Balancer
	Upgrade   Upgrade
	Earlier   bool // from a node of release 0.2.0, which fills few of these fields

	Stalled, Blocked           []Move // the first moves that make no progress, and the first that cannot start
	StalledTotal, BlockedTotal int

	Losses      []Loss `json:",omitzero"` // the newest that are not acknowledged
	LossesTotal int    `json:",omitzero"`
}

// Only removes the names of topics that the caller may not see. The counts stay.
func (o *Overview) Only(sees func(topic string) bool) {
	hidden := func(topic string) bool { return !sees(topic) }
	hiddenMove := func(m Move) bool { return !sees(m.Topic) }
	o.Troubled = slices.DeleteFunc(o.Troubled, func(p PartitionState) bool { return !sees(p.Topic) })
	o.Losses = slices.DeleteFunc(o.Losses, func(l Loss) bool { return !sees(l.Topic) })
	o.Restoring.Names, o.Reduced.Names = slices.DeleteFunc(o.Restoring.Names, hidden), slices.DeleteFunc(o.Reduced.Names, hidden)
	o.Fragile.Names, o.OneRack.Names = slices.DeleteFunc(o.Fragile.Names, hidden), slices.DeleteFunc(o.OneRack.Names, hidden)
	o.Stalled, o.Blocked = slices.DeleteFunc(o.Stalled, hiddenMove), slices.DeleteFunc(o.Blocked, hiddenMove)
	for i := range o.States {
		if is := &o.States[i]; is.Critical > 0 && !sees(is.FirstCritical.Topic) {
			is.FirstCritical = PartitionName{}
		}
	}
}

// Topics counts topics, and names the first maxTroubled.
type Topics struct {
	Names []string
	Total int
}

func (t *Topics) add(name string) {
	t.Total++
	if t.Total <= maxTroubled {
		t.Names = append(t.Names, name)
	}
}

// maxTroubled is how many partitions an Overview names.
const maxTroubled = 1000

// MemberState is the state of one node. Silent is the time since its last heartbeat. Silent and FreeBytes are -1 if unknown.
type MemberState struct {
	Silent    time.Duration
	FreeBytes int64
	Ahead     time.Duration // how far its clock is ahead of the controller's
	Leads     int           // partitions
	Replicas  int
	Tasks     int

	Report     *placement.Report // nil where it has sent none
	Unanswered bool              // it did not respond to the probe for this Overview
	Votes      bool              // it is a voter of the metadata log
	InSync     bool              // as such a voter, it is in sync

	Critical      int           // partitions that accept no writes without it
	FirstCritical PartitionName // the first of those

	Offline    int // partitions without a leader of which it has a replica
	Unwritable int // partitions that take no writes, and for which it stores none
	Behind     int // partitions in which its replica does not keep up
}

// PartitionState describes a partition that is offline, under-replicated, damaged or being moved.
type PartitionState struct {
	PartitionName
	Leader   record.MemberID // 0: none
	Replicas []record.MemberID
	Behind   []record.MemberID
	Damaged  []record.MemberID
	Moving   bool

	VotersDamaged bool // all of them; a new replica that cannot get their log does not help
}

// Lost reports whether the partition has no intact replica.
func (p PartitionState) Lost() bool {
	return p.VotersDamaged || len(p.Damaged) > 0 && len(p.Damaged) >= len(p.Replicas)
}

// How long an Overview waits for the controller, which may itself be down, and for the other nodes.
const (
	controllerTimeout = 2 * time.Second
	probeTimeout      = time.Second
	storeTimeout      = 2 * time.Second // of the object store
)

// Overview implements Port. It probes each node in addition to querying the controller, because a node that has just died still
// has a recent heartbeat.
func (b *Broker) Overview(who Who, deadline time.Time, done func(Overview)) {
	within := func(patience time.Duration) time.Time {
		return slices.MinFunc([]time.Time{deadline, b.c.Now().Add(patience)}, time.Time.Compare)
	}
	ask(b, within(controllerTimeout), controller.ListMembers{}, func(heard controller.MembersListed, err error) {
		b.probeAll(b.Table().MembersByID(), controller.Probe{}, within(probeTimeout), func(probed map[record.MemberID]probed) {
			b.checkStore(b.overview(who, heard, err, probed), done)
		})
	})
}

// checkStore completes an Overview with the state of the object store, if a change of leader could stall streams.
func (b *Broker) checkStore(o Overview, done func(Overview)) {
	leadsTieredStreams := func(is MemberState) bool { return is.Report != nil && is.Report.Tiering.Streams > 0 }
	if b.c.CheckStore == nil || len(o.Members) < 2 || !slices.ContainsFunc(o.States, leadsTieredStreams) {
		done(o)
		return
	}
	b.c.CheckStore(storeTimeout, func(err error) {
		if err != nil {
			o.StoreProblem = err.Error()
		}
		done(o)
	})
}

// OverviewBy builds an Overview from the controller's last response or error. It sends no request.
func (b *Broker) OverviewBy(who Who, heard controller.MembersListed, err error, own controller.Probed) Overview {
	return b.overview(who, heard, err, map[record.MemberID]probed{b.c.Self: {Probed: own}})
}

// probed is the response of one node.
type probed struct {
	controller.Probed
	err error
}

// probeAll concurrently probes those of the given nodes that are not marked away.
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
	s := &overviewBuilder{t: t, nodes: placement.Nodes{}, states: map[record.MemberID]*MemberState{}, Overview: Overview{
		Cluster: Cluster{ID: t.ClusterID, Self: b.c.Self, Controller: b.controller(), Members: t.MembersByID()}, Err: err,
		Balancer: t.Balancer, Upgrade: meta.UpgradeOf(t), StalledTotal: heard.StalledTotal, BlockedTotal: heard.BlockedTotal,
		Stalled: movesOf(t, heard.Stalled), Blocked: blockedOf(t, heard.Blocked), BackupsInStore: b.c.BackupsInStore,
	}}
	if heard.Voters == nil { // a single node, or a controller of release 0.2.0
		heard.Voters = b.Quorum(who).Voters
		heard.InSync = heard.Voters
	}
	if b.c.JoinAddresses > 1 && t.NodesEver() == 1 {
		s.AloneOf = b.c.JoinAddresses
	}
	s.Losses, s.LossesTotal = openLosses(t)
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

// overviewBuilder accumulates an Overview.
type overviewBuilder struct {
	Overview
	t      *placement.Table
	nodes  placement.Nodes
	states map[record.MemberID]*MemberState
}

func (s *overviewBuilder) member(is *MemberState, m *placement.Member, heard controller.MembersListed, probes map[record.MemberID]probed) {
	s.states[m.ID], is.Silent, is.FreeBytes = is, -1, -1
	if at := slices.IndexFunc(heard.Members, func(h controller.MemberState) bool { return h.Member == m.ID }); at >= 0 {
		h := heard.Members[at]
		is.Silent, is.FreeBytes, is.Ahead, is.Report = h.Silent, h.FreeBytes, h.Ahead, h.Report
	}
	switch p, asked := probes[m.ID]; {
	case asked && p.err == nil:
		is.FreeBytes, is.Report = p.FreeBytes, &p.Report
	case asked:
		// A node that reports to the controller that it cannot reach this node is cut off by the network, not dead.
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

// stores reports whether a node can acknowledge a write, as far as is known.
func (s *overviewBuilder) stores(m record.MemberID) bool {
	n, heard := s.nodes[m]
	return s.states[m] != nil && !s.t.Members[m].Away && !s.states[m].Unanswered && (!heard || n.Sound())
}

func (s *overviewBuilder) topic(t *placement.Topic, leaderOf func(record.TopicPartition) (record.MemberID, []record.MemberID)) {
	if t.Restoring {
		s.Restoring.add(t.Name)
		return
	}
	var fragile, oneRack bool
	for n, p := range t.Partitions {
		is := PartitionState{PartitionName: PartitionName{t.Name, record.Partition(n)}, Moving: len(p.Next) > 0}
		var inSync []record.MemberID
		is.Leader, inSync = leaderOf(record.TopicPartition{Topic: t.ID, Partition: is.Partition})
		voters := p.Replicas
		if slices.ContainsFunc(p.Incoming(), func(r placement.Replica) bool {
			return slices.Contains(inSync, r.Member) && !slices.Contains(placement.MembersOf(p.Replicas), r.Member)
		}) {
			voters = p.Next // the move is almost complete
		}
		need := max(len(voters)/2+1, min(t.Config.MinInsync, len(voters)))
		fragile, oneRack = fragile || need == len(voters) && !is.Moving, oneRack || s.t.InOneRack(placement.MembersOf(p.Wished()))
		s.replicas(&is, p, voters, inSync, need)
		if is.Leader != 0 {
			s.countUnwritable(voters, need)
		}
		s.Partitions++
		if s.states[is.Leader] != nil {
			s.states[is.Leader].Leads++
		}
		s.Count(is)
	}
	// A node without a link is meant to be alone, and internal topics follow the size of the cluster.
	lacksReplicas := func(p placement.Partition) bool { return len(p.Replicas) < t.RestoreReplicas }
	if s.t.Joinable() && !t.Internal && slices.ContainsFunc(t.Partitions, lacksReplicas) {
		s.Reduced.add(t.Name)
	} else if fragile && len(s.Members) > 1 {
		s.Fragile.add(t.Name)
	}
	if oneRack {
		s.OneRack.add(t.Name)
	}
}

// replicas fills in the state of a partition's replicas, and finds the nodes that the partition cannot lose. need is how many
// replicas must acknowledge a write.
func (s *overviewBuilder) replicas(
	is *PartitionState, p placement.Partition, voters []placement.Replica, inSync []record.MemberID, need int,
) {
	for _, r := range p.All() {
		if !slices.Contains(is.Replicas, r.Member) {
			is.Replicas = append(is.Replicas, r.Member)
			s.states[r.Member].Replicas++
		}
		if s.nodes.Damaged(r) {
			is.Damaged = append(is.Damaged, r.Member)
		}
	}
	is.VotersDamaged = !slices.ContainsFunc(voters, func(r placement.Replica) bool { return !s.nodes.Damaged(r) })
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

// countUnwritable counts a partition if fewer than need of its voters' nodes can store a write. A replica that only lags does not count
// against it: writes wait for that one.
func (s *overviewBuilder) countUnwritable(voters []placement.Replica, need int) {
	var unable []record.MemberID
	for _, r := range voters {
		if !s.stores(r.Member) {
			unable = append(unable, r.Member)
		}
	}
	if len(voters)-len(unable) >= need {
		return
	}
	s.Unwritable++
	for _, m := range unable {
		s.states[m].Unwritable++
	}
}

// Count adds a partition to the counts if it is unhealthy. Members and States must be complete.
func (o *Overview) Count(is PartitionState) {
	if is.Lost() {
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
	if !troubled {
		return
	}
	if o.InTrouble++; o.InTrouble <= maxTroubled {
		o.Troubled = append(o.Troubled, is)
	}
	for i, m := range o.Members {
		if is.Leader == 0 && slices.Contains(is.Replicas, m.ID) {
			o.States[i].Offline++
		}
		if slices.Contains(is.Behind, m.ID) {
			o.States[i].Behind++
		}
	}
}
