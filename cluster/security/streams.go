package security

import (
	"fmt"
	"slices"
	"sync"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/access"
)

func (a authorization) needAt(op access.Operation, at broker.At) error {
	return a.needTopic(op, at.Topic, at.TopicID)
}

// topicAt is the topic that the broker will use.
func (a authorization) topicAt(at broker.At) access.Resource {
	return topicNamed(a.nameOf(at.Topic, at.TopicID))
}

// Publish needs Write on the topic. Records that roll others up or end a schedule need Delete too, and a schedule with a source needs
// Read. Without that they are stream.Failed.
func (g *Guard) Publish(at broker.At, p stream.Publish, done func(stream.Published, error)) {
	a := g.authorization(at.Who)
	if err := a.needAt(access.Write, at); err != nil {
		done(stream.Published{}, err)
		return
	}
	bypasses := func(p stream.Proposal) bool { return bypassesHandler(&p.Record) }
	if err := a.needForMailbox(a.topicAt(at).Name, func() bool { return slices.ContainsFunc(p.Records, bypasses) }); err != nil {
		done(stream.Published{}, err)
		return
	}
	needsMore := func(p stream.Proposal) bool {
		return rollsUp(&p.Record) || advancesSchedule(&p.Record) || copiesSource(&p.Record)
	}
	if slices.ContainsFunc(p.Records, needsMore) {
		g.publishSome(a, at, p, done)
		return
	}
	g.port.Publish(at, p, done)
}

// publishSome publishes the records for which the caller has the further permissions.
func (g *Guard) publishSome(a authorization, at broker.At, p stream.Publish, done func(stream.Published, error)) {
	mayDelete := sync.OnceValue(func() error { return a.need(access.Delete, a.topicAt(at)) })
	mayRead := sync.OnceValue(func() error { return a.need(access.Read, a.topicAt(at)) })
	allowed, merge := p.Sift(func(p *stream.Proposal) (err error) {
		if rollsUp(&p.Record) || advancesSchedule(&p.Record) {
			err = mayDelete()
		}
		if err == nil && copiesSource(&p.Record) {
			err = mayRead()
		}
		return err
	})
	if len(allowed.Records) == 0 {
		done(merge(stream.Published{}), nil)
		return
	}
	g.port.Publish(at, allowed, func(published stream.Published, err error) {
		if err == nil {
			published = merge(published)
		}
		done(published, err)
	})
}

// DescribeStream needs Describe on the topic. Listing subjects needs Read: they are the keys of its records.
func (g *Guard) DescribeStream(at broker.At, q stream.Describe, done func(stream.Description, error)) {
	op := access.Describe
	if q.Subjects != "" {
		op = access.Read
	}
	if err := g.authorization(at.Who).needAt(op, at); err != nil {
		done(stream.Description{}, err)
		return
	}
	g.port.DescribeStream(at, q, done)
}

// FindRecords needs Read on the topic.
func (g *Guard) FindRecords(at broker.At, q stream.Find, done func(broker.FoundRecords, error)) {
	if err := g.authorization(at.Who).needAt(access.Read, at); err != nil {
		done(broker.FoundRecords{}, err)
		return
	}
	g.port.FindRecords(at, q, done)
}

// PurgeStream needs Delete on the topic. The filter is not audited, because it may be the key of a record.
func (g *Guard) PurgeStream(at broker.At, p stream.Purge, done func(stream.Removed, error)) {
	a := g.authorization(at.Who)
	if err := a.needAt(access.Delete, at); err != nil {
		done(stream.Removed{}, err)
		return
	}
	g.port.PurgeStream(at, p, func(r stream.Removed, err error) {
		a.changed(change{"purge stream", "topic", a.topicAt(at).Name, fmt.Sprintf("partition %d, %d records", at.Partition, r.Records)}, err)
		done(r, err)
	})
}

// RemoveRecord needs Delete on the topic.
func (g *Guard) RemoveRecord(at broker.At, r stream.Remove, done func(stream.Removed, error)) {
	a := g.authorization(at.Who)
	if err := a.needAt(access.Delete, at); err != nil {
		done(stream.Removed{}, err)
		return
	}
	c := change{"remove record", "topic", a.topicAt(at).Name, fmt.Sprintf("partition %d, offset %d", at.Partition, r.Offset)}
	if r.Erase {
		c.operation = "erase record"
	}
	g.port.RemoveRecord(at, r, func(removed stream.Removed, err error) {
		a.changed(c, err)
		done(removed, err)
	})
}
