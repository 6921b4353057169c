package cluster

import (
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/partition"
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

// handOver asks the selected local leaders to transfer leadership to a healthy in-sync replica. It returns how many it has asked.
func (d *directory) handOver(t *placement.Table, nodes placement.Nodes, reason string, which func(*placed) bool) (asked int) {
	for _, p := range d.here.Load().byID {
		v, ref := p.view.Load(), p.ref.Load()
		if v == nil || !v.Leader || ref == nil || !which(p) {
			continue
		}
		if to, ok := nodes.Successor(t, p.tp, d.self, v.InSync); ok {
			ref.Tell(partition.TransferLeader{To: to, Reason: reason})
			asked++
		}
	}
	return asked
}

// handOverAll precedes a shutdown: it transfers all partitions to other nodes, then the metadata, while clients are still served.
func (m *Member) handOverAll() {
	if m.peers == nil || !m.ready.Load() || m.expelled.Load() != nil || m.config.network.crashes {
		return
	}
	handed := false
	for _, metadata := range []bool{false, true} {
		for end, least := time.Now().Add(handOverWithin), math.MaxInt; time.Now().Before(end); {
			nodes := m.peers.nodes(m.probed(controller.Probe{}))
			left := m.directory.handOver(m.table.Load(), nodes, "shutdown", func(p *placed) bool { return metadata || p.topic != nil })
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
	if handed && m.broker.HasShareConsumers() {
		<-time.After(redirectSharesFor)
	} else if handed {
		<-time.After(redirectFor)
	}
}

// claim takes over from leaders that a cut link hides from the controller or from another node, if this node reaches both. The
// leader cannot decide that: without the controller it does not know whether any other node reaches one.
func (p *presence) claim(now time.Time, nodes placement.Nodes) {
	m, t := p.m, p.m.table.Load()
	informed, due := now.Sub(m.peers.listed.Load().at) < 2*placement.Beat, false
	for id := range t.Members {
		p.claims[id]++
		if !informed || id == m.id.member || !nodes.BetterConnected(m.id.member, id) {
			delete(p.claims, id)
		}
		due = due || p.claims[id] >= claimAfter
	}
	if !due {
		return
	}
	for _, r := range m.directory.here.Load().at {
		lead, known := m.directory.Elsewhere(r.tp)
		if known && p.claims[lead.Member] >= claimAfter && slices.Contains(lead.InSync, m.id.member) &&
			nodes.CanLead(t, placement.Replica{ID: r.id, Member: m.id.member}) {
			m.peers.transferLeader(r.tp, r.id, "a link of the leader's node is cut")
		}
	}
}

// claimMetadata takes the metadata from a controller of release 0.2.0 while a node that it has replaced still votes. That
// controller would leave the vote where it is, and no other voter could be stopped for its upgrade.
func (p *presence) claimMetadata() {
	m, t, heard := p.m, p.m.table.Load(), p.m.peers.listed.Load()
	if heard.Voters != nil || len(heard.Members) == 0 || m.closing() {
		return
	}
	if voters := m.broker.Quorum(localWho).Voters; slices.Contains(voters, m.id.member) && slices.ContainsFunc(voters, t.Abandoned) {
		m.peers.transferLeader(record.TopicPartition{}, m.id.metadata, "a replaced node still votes")
	}
}

// unfit implements partition.Config.Unfit for the replica self.
func (p *peers) unfit(tp record.TopicPartition, self, id record.ReplicaID) bool {
	if _, where, _ := p.m.table.Load().Partition(tp); len(where.Next) > 0 {
		node, _ := p.on(tp, id)
		if newest, ok := where.On(node); ok && newest.ID != id {
			return true // even if it was repaired meanwhile: its node sends clients to its replacement
		}
	}
	if id == self {
		return p.m.closing()
	}
	return slices.ContainsFunc(p.m.table.Load().ReplicasOfLog(tp), func(r placement.Replica) bool { return r.ID == id && !p.serves(r) })
}

// serves reports whether a replica on another node can serve clients, according to the controller's last response.
func (p *peers) serves(r placement.Replica) bool {
	return p != nil && p.listed.Load().nodes.CanLead(p.m.table.Load(), r)
}

// wholeElsewhere reports whether another node can lead in the place of a local replica.
func (m *Member) wholeElsewhere(id record.ReplicaID) bool {
	p := m.directory.here.Load().byID[id]
	if m.peers == nil || p == nil || p.topic == nil {
		return false
	}
	_, where, _ := m.table.Load().Partition(p.tp)
	return slices.ContainsFunc(where.Replicas, func(r placement.Replica) bool {
		return r.Member != m.id.member && m.peers.serves(r)
	})
}
