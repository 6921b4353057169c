package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/actors/leaders"
	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/actors/replica"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/membership"
	"github.com/millstream-io/millstream/cluster/observe/loglevel"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/liveness"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// arrivalTimeout bounds how long a raft message may wait for its replica.
const arrivalTimeout = time.Minute

// peers sends to the other nodes and receives from them. It is nil on a node that no other can join.
type peers struct {
	m     *Member
	link  link.Link
	leads actors.Ref // announces and tracks partition leaders
	told  atomic.Pointer[leaders.Known]
	known map[record.MemberID]string                           // addresses, before the table names them; immutable
	noted []membership.Neighbour                               // in the node's identity file; owned by follow
	heard atomic.Pointer[map[record.ReplicaID]record.MemberID] // the node of each metadata replica that has sent a message; immutable
	dead  sync.Map                                             // nodes whose address has refused connections since they were last connected

	heartbeat actors.Ref
	contacts  atomic.Pointer[liveness.Contacts]

	connected sync.Map    // by node; no entry for one that was never connected in this run
	dials     sync.Map    // by node: how often its address was guessed
	moved     atomic.Bool // the table had this node at another address
	listed    atomic.Pointer[controllerResponse]
}

// openPeers connects the node with the others. It needs the actor system, but no actor.
func (m *Member) openPeers() error {
	if !m.config.linked() {
		return nil
	}
	p := &peers{m: m, known: neighbourAddresses(m.standing)}
	p.listed.Store(&controllerResponse{})
	p.heard.Store(&map[record.ReplicaID]record.MemberID{})
	for _, c := range codecs(m.config.Now) {
		m.system.RegisterCodec(c)
	}
	if err := errors.Join(p.startLeaders(), p.startHeartbeat()); err != nil {
		return err
	}
	open := link.Open
	if m.config.network.open != nil {
		open = m.config.network.open
	}
	l, err := open(link.Options{
		Cluster: m.id.cluster, Member: m.id.member, Start: m.started, Life: m.life, Versions: versions(),
		Secret: []byte(m.config.ClusterSecret), Secrets: m.secretFile.secrets(), Listener: m.linkDoor, Contact: m.standing.Contact,
		Admit: p.admit, Refused: p.refused, Down: p.down, Urgent: m.id.metadata,
		Addresses: p.addresses, Receive: p.receive, Letter: m.system.Letter, Lost: p.lost, Came: p.came, Gone: p.gone,
		Logger: m.loggerOf(loglevel.Link), Now: m.config.Now,
	})
	if err != nil {
		return fmt.Errorf("open the link to other nodes: %w", err)
	}
	p.link = l
	m.system.Attach(l)
	m.peers = p
	for id := range p.known {
		l.Connect(id)
	}
	return nil
}

// startLeaders starts announcing this node's leaders to the others.
func (p *peers) startLeaders() (err error) {
	p.told.Store(&leaders.Known{})
	p.m.system.Register(leaders.Kind(func(actors.Identity) leaders.Ports {
		return leaders.Ports{
			Self: p.m.id.member, Publish: func(k leaders.Known) { p.told.Store(&k) },
			Tell: func(to record.MemberID, m leaders.Told) {
				p.m.system.On(to, leaders.KindName, leaders.Name, actors.AnyEpoch).Tell(m)
			},
		}
	}, supervise.Task()))
	if p.leads, err = p.m.system.Activate(leaders.KindName, leaders.Name, 1); err != nil {
		return fmt.Errorf("start announcing leaders: %w", err)
	}
	return nil
}

func (p *peers) close() {
	if p != nil {
		p.link.Close()
	}
}

