package broker

// Mirrored topics. Package meta describes how a promotion ends the copies; this file has the requests of a mirror, and the check that
// keeps everybody else out.

import (
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
)

// Mirrors has the requests of mirrors. It is part of Inner and not of Port, so no gateway can make them. Calls return at once, like
// those of Port. The error for a topic that is not mirrored is meta.NotMirrored.
type Mirrors interface {
	// CreateMirrored creates topics that have an Origin, and waits for their leaders.
	CreateMirrored(topics []meta.NewTopic, deadline time.Time, done func([]error))
	// GrowMirrored adds partitions, for a request with AsMirror.
	GrowMirrored(more meta.MorePartitions, deadline time.Time, done func(error))
	// AlterMirrored passes changes with AsMirror to the controller.
	AlterMirrored(changes []meta.TopicChange, deadline time.Time, done func([]error))
	// Copy appends batches at the offsets that they have. It validates their records on the caller's goroutine. Errors: those of Produce,
	// fault.ConditionFailed for another end, and fault.ProducerFenced during a promotion.
	Copy(c Copy, done func(Produced))
	// TrimCopy moves the log start up, whatever the topic's cleanup.policy. Only LogStart and Err of the response count.
	TrimCopy(t TrimCopy, done func(Produced))
}

// Copy is an append that keeps offsets; see partition.Append.Keep. Frame is as in Produce.
type Copy struct {
	Who       Who
	Partition record.TopicPartition
	End       record.Offset // of the log, as the caller knows it
	Frame     []byte
	Deadline  time.Time
}

// TrimCopy asks for the records of a mirrored partition before Start to be deleted.
type TrimCopy struct {
	Who       Who
	Partition record.TopicPartition
	Start     record.Offset
	Deadline  time.Time
}

// CreateMirrored implements Mirrors.
func (b *Broker) CreateMirrored(topics []meta.NewTopic, deadline time.Time, done func([]error)) {
	// A controller of an earlier build would ignore the origin, and create writable topics.
	if err := meta.KnowMirrors(b.Table()); err != nil {
		done(failAll(len(topics), err))
		return
	}
	ask(b, deadline, controller.CreateTopics{Topics: topics, Deadline: deadline}, func(a controller.TopicsCreated, err error) {
		errs := failAll(len(topics), err)
		var made []string
		for i, t := range a.Topics {
			if errs[i] = t.Err; t.Err == nil {
				made = append(made, t.Name)
			}
		}
		b.awaitLeaders(made, deadline, func() { done(errs) })
	})
}

// GrowMirrored implements Mirrors. It records no placement.Ends: the other cluster has grown the topic at other offsets.
func (b *Broker) GrowMirrored(more meta.MorePartitions, deadline time.Time, done func(error)) {
	m := controller.CreatePartitions{Topics: []meta.MorePartitions{more}, Deadline: deadline}
	ask(b, deadline, m, func(a controller.PartitionsCreated, err error) {
		if err == nil {
			err = a.Errs[0]
		}
		b.awaitLeaders([]string{more.Topic}, deadline, func() { done(err) })
	})
}

// AlterMirrored implements Mirrors.
func (b *Broker) AlterMirrored(changes []meta.TopicChange, deadline time.Time, done func([]error)) {
	ask(b, deadline, controller.AlterTopics{Topics: changes, Deadline: deadline}, func(a controller.TopicsAltered, err error) {
		errs := failAll(len(changes), err)
		copy(errs, a.Errs)
		done(errs)
	})
}

func failAll(n int, err error) []error {
	errs := make([]error, n)
	for i := range errs {
		errs[i] = err
	}
	return errs
}

