package broker

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// cluster returns the port that reaches every node.
func (b *Broker) cluster() Inner {
	if b.c.Cluster == nil {
		return b
	}
	return b.c.Cluster()
}

// shareGroup returns a group with its current settings. Errors: fault.InvalidGroupID, fault.UnsupportedVersion.
func (b *Broker) shareGroup(name string) (stream.ShareGroup, error) {
	table := b.Table()
	return stream.ShareGroup{
		ID: name, Settings: shareSettings(table.GroupConfig(name)), Defaults: shareSettings(config.DefaultGroup()), Version: table.Version,
	}, cmp.Or(checkGroup(name), meta.KnowGroupKinds(table))
}

func shareSettings(g *config.Group) queue.ShareSettings {
	s := &g.Share
	return queue.ShareSettings{
		LockDuration: s.LockDuration, DeliveryLimit: s.DeliveryLimit, MaxLocks: s.MaxRecordLocks, ReadCommitted: s.ReadCommitted,
		DeadLetters: s.DeadLetterTopic, CopyRecords: s.DeadLetterCopy,
	}
}

// concurrently starts n calls, and passes their results in order to done.
func concurrently[A any](n int, start func(i int, done func(A)), done func([]A)) {
	results := make([]A, n)
	var left atomic.Int64
	left.Store(int64(n) + 1)
	end := func() {
		if left.Add(-1) == 0 {
			done(results)
		}
	}
	for i := range results {
		start(i, func(a A) {
			results[i] = a
			end()
		})
	}
	end()
}

// OpenShare implements ShareState.
func (b *Broker) OpenShare(at At, o OpenShare, done func(queue.Description, error)) {
	g, err := b.shareGroup(string(o.Group))
	if err != nil {
		done(queue.Description{}, err)
		return
	}
	askStream(b, at, stream.OpenShare{Group: g, From: o.From, Reset: o.Reset}, done)
}

// DescribeShare implements ShareState.
func (b *Broker) DescribeShare(at At, d DescribeShare, done func(queue.Description, error)) {
	g, err := b.shareGroup(string(d.Group))
	if err != nil {
		done(queue.Description{}, err)
		return
	}
	askStream(b, at, stream.DescribeShare{Group: g, Isolate: d.Isolate}, done)
}

// ChangeShareQueues carries out a coordinator's group.QueueChange, on whichever nodes lead the partitions.
func (b *Broker) ChangeShareQueues(name string, c group.QueueChange, deadline time.Time, done func(error)) {
	q := shareQueues{b: b, group: name, topic: b.Table().ByID[c.ID], deadline: deadline}
	switch {
	case q.topic == nil: // its queues went with it
		done(nil)
	case c.Delete && q.topic.Internal:
		done(nil)
	case c.Delete: // also from added partitions that the coordinator has not seen, where gRPC workers may have the queue
		q.each(c.From, record.Partition(len(q.topic.Partitions)), q.delete, done)
	case q.topic.Config.Stream != nil && q.topic.Config.Stream.Retention != config.RetainToLimits:
		done(nil) // here a queue changes what others get, so it is left to ShareFetch, which needs Read on the topic
	default:
		q.create(c.From, c.To, done)
	}
}

// shareQueues is the queues of one share group on one topic.
type shareQueues struct {
	b        *Broker
	group    string
	topic    *placement.Topic
	deadline time.Time
}

func (q shareQueues) at(p record.Partition) At {
	return At{Topic: q.topic.Name, TopicID: q.topic.ID, Partition: p, Deadline: q.deadline}
}

func (q shareQueues) each(from, to record.Partition, call func(record.Partition, func(error)), done func(error)) {
	concurrently(int(max(to-from, 0)), func(i int, done func(error)) { call(from+record.Partition(i), done) },
		func(errs []error) { done(cmp.Or(errs...)) })
}

func (q shareQueues) delete(p record.Partition, done func(error)) {
	q.b.cluster().DeleteQueue(q.at(p), stream.DeleteQueue{Name: queue.ShareName(q.group)}, func(_ stream.Done, err error) {
		if fault.CodeOf(err) == fault.UnknownQueue {
			err = nil
		}
		done(err)
	})
}

