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

// Coordinator needs Describe on the group.
func (g *Guard) Coordinator(who broker.Who, name string, deadline time.Time, done func(broker.Coordinated)) {
	if err := g.authorization(who).need(access.Describe, groupNamed(name)); err != nil {
		done(broker.Coordinated{Err: err})
		return
	}
	g.port.Coordinator(who, name, deadline, done)
}

// JoinGroup needs Read on the group.
func (g *Guard) JoinGroup(j broker.JoinGroup, done func(group.Joined, error)) (cancel func()) {
	if err := g.authorization(j.Who).need(access.Read, groupNamed(j.Group)); err != nil {
		done(group.Joined{Member: j.Join.Who.ID, Generation: -1}, err)
		return nothing
	}
	return g.port.JoinGroup(j, done)
}

// SyncGroup needs Read on the group.
func (g *Guard) SyncGroup(s broker.SyncGroup, done func(group.Synced, error)) (cancel func()) {
	if err := g.authorization(s.Who).need(access.Read, groupNamed(s.Group)); err != nil {
		done(group.Synced{}, err)
		return nothing
	}
	return g.port.SyncGroup(s, done)
}

// Heartbeat needs Read on the group.
func (g *Guard) Heartbeat(h broker.Heartbeat, done func(error)) {
	if err := g.authorization(h.Who).need(access.Read, groupNamed(h.Group)); err != nil {
		done(err)
		return
	}
	g.port.Heartbeat(h, done)
}

// LeaveGroup needs Read on the group.
func (g *Guard) LeaveGroup(l broker.LeaveGroup, done func([]error, error)) {
	if err := g.authorization(l.Who).need(access.Read, groupNamed(l.Group)); err != nil {
		done(nil, err)
		return
	}
	g.port.LeaveGroup(l, done)
}

// needCommit checks what an offset commit needs beside Read on its topics.
func (a authorization) needCommit(name string, within *broker.Within) error {
	if within != nil {
		if err := a.need(access.Write, transactor(within.ID)); err != nil {
			return err
		}
	}
	return a.need(access.Read, groupNamed(name))
}

// CommitGroup needs Read on the group and on each topic, and Write on the transactional id, if there is one.
func (g *Guard) CommitGroup(c broker.CommitGroup, done func([]error)) {
	a := g.authorization(c.Who)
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

// Commit needs the same as CommitGroup, and is denied as a whole.
func (g *Guard) Commit(c broker.Commit, done func(error)) {
	a := g.authorization(c.Who)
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

// Committed needs Describe on the group and on each named topic. One denied topic fails the whole request: an offset has no error
// of its own, and "none" would make a consumer start over. A request for all offsets returns those of the topics that the caller
// may describe.
func (g *Guard) Committed(q broker.CommittedQuery, done func(broker.Committed)) {
	a := g.authorization(q.Who)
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

// DescribeGroups needs Describe on each.
func (g *Guard) DescribeGroups(who broker.Who, names []string, deadline time.Time, done func([]broker.DescribedGroup)) {
	a := g.authorization(who)
	batch[string, broker.DescribedGroup]{
		check:   func(name string) error { return a.need(access.Describe, groupNamed(name)) },
		refused: func(name string, err error) broker.DescribedGroup { return broker.DescribedGroup{Name: name, Err: err} },
		ask: func(names []string, done func([]broker.DescribedGroup)) {
			g.port.DescribeGroups(who, names, deadline, done)
		},
		tell: func(_ string, d broker.DescribedGroup) broker.DescribedGroup { return a.visibleGroup(d) },
	}.run(names, done)
}

// visibleGroup leaves out the subscriptions and assignments that name a topic which the caller may not describe. The journal is
// left out with them, because clients name topics in their rebalance reasons.
func (a authorization) visibleGroup(d broker.DescribedGroup) broker.DescribedGroup {
	if a.super() {
		return d
	}
	d.Members = slices.Clone(d.Members)
	if d.Kind != group.KindClassic {
		return a.visibleAssignments(d)
	}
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

// InspectGroup is built on the guarded DescribeGroups, as the port builds it on its own.
func (g *Guard) InspectGroup(ctx context.Context, who broker.Who, name string) (broker.GroupReport, error) {
	return broker.Inspect(ctx, g, g.o.Now(), who, name)
}

// ListGroups lists the groups that the caller may describe. As in Kafka, Describe on the cluster shows all.
func (g *Guard) ListGroups(who broker.Who, deadline time.Time, done func([]broker.ListedGroup, error)) {
	a := g.authorization(who)
	if err := a.authenticated(access.Group); err != nil {
		done(nil, err)
		return
	}
	all := a.may(access.Describe, theCluster)
	g.port.ListGroups(who, deadline, func(list []broker.ListedGroup, err error) {
		done(only(list, func(l broker.ListedGroup) bool { return all || a.may(access.Describe, groupNamed(l.Name)) }), err)
	})
}

// DeleteGroups needs Delete on each.
func (g *Guard) DeleteGroups(who broker.Who, names []string, deadline time.Time, done func([]error)) {
	a := g.authorization(who)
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

// DeleteGroupOffsets needs Delete on the group and Read on each topic.
func (g *Guard) DeleteGroupOffsets(who broker.Who, name string, p []group.TopicPartition, deadline time.Time, done func([]error, error)) {
	a := g.authorization(who)
	if err := a.need(access.Delete, groupNamed(name)); err != nil {
		done(nil, err)
		return
	}
	need := a.needNames(access.Read)
	s := sift(p, func(p group.TopicPartition) error { return need(p.Topic) })
	if len(s.allowed) == 0 && len(p) > 0 {
		done(s.denials, nil)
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
