package broker

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
)

// Quorum describes the replicas of the metadata log. Epoch is NoEpoch and End is -1 while the log is not up.
type Quorum struct {
	Leader record.MemberID
	Epoch  record.Epoch
	End    int64 // the index after the last committed command
	Voters []record.MemberID
}

// Quorum implements Port. If the metadata log has no known leader, it names this node.
func (b *Broker) Quorum(Who) Quorum {
	q := Quorum{Leader: cmp.Or(b.controller(), b.c.Self), Epoch: record.NoEpoch, End: -1}
	if v := b.metadataView(); v != nil {
		q.Epoch, q.End = v.Epoch, int64(v.LastIndex())+1
		for _, m := range b.Table().MembersByID() {
			if slices.Contains(v.Voters, m.Metadata) {
				q.Voters = append(q.Voters, m.ID)
			}
		}
	}
	if q.Voters == nil { // a single node has not registered its replica
		q.Voters = []record.MemberID{b.c.Self}
	}
	return q
}

// Cluster implements Port. If there is no known controller it names this node, because some clients give up without one.
func (b *Broker) Cluster(who Who) Cluster {
	c := b.Catalog.Cluster(who)
	c.Controller = cmp.Or(b.controller(), b.c.Self)
	return c
}

// controller is the node that leads the metadata log, 0 where none is known.
func (b *Broker) controller() record.MemberID {
	v := b.metadataView()
	switch {
	case v == nil:
		return 0
	case v.Leader:
		return b.c.Self
	}
	for _, m := range b.Table().MembersByID() {
		if m.Metadata == v.LeaderReplica && v.LeaderReplica != 0 {
			return m.ID
		}
	}
	return 0
}

// metadataView returns the view of the local replica of the metadata log; nil while that is not up.
func (b *Broker) metadataView() *segment.View {
	if r, ok := b.c.Directory.Replica(record.TopicPartition{}); ok { // the metadata log belongs to no topic
		return r.View.Load()
	}
	return nil
}
