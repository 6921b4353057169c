package security

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/access"
)

// Coordinator takes Describe on the group.
func (g *Guard) Coordinator(who broker.Who, name string, deadline time.Time, done func(broker.Coordinated)) {
	if err := g.asker(who).need(access.Describe, groupNamed(name)); err != nil {
		done(broker.Coordinated{Err: err})
		return
	}
	g.port.Coordinator(who, name, deadline, done)
}

// JoinGroup takes Read on the group.
func (g *Guard) JoinGroup(j broker.JoinGroup, done func(group.Joined, error)) (cancel func()) {
	if err := g.asker(j.Who).need(access.Read, groupNamed(j.Group)); err != nil {
		done(group.Joined{Member: j.Join.Who.ID, Generation: -1}, err)
		return nothing
	}
	return g.port.JoinGroup(j, done)
}

// SyncGroup takes Read on the group.
func (g *Guard) SyncGroup(s broker.SyncGroup, done func(group.Synced, error)) (cancel func()) {
	if err := g.asker(s.Who).need(access.Read, groupNamed(s.Group)); err != nil {
		done(group.Synced{}, err)
		return nothing
	}
	return g.port.SyncGroup(s, done)
}

// Heartbeat takes Read on the group.
func (g *Guard) Heartbeat(h broker.Heartbeat, done func(error)) {
	if err := g.asker(h.Who).need(access.Read, groupNamed(h.Group)); err != nil {
		done(err)
		return
	}
	g.port.Heartbeat(h, done)
}

// LeaveGroup takes Read on the group.
func (g *Guard) LeaveGroup(l broker.LeaveGroup, done func([]error, error)) {
	if err := g.asker(l.Who).need(access.Read, groupNamed(l.Group)); err != nil {
		done(nil, err)
		return
	}
	g.port.LeaveGroup(l, done)
}

// needCommit is what positions take, beside Read on their topics.
func (a asker) needCommit(name string, within *broker.Within) error {
	if within != nil {
		if err := a.need(access.Write, transactor(within.ID)); err != nil {
			return err
		}
	}
	return a.need(access.Read, groupNamed(name))
}

// CommitGroup takes Read on the group and on each topic, and Write on the transactional id, if there is one.
func (g *Guard) CommitGroup(c broker.CommitGroup, done func([]error)) {
	a := g.asker(c.Who)
	if err := a.needCommit(c.Group, c.Within); err != nil {
		done(slices.Repeat([]error{err}, len(c.Offsets)))
		return
	}
	need := a.needNames(access.Read)
	batch[broker.CommitOffset, error]{
		check:   func(o broker.CommitOffset) error { return need(o.Topic) },
		refused: asError[broker.CommitOffset],
		ask: func(allowed []broker.CommitOffset, done func([]error)) {
			c.Offsets = allowed
			g.port.CommitGroup(c, done)
		},
	}.run(c.Offsets, done)
}

// Commit takes what CommitGroup does, for all positions or none.
func (g *Guard) Commit(c broker.Commit, done func(error)) {
	a := g.asker(c.Who)
	err := a.needCommit(c.Group, c.Within)
	for i := 0; err == nil && i < len(c.Offsets); i++ {
		err = a.need(access.Read, topicNamed(c.Offsets[i].Topic))
	}
	if err != nil {
		done(err)
		return
	}
	g.port.Commit(c, done)
}

// Committed takes Describe on the group and on each topic that is named. One that is denied refuses all: a position has no error of
// its own, and "none" would have a reader start over. Asked for all, it tells of the topics on which who has Describe.
func (g *Guard) Committed(q broker.CommittedQuery, done func(broker.Committed)) {
	a := g.asker(q.Who)
	err := a.need(access.Describe, groupNamed(q.Group))
	for i := 0; err == nil && i < len(q.Partitions); i++ {
		err = a.need(access.Describe, topicNamed(q.Partitions[i].Topic))
	}
	if err != nil {
		done(broker.Committed{Err: err})
		return
	}
	g.port.Committed(q, func(c broker.Committed) {
		c.Offsets = only(c.Offsets, func(o broker.CommitOffset) bool { return a.sees(o.Topic) })
		done(c)
	})
}