// follow connects with the nodes that a table names, and forgets those that were removed.
func (p *peers) follow(old, now *placement.Table) {
	if p == nil {
		return
	}
	for id, is := range now.Members {
		if id != p.m.id.member && is.Link != "" {
			p.link.Connect(id)
		}
	}
	if is := now.Members[p.m.id.member]; is != nil && is.Link != p.m.linkAddress {
		p.moved.Store(true)
	}
	for id := range now.Removed {
		if old.Removed[id] == nil {
			p.link.Forget(id)
		}
	}
	if now.Removed[p.m.id.member] != nil {
		p.m.expel(meta.Removed(p.m.id.member))
	}
	p.remember(now)
}

// remember stores the addresses of the other nodes for the next start.
func (p *peers) remember(t *placement.Table) {
	var others []membership.Neighbour
	for _, is := range t.MembersByID() {
		if is.ID != p.m.id.member && is.Link != "" {
			others = append(others, membership.Neighbour{Member: is.ID, Address: is.Link})
		}
	}
	if slices.Equal(others, p.noted) {
		return
	}
	p.noted = others
	err := p.m.jobs.Submit(func() {
		if err := p.m.file.Remember(others); err != nil {
			p.m.config.Logger.Warn("addresses of other nodes not saved for the next start", "err", err)
		}
	})
	if err != nil {
		p.noted = nil // retried with the next table
	}
}

// addresses implements link.Options.Addresses.
func (p *peers) addresses(_ context.Context, id record.MemberID) ([]string, error) {
	var found []string
	if is := p.m.table.Load().Members[id]; is != nil && is.Link != "" {
		found = append(found, is.Link)
	}
	if a, ok := p.known[id]; ok && !slices.Contains(found, a) {
		found = append(found, a)
	}
	if len(found) == 0 {
		return nil, fault.New(fault.UnknownMember, "the address of node %d is not known", id)
	}
	return p.guess(id, found), nil
}

// guess tries the addresses of Config.Join in turn for a node that has not been reached in this run, if they or this node's own
// address differ from the stored ones: the nodes of a cluster that was restored elsewhere must find each other before they can
// store anything.
func (p *peers) guess(id record.MemberID, stored []string) []string {
	if _, reached := p.connected.Load(id); reached {
		return stored
	}
	known := slices.Collect(maps.Values(p.known))
	guesses := slices.DeleteFunc(slices.Clone(p.m.config.Join), func(a string) bool {
		return a == p.m.linkAddress || slices.Contains(stored, a) || !p.moved.Load() && slices.Contains(known, a)
	})
	count, _ := p.dials.LoadOrStore(id, new(atomic.Int64))
	if turn := int(count.(*atomic.Int64).Add(1)-1) % (len(guesses) + 1); turn > 0 {
		return guesses[turn-1 : turn]
	}
	return stored
}

// on finds the node that has a replica of a partition.
func (p *peers) on(tp record.TopicPartition, id record.ReplicaID) (record.MemberID, bool) {
	t := p.m.table.Load()
	if tp != (record.TopicPartition{}) {
		_, where, _ := t.Partition(tp)
		for _, r := range where.All() {
			if r.ID == id {
				return r.Member, true
			}
		}
		return 0, false
	}
	for _, m := range t.Members {
		if m.Metadata == id {
			return m.ID, true
		}
	}
	on, ok := (*p.heard.Load())[id]
	return on, ok
}

// hear records the node of a metadata replica. A joining node has no table yet to look that up in.
func (p *peers) hear(id record.ReplicaID, on record.MemberID) {
	for old := p.heard.Load(); (*old)[id] != on; old = p.heard.Load() {
		now := maps.Clone(*old)
		now[id] = on
		p.heard.CompareAndSwap(old, &now)
	}
}

// admit rejects a node that was removed, and an older or second copy of a node's data directory: it would vote against what the
// node has acknowledged.
func (p *peers) admit(is link.Peer) error {
	t := p.m.table.Load()
	if t.Removed[is.Member] != nil {
		return meta.Removed(is.Member)
	}
	known := t.Members[is.Member]
	if known == nil || is.Start > known.Start || is.Start == known.Start && is.Life == known.Life {
		return nil
	}
	return fault.New(fault.FencedInstanceID, "node %d was started %d times, the cluster knows of %d", is.Member, is.Start, known.Start).
		WithHint("its data directory is an older copy, or used twice: give it an empty one, and let it join anew")
}