// create keeps the invariant of package queues: partition 0 is the last to get the queue, and is the model for added partitions.
func (q shareQueues) create(from, to record.Partition, done func(error)) {
	q.b.cluster().DescribeShare(q.at(0), DescribeShare{Group: []byte(q.group)}, func(first queue.Description, err error) {
		open := q.openAtReset
		switch share := first.Config.Share; {
		case err != nil && fault.CodeOf(err) != fault.UnknownQueue:
			done(err)
			return
		case err == nil && (share.Group == "" || from > 0 && !share.Unindexed):
			open = func(p record.Partition, done func(error)) { q.openLike(first.Config, p, done) }
		case from > 0:
			open = func(p record.Partition, done func(error)) { q.open(p, 0, done) }
		}
		q.each(max(from, 1), to, open, func(err error) {
			if err != nil || from > 0 {
				done(err)
				return
			}
			open(0, done)
		})
	})
}

func (q shareQueues) open(p record.Partition, from record.Offset, done func(error)) {
	q.b.cluster().OpenShare(q.at(p), OpenShare{Group: []byte(q.group), From: from}, func(_ queue.Description, err error) { done(err) })
}

// openLike gives a missing queue the settings that a gRPC or NATS client has chosen for another partition.
func (q shareQueues) openLike(model queue.Config, p record.Partition, done func(error)) {
	model.Start, model.StartOffset, model.StartTime = queue.StartFirst, 0, time.Time{}
	put := stream.PutQueue{Name: queue.ShareName(q.group), Config: model, Mode: stream.Ensure, Spread: true}
	q.b.cluster().PutQueue(q.at(p), put, func(_ stream.Put, err error) {
		if err != nil {
			done(err)
			return
		}
		q.open(p, 0, done)
	})
}

// openAtReset starts a missing queue where share.auto.offset.reset says.
func (q shareQueues) openAtReset(p record.Partition, done func(error)) {
	settings := &q.b.Table().GroupConfig(q.group).Share
	if settings.Reset == config.ResetEarliest {
		q.open(p, 0, done)
		return
	}
	// The end is read first, so that a record which arrives during the search by time is not skipped.
	q.offsetAt(p, TimestampLatest, done, func(end record.Offset) {
		if settings.Reset == config.ResetLatest {
			q.open(p, end, done)
			return
		}
		q.offsetAt(p, max(q.b.c.Now().Add(-settings.ResetDuration).UnixMilli(), 0), done, func(found record.Offset) {
			if found < 0 {
				found = end
			}
			q.open(p, found, done)
		})
	})
}

func (q shareQueues) offsetAt(p record.Partition, timestampMs int64, failed func(error), found func(record.Offset)) {
	query := OffsetQuery{Topic: q.topic.Name, Partition: p, Epoch: record.NoEpoch, TimestampMs: timestampMs}
	q.b.cluster().ListOffsets(Who{}, []OffsetQuery{query}, q.deadline, func(a []OffsetAnswer) {
		if a[0].Err != nil {
			failed(a[0].Err)
			return
		}
		found(a[0].Offset)
	})
}

// openAssigned creates a queue that a ShareFetch finds missing, if the partition is assigned to the member. Without that check a
// late request would bring back the queue of a deleted group. Error: fault.UnknownQueue.
func (q shareQueues) openAssigned(member string, p record.Partition, done func(error)) {
	q.b.cluster().DescribeGroups(Who{}, []string{q.group}, q.deadline, func(all []DescribedGroup) {
		d := all[0]
		has := func(t group.TopicPartitions) bool {
			return t.ID == q.topic.ID && slices.Contains(t.Partitions, int32(p))
		}
		assigned := func(m group.DescribedMember) bool { return m.ID == member && slices.ContainsFunc(m.Assigned, has) }
		switch {
		case d.Err != nil:
			done(d.Err)
		case d.Kind == group.KindShare && slices.ContainsFunc(d.Members, assigned):
			q.openAtReset(p, done)
		default:
			done(fault.New(fault.UnknownQueue, "share group %.300q has no state for %s/%d", q.group, q.topic.Name, p).
				WithHint("join the group, and fetch the partitions that it assigns"))
		}
	})
}
