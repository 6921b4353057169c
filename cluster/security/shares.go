package security

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

// ShareFetch needs Read on the group and on each topic.
func (g *Guard) ShareFetch(f broker.ShareFetch, done func(broker.ShareFetched)) (cancel func()) {
	a := g.authorization(f.Who)
	if err := a.need(access.Read, groupNamed(f.Group)); err != nil {
		done(broker.ShareFetched{Err: err})
		return nothing
	}
	need := a.needTopics(access.Read)
	s := sift(f.Partitions, func(p record.TopicPartition) error { return need("", p.Topic) })
	f.Partitions = s.allowed
	return g.port.ShareFetch(f, func(r broker.ShareFetched) {
		if r.Err == nil {
			r.Partitions = merge(s, r.Partitions, func(_ record.TopicPartition, err error) broker.SharePartition {
				return broker.SharePartition{Err: err}
			})
		}
		done(r)
	})
}

// ShareAcknowledge needs Read on the group and on each topic.
func (g *Guard) ShareAcknowledge(q broker.ShareAcknowledge, done func(broker.ShareAcknowledged)) {
	a := g.authorization(q.Who)
	if err := a.need(access.Read, groupNamed(q.Group)); err != nil {
		done(broker.ShareAcknowledged{Err: err})
		return
	}
	need := a.needTopics(access.Read)
	s := sift(q.Partitions, func(p broker.PartitionAcknowledgements) error { return need("", p.Topic) })
	q.Partitions = s.allowed
	g.port.ShareAcknowledge(q, func(r broker.ShareAcknowledged) {
		if r.Err == nil {
			r.Errs = merge(s, r.Errs, asError[broker.PartitionAcknowledgements])
		}
		done(r)
	})
}

// DescribeShareOffsets needs Describe on the group and on each named topic. A request for all offsets returns those of the topics that
// the caller may describe.
func (g *Guard) DescribeShareOffsets(
	who broker.Who, name string, p []group.TopicPartition, deadline time.Time, done func([]broker.ShareOffset, error),
) {
	a := g.authorization(who)
	if err := a.need(access.Describe, groupNamed(name)); err != nil {
		done(nil, err)
		return
	}
	need := a.needNames(access.Describe)
	s := sift(p, func(p group.TopicPartition) error { return need(p.Topic) })
	denied := func(p group.TopicPartition, err error) broker.ShareOffset {
		return broker.ShareOffset{Topic: p.Topic, Partition: p.Partition, Start: -1, Lag: -1, LeaderEpoch: record.NoEpoch, Err: err}
	}
	if len(s.allowed) == 0 && len(p) > 0 {
		done(merge(s, nil, denied), nil)
		return
	}
	g.port.DescribeShareOffsets(who, name, s.allowed, deadline, func(offsets []broker.ShareOffset, err error) {
		if err != nil || p == nil {
			done(only(offsets, func(o broker.ShareOffset) bool { return a.sees(o.Topic) }), err)
			return
		}
		done(merge(s, offsets, denied), nil)
	})
}

// AlterShareOffsets needs Read on the group and on each topic.
func (g *Guard) AlterShareOffsets(who broker.Who, name string, to []broker.ShareOffset, deadline time.Time, done func([]error, error)) {
	a := g.authorization(who)
	if err := a.need(access.Read, groupNamed(name)); err != nil {
		done(nil, err)
		return
	}
	need := a.needNames(access.Read)
	s := sift(to, func(o broker.ShareOffset) error { return need(o.Topic) })
	if len(s.allowed) == 0 && len(to) > 0 {
		done(s.denials, nil)
		return
	}
	g.port.AlterShareOffsets(who, name, s.allowed, deadline, func(errs []error, err error) {
		moves := make([]string, len(s.allowed))
		for i, o := range s.allowed {
			moves[i] = fmt.Sprintf("%s/%d to %d", o.Topic, o.Partition, o.Start)
		}
		a.changed(change{"alter share offsets", "group", name, strings.Join(moves, ", ")}, cmp.Or(err, cmp.Or(errs...)))
		if err == nil {
			errs = merge(s, errs, asError[broker.ShareOffset])
		}
		done(errs, err)
	})
}

// DeleteShareOffsets needs Delete on the group and Read on each topic.
func (g *Guard) DeleteShareOffsets(who broker.Who, name string, topics []string, deadline time.Time, done func([]error, error)) {
	a := g.authorization(who)
	if err := a.need(access.Delete, groupNamed(name)); err != nil {
		done(nil, err)
		return
	}
	s := sift(topics, a.needNames(access.Read))
	if len(s.allowed) == 0 && len(topics) > 0 {
		done(s.denials, nil)
		return
	}
	g.port.DeleteShareOffsets(who, name, s.allowed, deadline, func(errs []error, err error) {
		a.changed(change{"delete share offsets", "group", name, strings.Join(s.allowed, " ")}, cmp.Or(err, cmp.Or(errs...)))
		if err == nil {
			errs = merge(s, errs, asError[string])
		}
		done(errs, err)
	})
}