// refused is called when another node rejects this one, which is permanent.
func (p *peers) refused(by record.MemberID, why error) {
	p.m.expel(fmt.Errorf("node %d refuses this one: %w", by, why))
}

// beside finds the controller or coordinator next to the leader of a log that has a local replica and is led by another node.
func (p *peers) beside(replica *placed, kind, name string) (actors.Ref, bool) {
	if p == nil || replica == nil {
		return actors.Ref{}, false
	}
	v := replica.view.Load()
	if v == nil || v.Leader || v.LeaderReplica == 0 {
		return actors.Ref{}, false
	}
	on, ok := p.on(replica.tp, v.LeaderReplica)
	if !ok || on == p.m.id.member {
		return actors.Ref{}, false
	}
	return p.m.system.On(on, kind, name, actors.AnyEpoch), true
}

// changeReplicas implements controller.Ports.
func (p *peers) changeReplicas(tp record.TopicPartition, m partition.ChangeMembers, done func([]record.ReplicaID, error)) {
	to, ok := p.leader(tp)
	if !ok {
		done(nil, fault.New(fault.LeaderNotAvailable, "the leader of partition %s is not known", tp).WithHint("try again in a moment"))
		return
	}
	broker.Ask(to, m.Deadline, m, func(a partition.Reply, err error) { done(a.Voters, firstError(err, a.Err)) })
}

// transferLeader implements controller.Ports.
func (p *peers) transferLeader(tp record.TopicPartition, to record.ReplicaID, reason string) {
	if leader, ok := p.leader(tp); ok {
		leader.Tell(partition.TransferLeader{To: to, Reason: reason})
	}
}

// leader finds the actor of a partition's leader, on any node.
func (p *peers) leader(tp record.TopicPartition) (actors.Ref, bool) {
	if p == nil {
		return actors.Ref{}, false
	}
	if here := p.m.directory.here.Load().at[tp]; here != nil {
		if v, ref := here.view.Load(), here.ref.Load(); v != nil && v.Leader && ref != nil {
			return *ref, true
		}
	}
	on, lead, known := p.told.Load().Leader(tp)
	if !known {
		return actors.Ref{}, false
	}
	for _, r := range p.m.table.Load().ReplicasOfLog(tp) {
		if r.ID == lead.Replica {
			return p.m.system.On(on, replica.KindName, replica.Name(r.ID), actors.AnyEpoch), true
		}
	}
	return actors.Ref{}, false
}

// metadataVoters implements controller.Ports.
func (p *peers) metadataVoters() (voters, inSync []record.ReplicaID) {
	here := p.m.directory.here.Load().byID[p.m.id.metadata]
	if v := here.view.Load(); v != nil && v.Leader {
		return v.Voters, v.InSync
	}
	return nil, nil
}