// Copy implements Mirrors.
func (b *Broker) Copy(c Copy, done func(Produced)) {
	t, r, err := b.routeMirrored(c.Partition)
	if err == nil {
		err = b.admitCopy(t, c.Frame, c.End)
	}
	if err != nil {
		done(notProduced(unapplied.Mark(err)))
		return
	}
	m := partition.Append{
		Acks: -1, Epoch: record.NoEpoch, Frame: c.Frame, Deadline: c.Deadline, ExpectEnd: &c.End, Keep: true, KeepEpoch: t.Mirror.Epoch,
	}
	count, records, size := b.c.Traffic.Writer(c.Who, t.Name), recordsIn(c.Frame[FrameRoom:], 0), len(c.Frame)
	r.Ref.Ask(c.Deadline, m, func(answer any, err error) {
		a, err := replyOf(answer, err)
		if err != nil {
			done(notProduced(b.underWay(err, size)))
			return
		}
		count.Add(records, size-FrameRoom)
		done(Produced{Base: a.Base, LogStart: a.LogStart, AppendTimeMs: -1})
	})
}

// TrimCopy implements Mirrors.
func (b *Broker) TrimCopy(q TrimCopy, done func(Produced)) {
	t, r, err := b.routeMirrored(q.Partition)
	if err == nil && q.Start < 0 {
		err = fault.New(fault.OffsetOutOfRange, "%s/%d cannot start at offset %d", t.Name, q.Partition.Partition, q.Start)
	}
	if err == nil && isFenced(t, r.View.Load()) { // this node may not know yet that the topic has local records
		err = fault.New(fault.ProducerFenced, "topic %s is being promoted", t.Name)
	}
	if err != nil {
		done(notProduced(unapplied.Mark(err)))
		return
	}
	r.Ref.Ask(q.Deadline, partition.Trim{To: q.Start, Deadline: q.Deadline}, func(answer any, err error) {
		a, err := replyOf(answer, err)
		if err != nil {
			done(notProduced(err))
			return
		}
		done(Produced{Base: -1, LogStart: a.Base, AppendTimeMs: -1})
	})
}

func notProduced(err error) Produced {
	return Produced{Base: -1, LogStart: -1, AppendTimeMs: -1, Err: err}
}

func (b *Broker) routeMirrored(tp record.TopicPartition) (*placement.Topic, Replica, error) {
	t, r, err := b.route("", tp.Topic, tp.Partition)
	if t != nil && !t.Mirrored() {
		err = meta.NotMirrored(t.Name)
	}
	return t, r, err
}

// admitCopy is admit for batches that the other cluster has accepted under its own settings. So it checks only that every reader can
// decode them, and that the node has room.
func (b *Broker) admitCopy(t *placement.Topic, frame []byte, end record.Offset) error {
	switch n := len(frame) - FrameRoom; {
	case !b.room(len(frame)):
		return diskFull()
	case n <= 0:
		return fault.New(fault.InvalidRecord, "a copy for %q holds no batch", t.Name)
	case n > config.MaxMaxMessageBytes:
		return fault.New(fault.RecordListTooLarge, "%d bytes of batches for one partition of topic %q are over %d",
			n, t.Name, config.MaxMaxMessageBytes)
	}
	var span, records int64
	for rest := frame[FrameRoom:]; len(rest) > 0; {
		batch, tail, err := record.Next(rest)
		if err != nil {
			return err
		}
		span, records = int64(batch.LastOffset()-end), records+int64(batch.Count())
		if err := b.admitCopiedBatch(batch); err != nil {
			return fault.New(fault.CodeOf(err), "the batch at offset %d cannot be copied to %q: %w", batch.BaseOffset(), t.Name, err)
		}
		rest = tail
	}
	if scattered := span > denseSpan*(records+1); scattered && t.Config.Stream != nil && b.c.Shortage != nil {
		return b.c.Shortage()
	}
	return nil
}

// denseSpan is the most offsets per record at which copies cost a stream's index little memory.
const denseSpan = 64

