package security

import (
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
)

func (a authorization) seenMoves(moves []broker.Move) []broker.Move {
	return only(moves, func(m broker.Move) bool { return a.sees(m.Topic) })
}

// ChangeMember needs Alter on the cluster. Moves of topics that the caller may not describe are only counted.
func (g *Guard) ChangeMember(who broker.Who, c broker.MemberChange, deadline time.Time, done func(broker.MemberChanged)) {
	a := g.authorization(who)
	if err := a.need(access.Alter, theCluster); err != nil {
		done(broker.MemberChanged{Err: err})
		return
	}
	g.port.ChangeMember(who, c, deadline, func(r broker.MemberChanged) {
		if !c.DryRun {
			a.changed(change{"change member", "member", fmt.Sprint(c.Member), "state=" + c.State.String()}, r.Err)
		}
		r.Moves, r.Blocked = a.seenMoves(r.Moves), a.seenMoves(r.Blocked)
		done(r)
	})
}

// DescribeBalancer needs Describe on the cluster. Moves of topics that the caller may not describe are only counted.
func (g *Guard) DescribeBalancer(who broker.Who, deadline time.Time, done func(broker.BalancerStatus)) {
	a := g.authorization(who)
	if err := a.need(access.Describe, theCluster); err != nil {
		done(broker.BalancerStatus{Err: err})
		return
	}
	g.port.DescribeBalancer(who, deadline, func(s broker.BalancerStatus) {
		s.Moving, s.Planned, s.Blocked = a.seenMoves(s.Moving), a.seenMoves(s.Planned), a.seenMoves(s.Blocked)
		s.Pinned.Names = only(s.Pinned.Names, a.sees)
		done(s)
	})
}

// AlterBalancer needs Alter on the cluster.
func (g *Guard) AlterBalancer(who broker.Who, c broker.BalancerChange, deadline time.Time, done func(error)) {
	a := g.authorization(who)
	if err := a.need(access.Alter, theCluster); err != nil {
		done(err)
		return
	}
	detail := fmt.Sprintf("move_rate=%d replace_after=%s unpin=%v", c.MoveRate, c.ReplaceAfter, c.Unpin)
	if c.Mode != broker.LeadersOnly {
		detail = fmt.Sprintf("mode=%s %s", c.Mode, detail)
	}
	g.port.AlterBalancer(who, c, deadline, a.auditing(change{"alter balancer", "cluster", access.ClusterName, detail}, done))
}

// AlterUpgrade needs Alter on the cluster.
func (g *Guard) AlterUpgrade(who broker.Who, step broker.UpgradeStep, deadline time.Time, done func(error)) {
	a := g.authorization(who)
	if err := a.need(access.Alter, theCluster); err != nil {
		done(err)
		return
	}
	g.port.AlterUpgrade(who, step, deadline, a.auditing(change{"alter upgrade", "cluster", access.ClusterName, string(step)}, done))
}

// Reassign needs Alter on the cluster, as in Kafka.
func (g *Guard) Reassign(who broker.Who, r []broker.Reassignment, deadline time.Time, done func([]error)) {
	a := g.authorization(who)
	if err := a.need(access.Alter, theCluster); err != nil {
		done(slices.Repeat([]error{err}, len(r)))
		return
	}
	g.port.Reassign(who, r, deadline, func(errs []error) {
		for i, p := range r {
			a.changed(change{"reassign", "topic", p.Topic, fmt.Sprintf("partition %d to nodes %v", p.Partition, p.Members)}, errs[i])
		}
		done(errs)
	})
}

// ElectLeaders needs Alter on the cluster, as in Kafka.
func (g *Guard) ElectLeaders(who broker.Who, partitions []broker.PartitionName, deadline time.Time, done func([]error)) {
	a := g.authorization(who)
	if err := a.need(access.Alter, theCluster); err != nil {
		done(slices.Repeat([]error{err}, len(partitions)))
		return
	}
	g.port.ElectLeaders(who, partitions, deadline, func(errs []error) {
		for i, p := range partitions {
			a.changed(change{"elect leader", "topic", p.Topic, fmt.Sprintf("partition %d", p.Partition)}, errs[i])
		}
		done(errs)
	})
}

// RecoverPartition needs Alter on the cluster, and Delete on the topic: it may lose records.
func (g *Guard) RecoverPartition(who broker.Who, p broker.PartitionName, execute bool, deadline time.Time, done func(broker.Recovered)) {
	a := g.authorization(who)
	err := a.need(access.Alter, theCluster)
	if err == nil {
		err = a.needNames(access.Delete)(p.Topic)
	}
	if err != nil {
		done(broker.Recovered{Err: err})
		return
	}
	g.port.RecoverPartition(who, p, execute, deadline, func(r broker.Recovered) {
		if execute {
			a.changed(change{"recover partition", "topic", p.Topic, fmt.Sprintf("partition %d on node %d", p.Partition, r.Member)}, r.Err)
		}
		done(r)
	})
}