// ports connects a replica with the other replicas of its partition.
func (p *peers) ports(to *replica.Ports, r *placed) {
	if p == nil {
		return
	}
	self, tp := r.id, r.tp
	p.livenessPorts(to, r)
	to.Config.DiskStalled = p.m.store.Stalled
	to.Config.Unfit = func(id record.ReplicaID) bool { return p.unfit(tp, self, id) }
	to.Config.NodeOf = func(id record.ReplicaID) record.MemberID { on, _ := p.on(tp, id); return on }
	to.Config.Stall, to.Config.LastResort = placement.Stall, lastResort
	to.Config.Witness = tp != record.TopicPartition{} // a node cannot work without the metadata
	to.Send = func(m *partition.Message, bulk bool) {
		if on, ok := p.on(tp, record.ReplicaID(m.To)); ok { // otherwise its node was removed, or the local table is stale
			p.link.Send(on, m, bulk)
		}
	}
	to.Stands = func(v *segment.View) {
		l := leaders.Lead{Partition: tp, Replica: self, Epoch: record.NoEpoch}
		if v != nil && v.Ready {
			l.Epoch = v.Epoch
			for _, r := range p.m.table.Load().ReplicasOfLog(tp) {
				if slices.Contains(v.InSync, r.ID) && !slices.Contains(l.InSync, r.Member) {
					l.InSync = append(l.InSync, r.Member)
				}
			}
		}
		p.leads.Tell(leaders.Local{Lead: l})
	}
	to.Ahead, to.KnowsClock = p.m.clocks.ahead, p.m.clocks.known
	to.Dismiss = func(id record.ReplicaID) {
		if on, ok := p.on(tp, id); ok {
			p.m.system.On(on, replica.KindName, replica.Name(id), actors.AnyEpoch).Tell(partition.Dismissed{})
		}
	}
}

// receive passes a raft message to its replica. A message that holds flow-control credit of the link is sent with Ask: the
// response releases the credit, and also arrives if the replica stops.
func (p *peers) receive(a link.Arrival) {
	if a.Message.To == uint64(p.m.id.metadata) {
		p.hear(record.ReplicaID(a.Message.From), a.From)
	}
	to := p.m.directory.resident(record.ReplicaID(a.Message.To))
	if to == nil {
		a.Done()
		return
	}
	if !a.Holds() {
		to.Tell(partition.Received{Message: a.Message})
		return
	}
	place := a.Place()
	to.Ask(p.m.config.Now().Add(arrivalTimeout), partition.Received{Message: a.Message}, func(any, error) { place.Done() })
}

// lost notifies a replica that one of its messages was not sent.
func (p *peers) lost(l link.Lost) {
	if from := p.m.directory.resident(l.From); from != nil && (l.Append() || l.LogStart()) {
		from.Tell(partition.Unreachable{To: l.To, LogStart: l.LogStart()})
	}
}

// down is called when a node's process is gone: its tasks need not wait for its lease to expire.
func (p *peers) down(id record.MemberID) {
	p.dead.Store(id, true)
	if ref, here := p.m.system.Lookup(controller.KindName, controllerName); here {
		ref.Tell(controller.MemberDown{})
	}
}

// isDown implements controller.Ports.
func (p *peers) isDown(id record.MemberID) bool {
	_, dead := p.dead.Load(id)
	return dead
}

func (p *peers) came(is link.Peer) {
	p.dead.Delete(is.Member)
	p.connected.Store(is.Member, true)
	p.m.clocks.update(p.m.config.Logger, p.m.id.member, p.m.config.Now(), map[record.MemberID]time.Duration{is.Member: is.Skew})
	p.heartbeat.Tell(liveness.Connected{Node: is.Member})
	p.leads.Tell(leaders.Came{Member: is.Member})
	if p.m.router != nil {
		p.m.router.Came(is.Member)
	}
}

// gone is called when a node is disconnected. Replicas whose leader is on that node look for another.
func (p *peers) gone(id record.MemberID, why error) {
	p.connected.Store(id, false)
	if p.m.router != nil {
		p.m.router.Gone(id)
	}
	p.m.system.Gone(id, why)
	p.leads.Tell(leaders.Gone{Member: id})
	p.heartbeat.Tell(liveness.Disconnected{Node: id})
}

// Elsewhere implements broker.Directory.
func (d *directory) Elsewhere(tp record.TopicPartition) (broker.Leadership, bool) {
	if d.peers == nil {
		return broker.Leadership{}, false
	}
	on, l, ok := d.peers.told.Load().Leader(tp)
	return broker.Leadership{Member: on, Epoch: l.Epoch, Known: ok, Ready: ok, InSync: l.InSync}, ok
}
