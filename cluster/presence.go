package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// controllerResponse is the controller's last response to a heartbeat. It is immutable.
type controllerResponse struct {
	controller.MembersListed
	at    time.Time
	nodes placement.Nodes
}

// presence is the state of one incarnation of the actor that sends this node's heartbeats to the controller. Its methods run on
// that actor.
type presence struct {
	m           *Member
	kafka       string // the address that the node has registered
	beats       int
	sizes       logSizes
	claims      map[record.MemberID]int // for how many heartbeats this node has been better connected than another
	registering atomic.Bool
}

// startPresence starts the heartbeats that report this node's state to the controller.
func (m *Member) startPresence(kafka string) error {
	if m.peers == nil {
		return nil
	}
	m.clocks.heard(m.config.Now(), nil) // it is registered: if it has heard no other clock, it is a quorum by itself
	m.system.Register(controller.Presence(func(actors.Identity) controller.PresencePorts {
		p := &presence{m: m, kafka: kafka, claims: map[record.MemberID]int{}}
		return controller.PresencePorts{Refused: m.expel, Here: p.beat, Probe: m.probed}
	}, supervise.Task()))
	_, err := m.system.Activate(controller.PresenceKind, controller.PresenceName, 1)
	return err
}

func (p *presence) beat(done func(error)) {
	m, now := p.m, p.m.config.Now()
	own := m.probed(controller.Probe{})
	here := controller.Here{
		Member: m.id.member, Start: m.started, Life: m.life, FreeBytes: own.FreeBytes, ClockMs: now.UnixMilli(),
		Deadline: now.Add(placement.Beat), Report: &own.Report, Copies: m.directory.copies(), Sizes: p.sizes.due(m, p.beats),
	}
	p.beats++
	broker.AskController(m.directory, here.Deadline, here, func(heard controller.MembersListed, err error) {
		if err == nil {
			m.clocks.update(m.config.Logger, m.id.member, now, skewsOf(m.id.member, heard.Members))
			nodes := placement.Nodes{}
			for _, s := range heard.Members {
				nodes[s.Member] = controller.NodeOf(s)
			}
			m.peers.listed.Store(&controllerResponse{heard, now, nodes})
		}
		done(err)
	})
	nodes := m.peers.nodes(own)
	if t := m.table.Load(); !nodes.CanLead(t, placement.Replica{Member: m.id.member}) && !m.closing() && !away(t, m.id.member) {
		m.directory.handOver(t, nodes, nodes.WhyUnfit(t, m.id.member), func(*placed) bool { return true })
	}
	p.claim(now, nodes)
	p.claimMetadata()
	p.registerListeners(now)
}

// registerListeners registers the named listeners with the controller, if that had to wait for the end of an upgrade.
func (p *presence) registerListeners(now time.Time) {
	m, t := p.m, p.m.table.Load()
	if is := t.Members[m.id.member]; is == nil || is.Listeners == m.named.advertised() || meta.KnowOperations(t) != nil {
		return
	}
	if r := m.registration(p.kafka, now.Add(localTimeout)); p.registering.CompareAndSwap(false, true) {
		broker.AskController(m.directory, r.Deadline, r, func(controller.Done, error) { p.registering.Store(false) })
	}
}

// probe implements broker.Config.Probe.
func (m *Member) probe(id record.MemberID, p controller.Probe, deadline time.Time, done func(controller.Probed, error)) {
	if id == m.id.member {
		done(m.probed(p), nil)
		return
	}
	broker.Ask(m.system.On(id, controller.PresenceKind, controller.PresenceName, actors.AnyEpoch), deadline, p, done)
}

// probed reports this node's state. It does not touch the disk, which may hang.
func (m *Member) probed(p controller.Probe) controller.Probed {
	r := placement.Report{TotalBytes: m.volumeBytes.Load(), Stalled: m.store.Stalled(), Stopping: m.closing(), Peers: m.peers.reached()}
	r.Tiering = m.tieringReport()
	if err := m.fenced.Load(); err != nil {
		r.Broken = fmt.Sprintf("a disk error has stopped all writes (%v)", *err)
	} else if lost := m.store.Damaged(); len(lost) > 0 {
		r.Broken = fmt.Sprintf("class %s of its log has lost durable writes", lost[0].Class)
	}
	here := m.directory.here.Load()
	if m.directory.anyDamaged.Load() {
		r.Damaged, r.Failed = here.damaged()
	}
	m.reportRemoteReads(&r)
	r.Unserved, r.Backup = m.probes.Problems(), backupReport(m)
	r.InvalidCertificates, r.PendingLosses = m.protection.invalidCertificates(), len(m.repairs.Pending())
	a := controller.Probed{FreeBytes: m.store.Free(), Report: r}
	if p.Log != nil {
		a.Log = logState(here, *p.Log)
	}
	return a
}

// damaged lists the replicas that are damaged or have failed, and the failed ones separately; both ascending.
func (r *residents) damaged() (damaged, failed []record.ReplicaID) {
	for id, is := range r.byID {
		v, err := is.view.Load(), is.failed.Load()
		ended := err != nil && !errors.Is(*err, partition.ErrRemoved)
		if ended {
			failed = append(failed, id)
		}
		if ended || v != nil && v.Damaged {
			damaged = append(damaged, id)
		}
	}
	slices.Sort(damaged)
	slices.Sort(failed)
	return damaged, failed
}

// logState is the end of the longest log that the node has of a partition; nil without one.
func logState(here *residents, tp record.TopicPartition) (best *controller.LogState) {
	for id, is := range here.byID {
		v := is.view.Load()
		if is.tp != tp || v == nil || len(v.Voters) == 0 || best != nil && best.End >= v.LogEnd {
			continue
		}
		best = &controller.LogState{
			Replica: id, Term: uint64(v.Epoch), LastTerm: uint64(v.Epochs[len(v.Epochs)-1].Epoch), End: v.LogEnd, Damaged: v.Damaged,
		}
	}
	return best
}

// copies reports the progress of the replica moves that this node leads.
func (d *directory) copies() (all []controller.Copy) {
	if !d.anyCopying.Swap(false) {
		return nil
	}
	for _, p := range d.here.Load().byID {
		if v := p.view.Load(); v != nil && v.Copied.Total > 0 && p.topic != nil {
			all = append(all, controller.Copy{Partition: p.tp, Done: v.Copied.Done, Total: v.Copied.Total})
			d.anyCopying.Store(true)
		}
	}
	return all
}

// reached lists the nodes that this one is connected with, ascending.
func (p *peers) reached() (all []record.MemberID) {
	if p == nil {
		return nil
	}
	for _, is := range p.m.table.Load().MembersByID() {
		if up, _ := p.connected.Load(is.ID); up == true {
			all = append(all, is.ID)
		}
	}
	return all
}

// nodes is the state of all nodes: this one's now, and the others' according to the controller's last response.
func (p *peers) nodes(own controller.Probed) placement.Nodes {
	nodes := placement.Nodes{}
	for id, is := range p.m.table.Load().Members {
		if is.Away { // a new controller may never have heard of it
			nodes[id] = placement.Node{Silent: placement.Lease}
		}
	}
	maps.Copy(nodes, p.listed.Load().nodes)
	nodes[p.m.id.member] = placement.Node{Report: own.Report, Reported: true, FreeBytes: own.FreeBytes}
	return nodes
}

// away reports whether a table marks a node as away. A node that reads this of itself is cut off, or about to be marked as back:
// any node that reaches it claims its leaders.
func away(t *placement.Table, id record.MemberID) bool {
	is := t.Members[id]
	return is == nil || is.Away
}
