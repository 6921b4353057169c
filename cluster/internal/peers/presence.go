package peers

import (
	"maps"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/clocks"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// ControllerResponse is the controller's last response to a heartbeat. It is immutable.
type ControllerResponse struct {
	controller.MembersListed
	At    time.Time
	Nodes placement.Nodes
}

// LastResponse is the controller's last response to a heartbeat; before the first, its At is zero.
func (p *Peers) LastResponse() *ControllerResponse { return p.listed.Load() }

// PresencePorts is what the heartbeats to the controller need of the rest of the node. No function blocks.
type PresencePorts struct {
	Report       func(controller.Probe) controller.Probed           // this node's state
	Registration func(deadline time.Time) controller.RegisterMember // what the node registers
	Listeners    string                                             // the named listeners, as in the registration
	Voters       func() []record.MemberID                           // of the metadata
}

// presence is the state of one incarnation of the actor that sends this node's heartbeats to the controller. Its methods run on
// that actor.
type presence struct {
	*Peers
	node        PresencePorts
	beats       int
	sizes       *directory.LogSizes
	claims      map[record.MemberID]int // for how many heartbeats this node has been better connected than another
	registering atomic.Bool
}

// StartPresence starts the heartbeats that report this node's state to the controller. The node must be registered.
func (p *Peers) StartPresence(node PresencePorts) error {
	p.c.Clocks.Heard(p.c.Now(), nil) // it is registered: if it has heard no other clock, it is a quorum by itself
	p.c.System.Register(controller.Presence(func(actors.Identity) controller.PresencePorts {
		sizes := p.c.Directory.NewLogSizes(p.c.Submit, p.c.Closing)
		sender := &presence{Peers: p, node: node, sizes: sizes, claims: map[record.MemberID]int{}}
		return controller.PresencePorts{Refused: p.c.Expel, Here: sender.beat, Probe: node.Report}
	}, supervise.Task()))
	_, err := p.c.System.Activate(controller.PresenceKind, controller.PresenceName, 1)
	return err
}

// beat sends one heartbeat. It then acts on the previous response: it gives up leaderships that this node cannot hold, and claims
// those that a cut link hides.
func (p *presence) beat(done func(error)) {
	now := p.c.Now()
	report := p.node.Report(controller.Probe{})
	here := controller.Here{
		Member: p.self, Start: p.c.Start, Life: p.c.Life, FreeBytes: report.FreeBytes, ClockMs: now.UnixMilli(),
		Deadline: now.Add(placement.Beat), Report: &report.Report, Copies: p.c.Directory.Copies(), Sizes: p.sizes.Due(p.beats),
	}
	p.beats++
	broker.AskController(p.c.Directory, here.Deadline, here, func(heard controller.MembersListed, err error) {
		if err == nil {
			p.c.Clocks.Update(p.c.Logger, p.self, now, clocks.SkewsOf(p.self, heard.Members))
			nodes := placement.Nodes{}
			for _, s := range heard.Members {
				nodes[s.Member] = controller.NodeOf(s)
			}
			p.listed.Store(&ControllerResponse{heard, now, nodes})
		}
		done(err)
	})
	nodes := p.nodes(report)
	t := p.c.Table()
	unfit := !nodes.CanLead(t, placement.Replica{Member: p.self})
	if unfit && !p.c.Closing() && !away(t, p.self) { // a closing node hands over by itself
		p.c.Directory.HandOver(t, nodes, nodes.WhyUnfit(t, p.self), func(*directory.Replica) bool { return true })
	}
	p.claim(now, nodes)
	p.claimMetadata()
	p.registerListeners(now)
}

// registerListeners registers the named listeners with the controller, if that had to wait for the end of an upgrade.
func (p *presence) registerListeners(now time.Time) {
	t := p.c.Table()
	if is := t.Members[p.self]; is == nil || is.Listeners == p.node.Listeners || meta.KnowOperations(t) != nil {
		return
	}
	if r := p.node.Registration(now.Add(own.Timeout)); p.registering.CompareAndSwap(false, true) {
		broker.AskController(p.c.Directory, r.Deadline, r, func(controller.Done, error) { p.registering.Store(false) })
	}
}

// Reached lists the nodes that this one is connected with, ascending.
func (p *Peers) Reached() (all []record.MemberID) {
	if p == nil {
		return nil
	}
	for _, is := range p.c.Table().MembersByID() {
		if up, _ := p.connected.Load(is.ID); up == true {
			all = append(all, is.ID)
		}
	}
	return all
}

// nodes is the state of all nodes: this one's now, and the others' according to the controller's last response.
func (p *Peers) nodes(report controller.Probed) placement.Nodes {
	nodes := placement.Nodes{}
	for id, is := range p.c.Table().Members {
		if is.Away { // a new controller may never have heard of it
			nodes[id] = placement.Node{Silent: placement.Lease}
		}
	}
	maps.Copy(nodes, p.listed.Load().Nodes)
	nodes[p.self] = placement.Node{Report: report.Report, Reported: true, FreeBytes: report.FreeBytes}
	return nodes
}

// away reports whether a table marks a node as away. A node that reads this of itself is cut off, or about to be marked as back:
// any node that reaches it claims its leaders.
func away(t *placement.Table, id record.MemberID) bool {
	is := t.Members[id]
	return is == nil || is.Away
}
