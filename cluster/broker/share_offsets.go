package broker

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// DescribeShareOffsets implements Shares. As in Kafka, a missing group, topic or partition has no offsets and is not an error.
func (b *Broker) DescribeShareOffsets(_ Who, name string, p []group.TopicPartition, deadline time.Time, done func([]ShareOffset, error)) {
	if _, err := b.shareGroup(name); err != nil {
		done(nil, err)
		return
	}
	deadline = b.by(deadline)
	b.cluster().DescribeGroups(Who{}, []string{name}, deadline, func(d []DescribedGroup) {
		if d[0].Err != nil {
			done(nil, d[0].Err)
			return
		}
		table, used, all := b.Table(), map[string]bool{}, p == nil
		for _, shared := range d[0].ShareTopics {
			if t := table.ByID[shared.ID]; t != nil {
				used[t.Name] = true
				for n := 0; all && n < len(t.Partitions); n++ {
					p = append(p, group.TopicPartition{Topic: t.Name, Partition: record.Partition(n)})
				}
			}
		}
		describe := func(i int, done func(ShareOffset)) { b.shareOffset(name, p[i], used[p[i].Topic], deadline, done) }
		concurrently(len(p), describe, func(offsets []ShareOffset) {
			done(slices.DeleteFunc(offsets, func(o ShareOffset) bool { return all && o.Start < 0 && o.Err == nil }), nil)
		})
	})
}

// shareOffset describes one partition. It starts no stream actor for a topic that the group has not used.
func (b *Broker) shareOffset(name string, p group.TopicPartition, used bool, deadline time.Time, done func(ShareOffset)) {
	o := ShareOffset{Topic: p.Topic, Partition: p.Partition, Start: -1, Lag: -1, LeaderEpoch: record.NoEpoch}
	t, err := b.sharePartition(p.Topic, p.Partition)
	if t != nil {
		o.TopicID = t.ID
	}
	if err != nil || !used {
		done(o)
		return
	}
	at := At{TopicID: t.ID, Partition: p.Partition, Deadline: deadline}
	b.cluster().DescribeShare(at, DescribeShare{Group: []byte(name)}, func(d queue.Description, err error) {
		if err == nil {
			o.Start, o.End, o.Lag, o.InFlight = d.Floor.Next, d.End, d.Pending+int64(d.Out), int64(d.Out)
			o.GivenUp, o.Dropped, o.Removed = d.GivenUp, d.Dropped, d.Removed
			o.LeaderEpoch = b.Leader(Who{}, TopicRef{ID: t.ID}, p.Partition).Epoch
		} else if fault.CodeOf(err) != fault.UnknownQueue {
			o.Err = err
		}
		done(o)
	})
}

// sharePartition finds the topic of a partition that can have a queue. It returns the topic also with an error, if it exists.
func (b *Broker) sharePartition(topic string, p record.Partition) (*placement.Topic, error) {
	t := b.Table().Topics[topic]
	switch {
	case t == nil || p < 0 || int(p) >= len(t.Partitions):
		return t, fault.New(fault.UnknownTopicOrPartition, "partition %.300s/%d does not exist", topic, p).
			WithHint("check the name with a topic listing")
	case t.Internal:
		return t, fault.New(fault.InvalidTopic, "topic %q is internal, and has no share groups", topic)
	}
	return t, nil
}

// AlterShareOffsets implements Shares.
func (b *Broker) AlterShareOffsets(_ Who, name string, to []ShareOffset, deadline time.Time, done func([]error, error)) {
	if _, err := b.shareGroup(name); err != nil {
		done(nil, err)
		return
	}
	deadline = b.by(deadline)
	invalid, topics := make([]error, len(to)), map[string]*placement.Topic{}
	for i, o := range to {
		t, err := b.sharePartition(o.Topic, o.Partition)
		if err == nil && (o.Start < 0 || o.Start == math.MaxInt64) {
			err = fault.New(fault.InvalidRequest, "a share group cannot start at offset %d", o.Start).WithHint("name an offset of the partition")
		}
		if invalid[i] = err; err == nil {
			topics[o.Topic] = t
		}
	}
	restart := func(i int, done func(error)) {
		if invalid[i] != nil {
			done(invalid[i])
			return
		}
		at := At{TopicID: topics[to[i].Topic].ID, Partition: to[i].Partition, Deadline: deadline}
		b.cluster().OpenShare(at, OpenShare{Group: []byte(name), From: to[i].Start, Reset: true},
			func(_ queue.Description, err error) { done(err) })
	}
	add := ChangeShareTopics{Group: name, Topics: slices.Sorted(maps.Keys(topics)), Deadline: deadline}
	b.cluster().ChangeShareTopics(add, func(_ []error, err error) {
		if err != nil {
			done(nil, err)
			return
		}
		concurrently(len(to), restart, func(errs []error) { done(errs, nil) })
	})
}

// DeleteShareOffsets implements Shares.
func (b *Broker) DeleteShareOffsets(_ Who, name string, topics []string, deadline time.Time, done func([]error, error)) {
	if _, err := b.shareGroup(name); err != nil {
		done(nil, err)
		return
	}
	b.cluster().ChangeShareTopics(ChangeShareTopics{Group: name, Topics: topics, Delete: true, Deadline: b.by(deadline)}, done)
}

// ChangeShareTopics implements ShareState.
func (b *Broker) ChangeShareTopics(c ChangeShareTopics, done func([]error, error)) {
	if err := b.runsInside(c.Group, fault.GroupIDNotFound); err != nil {
		done(nil, err)
		return
	}
	var request any = group.AddShareTopics{Topics: c.Topics}
	if c.Delete {
		request = group.DeleteShareTopics{Topics: c.Topics}
	}
	b.askGroup(c.Group, c.Deadline, request, func(r group.Reply) {
		deleted, _ := r.Answer.(group.OffsetsDeleted)
		done(deleted.Errs, r.Err)
	})
}