// admitCopiedBatch calls only a wrong checksum damage, which another fetch may cure.
func (b *Broker) admitCopiedBatch(batch record.Batch) error {
	var has record.Contents
	err := batch.Check()
	if err == nil && batch.Count() > 0 {
		has, err = b.inspector.contents(batch)
	}
	switch {
	case fault.CodeOf(err) == fault.CorruptRecord && batch.Intact():
		return fault.New(fault.InvalidRecord, "%w", err)
	case err != nil:
		return err
	case batch.Count() > 0 && !batch.LogAppendTime() && batch.MaxTimestampMs() < has.NewestMs:
		batch.StampCreateTime(has.NewestMs) // some brokers keep a producer's wrong header, and a search by time would miss the records
	}
	return nil
}

// CheckWritable rejects a change to a partition of a mirrored topic. v is the view of the local replica, or nil.
//
// A client gives up at meta.ReadOnly, so only a leader whose log has no fence of a promotion says that. After such a fence, this
// node's table may merely lag.
func CheckWritable(t *placement.Topic, v *segment.View) error {
	switch {
	case !t.Mirrored():
		return checkStreamWritable(t, v)
	case v == nil || !v.Ready:
		return unapplied.Mark(fault.New(fault.NotLeader, "this node does not lead that partition of topic %s", t.Name).
			WithHint("refresh the metadata and ask the leader"))
	case isFenced(t, v):
		return unapplied.Mark(fault.New(fault.LeaderNotAvailable, "topic %s is being promoted", t.Name).
			WithHint("retry in a moment; if the promotion was interrupted, repeat it with the same topics and options"))
	}
	return unapplied.Mark(meta.ReadOnly(t))
}

// isFenced reports whether a promotion has begun that the table does not show as given up.
func isFenced(t *placement.Topic, v *segment.View) bool {
	return v != nil && v.MirrorFence > t.Mirror.Epoch
}

// checkFence lets only a promotion fence a mirrored partition, at the epoch that package meta describes.
func checkFence(t *placement.Topic, r Replica, f Fence) error {
	switch {
	case f.OnlyLook:
		return nil
	case f.Producer != partition.MirrorProducer:
		return CheckWritable(t, r.View.Load())
	case !t.Mirrored():
		return meta.NotMirrored(t.Name)
	case f.Epoch > t.Mirror.Epoch+1:
		return fault.New(fault.LeaderNotAvailable, "this node does not know epoch %d of mirrored topic %s yet", f.Epoch-1, t.Name)
	}
	return nil
}

// firstMirrored returns the first of some partitions' topics that is mirrored, or nil.
func firstMirrored(table *placement.Table, partitions []PartitionName) *placement.Topic {
	for _, p := range partitions {
		if t := table.Topics[p.Topic]; t != nil && t.Mirrored() {
			return t
		}
	}
	return nil
}

// stepToFirstCopied responds to a task or a sink that has begun at offset 0 of an empty partition, whose copy has then begun at a higher
// offset. It has missed nothing, so it gets the empty batch that it would have read before the trim.
//
// A client keeps fault.OffsetOutOfRange. Its offset 0 may be a checkpoint from the other cluster, which has deleted records that the
// client has not read.
func (r *read) stepToFirstCopied(to *FetchedPartition, p FetchPartition, v *segment.View) {
	if p.From != 0 || v == nil || fault.CodeOf(to.Err) != fault.OffsetOutOfRange {
		return
	}
	if isClient := r.f.Who.Remote != caller.Local("").Remote; isClient {
		return
	}
	start := v.Earliest()
	if t, err := r.b.topic(p.Topic, p.TopicID); err == nil && start > 0 && start <= t.FirstCopied(p.Partition) {
		to.Err, to.Batches = nil, [][]byte{emptyBatchAt(start-1, epochAt(v, start))}
	}
}

func emptyBatchAt(offset record.Offset, epoch record.Epoch) record.Batch {
	var one record.Builder
	_ = one.Append(&record.Record{TimestampMs: record.NoTimestamp}) // it only rejects large records
	b := record.Batch(record.Batch(one.Frame()).AppendEmptied(nil))
	b.SetBaseOffset(offset)
	b.SetLeaderEpoch(epoch)
	return b
}
