package broker

import (
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// noReplicaHere is the error for a request to p, of which no replica runs on this node. subject names what the client has asked for.
//
// A request stays on the client's node when there is no leader to forward it to. If that is because the nodes of all replicas are down,
// the error names them: the cause is there, and retries fail until one of them is back.
func (b *Broker) noReplicaHere(code fault.Code, subject string, p placement.Partition) error {
	nodes := b.Table().Members
	var down []record.MemberID
	for _, r := range p.Replicas {
		// This node counts as away until it has registered, though it is running.
		if node := nodes[r.Member]; node != nil && node.Away && r.Member != b.c.Self {
			down = append(down, r.Member)
		}
	}
	switch {
	case len(down) == 0 || len(down) < len(p.Replicas):
		return fault.New(code, "%s is not running on this node", subject).WithHint("retry: it is starting or moving")
	case len(down) == 1:
		return fault.New(code, "%s is unavailable: its only replica is on node %d, which is down", subject, down[0]).
			WithHint("start node %d, and retry", down[0])
	default:
		return fault.New(code, "%s is unavailable: its replicas are on nodes %v, which are all down", subject, down).
			WithHint("start those nodes, and retry")
	}
}
