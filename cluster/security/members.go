package security

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

// Cluster is open to every authenticated caller, because clients need it to find the nodes.
func (g *Guard) Cluster(who broker.Who) broker.Cluster {
	if g.authorization(who).authenticated(access.Cluster) != nil {
		return broker.Cluster{}
	}
	return g.port.Cluster(who)
}

// Quorum is empty without Describe on the cluster.
func (g *Guard) Quorum(who broker.Who) broker.Quorum {
	if g.authorization(who).need(access.Describe, theCluster) != nil {
		return broker.Quorum{Epoch: record.NoEpoch, End: -1}
	}
	return g.port.Quorum(who)
}

// Damage is empty without Describe on the cluster. Ranges of topics that the caller may not describe are only counted.
func (g *Guard) Damage(who broker.Who) broker.DamageReport {
	a := g.authorization(who)
	if a.need(access.Describe, theCluster) != nil {
		return broker.DamageReport{}
	}
	d := g.port.Damage(who)
	ranges := only(d.Ranges, func(r broker.DamagedRange) bool { return a.sees(r.Topic) })
	d.Ranges, d.Unlisted = ranges, d.Unlisted+len(d.Ranges)-len(ranges)
	d.ReadOnly = only(d.ReadOnly, func(p broker.ReadOnlyPartition) bool { return a.sees(p.Topic) })
	return d
}

// DescribeLogDir needs Describe on the cluster, and reports the topics that the caller may describe.
func (g *Guard) DescribeLogDir(who broker.Who, wanted []broker.PartitionName, deadline time.Time, done func(broker.LogDir)) {
	a := g.authorization(who)
	if err := a.need(access.Describe, theCluster); err != nil {
		done(broker.LogDir{TotalBytes: -1, UsableBytes: -1, Err: err})
		return
	}
	g.port.DescribeLogDir(who, wanted, deadline, func(d broker.LogDir) {
		d.Partitions = only(d.Partitions, func(p broker.PartitionSize) bool { return a.sees(p.Topic) })
		done(d)
	})
}

// Overview needs Describe on the cluster; a denial is its Err, and it has no nodes then. Partitions of topics that the caller may
// not describe are only counted.
func (g *Guard) Overview(who broker.Who, deadline time.Time, done func(broker.Overview)) {
	a := g.authorization(who)
	if err := a.need(access.Describe, theCluster); err != nil {
		done(broker.Overview{Err: err})
		return
	}
	g.port.Overview(who, deadline, func(o broker.Overview) {
		o.Only(a.sees)
		done(o)
	})
}

// AlterReplicas needs Alter on the cluster, as Kafka's reassignments do.
func (g *Guard) AlterReplicas(
	who broker.Who, r []broker.ReplicaCount, validateOnly bool, deadline time.Time, done func([]broker.TopicResult),
) {
	a := g.authorization(who)
	batch[broker.ReplicaCount, broker.TopicResult]{
		check: whole[broker.ReplicaCount](a.need(access.Alter, theCluster)),
		refused: func(r broker.ReplicaCount, err error) broker.TopicResult {
			return broker.TopicResult{Topic: r.Topic, Err: err}
		},
		ask: func(r []broker.ReplicaCount, done func([]broker.TopicResult)) {
			g.port.AlterReplicas(who, r, validateOnly, deadline, done)
		},
		tell: func(r broker.ReplicaCount, t broker.TopicResult) broker.TopicResult {
			if !validateOnly {
				a.changed(change{"alter replicas", "topic", r.Topic, fmt.Sprintf("replicas=%d", r.Replicas)}, t.Err)
			}
			return t
		},
	}.run(r, done)
}

// ReplaceMember needs Alter on the cluster.
func (g *Guard) ReplaceMember(who broker.Who, old, new record.MemberID, deadline time.Time, done func(error)) {
	a := g.authorization(who)
	if err := a.need(access.Alter, theCluster); err != nil {
		done(err)
		return
	}
	c := change{"replace member", "member", fmt.Sprintf("%d", old), "by " + describeNode(new)}
	g.port.ReplaceMember(who, old, new, deadline, a.auditing(c, done))
}

// TransferLeader needs Alter on the cluster, as Kafka's elections do.
func (g *Guard) TransferLeader(who broker.Who, p broker.PartitionName, to record.MemberID) error {
	a := g.authorization(who)
	if err := a.need(access.Alter, theCluster); err != nil {
		return err
	}
	err := g.port.TransferLeader(who, p, to)
	a.changed(change{"transfer leader", "topic", p.Topic, fmt.Sprintf("partition %d to %s", p.Partition, describeNode(to))}, err)
	return err
}

func describeNode(id record.MemberID) string {
	if id == 0 {
		return "any other node"
	}
	return fmt.Sprintf("node %d", id)
}