// DescribeGroups takes Describe on each.
func (g *Guard) DescribeGroups(who broker.Who, names []string, deadline time.Time, done func([]broker.DescribedGroup)) {
	a := g.asker(who)
	batch[string, broker.DescribedGroup]{
		check:   func(name string) error { return a.need(access.Describe, groupNamed(name)) },
		refused: func(name string, err error) broker.DescribedGroup { return broker.DescribedGroup{Name: name, Err: err} },
		ask: func(names []string, done func([]broker.DescribedGroup)) {
			g.port.DescribeGroups(who, names, deadline, done)
		},
		tell: func(_ string, d broker.DescribedGroup) broker.DescribedGroup { return a.visibleGroup(d) },
	}.run(names, done)
}

// visibleGroup leaves out the subscriptions and assignments that name a topic which who may not describe. The journal goes with them,
// since clients name topics in their reasons for a rebalance.
func (a asker) visibleGroup(d broker.DescribedGroup) broker.DescribedGroup {
	if a.super() {
		return d
	}
	d.Members = slices.Clone(d.Members)
	for i := range d.Members {
		m := &d.Members[i]
		topics, _ := group.Subscribed(d.ProtocolType, m.Metadata)
		if slices.ContainsFunc(topics, func(t string) bool { return !a.sees(t) }) {
			m.Metadata, d.Journal = nil, nil
		}
		parts, _ := group.Assigned(d.ProtocolType, m.Assignment)
		if slices.ContainsFunc(parts, func(p group.TopicPartition) bool { return !a.sees(p.Topic) }) {
			m.Metadata, m.Assignment, d.Journal = nil, nil, nil
		}
	}
	return d
}

// InspectGroup is made of DescribeGroups, as it is behind the guard.
func (g *Guard) InspectGroup(ctx context.Context, who broker.Who, name string) (broker.GroupReport, error) {
	return broker.Inspect(ctx, g, g.o.Now(), who, name)
}

// ListGroups lists those on which who has Describe. As in Kafka, Describe on the cluster shows all.
func (g *Guard) ListGroups(who broker.Who, deadline time.Time, done func([]broker.ListedGroup, error)) {
	a := g.asker(who)
	if err := a.loggedIn(access.Group); err != nil {
		done(nil, err)
		return
	}
	all := a.may(access.Describe, theCluster)
	g.port.ListGroups(who, deadline, func(list []broker.ListedGroup, err error) {
		done(only(list, func(l broker.ListedGroup) bool { return all || a.may(access.Describe, groupNamed(l.Name)) }), err)
	})
}

// DeleteGroups takes Delete on each.
func (g *Guard) DeleteGroups(who broker.Who, names []string, deadline time.Time, done func([]error)) {
	a := g.asker(who)
	batch[string, error]{
		check:   func(name string) error { return a.need(access.Delete, groupNamed(name)) },
		refused: asError[string],
		ask:     func(names []string, done func([]error)) { g.port.DeleteGroups(who, names, deadline, done) },
		tell: func(name string, err error) error {
			a.changed(change{"delete group", "group", name, ""}, err)
			return err
		},
	}.run(names, done)
}

// DeleteGroupOffsets takes Delete on the group and Read on each topic.
func (g *Guard) DeleteGroupOffsets(who broker.Who, name string, p []group.TopicPartition, deadline time.Time, done func([]error, error)) {
	a := g.asker(who)
	if err := a.need(access.Delete, groupNamed(name)); err != nil {
		done(nil, err)
		return
	}
	need := a.needNames(access.Read)
	s := sift(p, func(p group.TopicPartition) error { return need(p.Topic) })
	if len(s.allowed) == 0 && len(p) > 0 {
		done(s.refusals, nil)
		return
	}
	g.port.DeleteGroupOffsets(who, name, s.allowed, deadline, func(errs []error, err error) {
		words := make([]string, len(s.allowed))
		for i, p := range s.allowed {
			words[i] = fmt.Sprintf("%s/%d", p.Topic, p.Partition)
		}
		a.changed(change{"delete offsets", "group", name, strings.Join(words, " ")}, cmp.Or(err, cmp.Or(errs...)))
		if err != nil {
			done(nil, err)
			return
		}
		done(merge(s, errs, asError[group.TopicPartition]), nil)
	})
}
