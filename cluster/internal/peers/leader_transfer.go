package peers

import (
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/partition/liveness"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// Timing of leadership transfers.
const (
	// lastResort is how long a partition may be without a leader before a damaged or stalled replica asks for votes.
	lastResort = 5 * time.Second
	// handOverWithin ends each of the two rounds before a shutdown if it makes little progress. A transfer is abandoned after three
	// seconds at most, so this allows a second attempt.
	handOverWithin = 4 * time.Second
	handOverPoll   = 20 * time.Millisecond
	// redirectFor is how long the node responds afterwards, so that other nodes and clients learn the new leaders (KIP-951).
	redirectFor = 500 * time.Millisecond
	// redirectSharesFor replaces it for share consumers. Their acknowledgements wait behind fetches of 500 ms each, and the Java client
	// reports a closed connection as UNKNOWN_SERVER_ERROR.
	redirectSharesFor = 3 * time.Second
	// claimAfter is for how many heartbeats a node must be better connected than a leader: the links of a starting node come up
	// one by one.
	claimAfter = 3
)

// HandOverAll precedes a shutdown: it transfers all partitions to other nodes, then the metadata, while clients are still served.
// report is the node's state, and hasShareConsumers decides how long it then goes on responding. It blocks.
func (p *Peers) HandOverAll(report func(controller.Probe) controller.Probed, hasShareConsumers func() bool) {
	handed := false
	for _, metadata := range []bool{false, true} {
		for end, least := time.Now().Add(handOverWithin), math.MaxInt; time.Now().Before(end); {
			nodes := p.nodes(report(controller.Probe{}))
			left := p.c.Directory.HandOver(p.c.Table(), nodes, "shutdown", func(r *directory.Replica) bool { return metadata || r.Topic() != nil })
			if left == 0 {
				break
			}
			if left <= least-liveness.Permits { // thousands of transfers take turns
				end, least = time.Now().Add(handOverWithin), left
			}
			handed = true
			<-time.After(handOverPoll * time.Duration(1+left/liveness.Permits))
		}
	}
	if handed && hasShareConsumers() {
		<-time.After(redirectSharesFor)
	} else if handed {
		<-time.After(redirectFor)
	}
}

// claim takes over from leaders that a cut link hides from the controller or from another node, if this node reaches both. The
// leader cannot decide that: without the controller it does not know whether any other node reaches one.
func (p *presence) claim(now time.Time, nodes placement.Nodes) {
	t := p.c.Table()
	informed, due := now.Sub(p.listed.Load().At) < 2*placement.Beat, false
	for id := range t.Members {
		p.claims[id]++
		if !informed || id == p.self || !nodes.BetterConnected(p.self, id) {
			delete(p.claims, id)
		}
		due = due || p.claims[id] >= claimAfter
	}
	if !due {
		return
	}
	for r := range p.c.Directory.Residents().Served() {
		lead, known := p.Elsewhere(r.Partition())
		if known && p.claims[lead.Member] >= claimAfter && slices.Contains(lead.InSync, p.self) &&
			nodes.CanLead(t, placement.Replica{ID: r.ID(), Member: p.self}) {
			p.TransferLeader(r.Partition(), r.ID(), "a link of the leader's node is cut")
		}
	}
}

// claimMetadata takes the metadata from a controller of release 0.2.0 while a node that it has replaced still votes. That
// controller would leave the vote where it is, and no other voter could be stopped for its upgrade.
func (p *presence) claimMetadata() {
	t, heard := p.c.Table(), p.listed.Load()
	if heard.Voters != nil || len(heard.Members) == 0 || p.c.Closing() {
		return
	}
	if voters := p.node.Voters(); slices.Contains(voters, p.self) && slices.ContainsFunc(voters, t.Abandoned) {
		p.TransferLeader(record.TopicPartition{}, p.metadata, "a replaced node still votes")
	}
}

// unfit implements partition.Config.Unfit for the replica self.
func (p *Peers) unfit(tp record.TopicPartition, self, id record.ReplicaID) bool {
	if _, where, _ := p.c.Table().Partition(tp); len(where.Next) > 0 {
		node, _ := p.NodeOf(tp, id)
		if newest, ok := where.On(node); ok && newest.ID != id {
			return true // even if it was repaired meanwhile: its node sends clients to its replacement
		}
	}
	if id == self {
		return p.c.Closing()
	}
	return slices.ContainsFunc(p.c.Table().ReplicasOfLog(tp), func(r placement.Replica) bool { return r.ID == id && !p.Serves(r) })
}

// Serves reports whether a replica on another node can serve clients, according to the controller's last response.
func (p *Peers) Serves(r placement.Replica) bool {
	return p != nil && p.listed.Load().Nodes.CanLead(p.c.Table(), r)
}

// WholeElsewhere reports whether another node can lead in the place of a local replica. p may be nil.
func (p *Peers) WholeElsewhere(id record.ReplicaID) bool {
	if p == nil {
		return false
	}
	local := p.c.Directory.Residents().Get(id)
	if local == nil || local.Topic() == nil {
		return false
	}
	_, where, _ := p.c.Table().Partition(local.Partition())
	return slices.ContainsFunc(where.Replicas, func(r placement.Replica) bool { return r.Member != p.self && p.Serves(r) })
}
