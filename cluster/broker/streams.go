package broker

import (
	"cmp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// streamAt is a stream that this member decides for.
type streamAt struct {
	topic     *placement.Topic
	partition record.Partition
	replica   Replica
	ref       actors.Ref
	deadline  time.Time
}

// stream finds the actor of a stream. It waits for nothing, so that calls keep their order.
func (b *Broker) stream(at At) (streamAt, error) {
	t, r, err := b.route(at.Topic, at.TopicID, at.Partition)
	if t != nil && t.Internal {
		err = fault.New(fault.InvalidTopic, "topic %q is internal: it is no stream, and has no queues", t.Name)
	}
	if err != nil {
		return streamAt{}, err
	}
	ref, err := b.c.Directory.Stream(record.TopicPartition{Topic: t.ID, Partition: at.Partition})
	return streamAt{t, at.Partition, r, ref, b.by(at.Deadline)}, err
}

// askStream puts a request to the actor of a stream, and takes an answer of type A.
func askStream[A any](b *Broker, at At, m any, done func(A, error)) {
	s, err := b.stream(at)
	if err != nil {
		var none A
		done(none, err)
		return
	}
	Ask(s.ref, s.deadline, m, done)
}

// DescribeStream implements Streams.
func (b *Broker) DescribeStream(at At, q stream.Describe, done func(stream.Description, error)) {
	askStream(b, at, q, done)
}

// PurgeStream implements Streams.
func (b *Broker) PurgeStream(at At, p stream.Purge, done func(stream.Removed, error)) {
	askStream(b, at, p, done)
}

// RemoveRecord implements Streams.
func (b *Broker) RemoveRecord(at At, r stream.Remove, done func(stream.Removed, error)) {
	askStream(b, at, r, done)
}

// PutQueue implements Streams.
func (b *Broker) PutQueue(at At, p stream.PutQueue, done func(stream.Put, error)) {
	askStream(b, at, p, done)
}

// DeleteQueue implements Streams.
func (b *Broker) DeleteQueue(at At, d stream.DeleteQueue, done func(stream.Done, error)) {
	askStream(b, at, d, done)
}

// PauseQueue implements Streams.
func (b *Broker) PauseQueue(at At, p stream.PauseQueue, done func(queue.Description, error)) {
	askStream(b, at, p, done)
}

// ResetQueue implements Streams.
func (b *Broker) ResetQueue(at At, r stream.ResetQueue, done func(queue.Description, error)) {
	askStream(b, at, r, done)
}

// DescribeQueues implements Streams.
func (b *Broker) DescribeQueues(at At, q stream.DescribeQueues, done func(stream.Queues, error)) {
	askStream(b, at, q, done)
}

// Settle implements Streams.
func (b *Broker) Settle(at At, s stream.Settle, done func(stream.Done, error)) {
	askStream(b, at, s, done)
}

// ListQueues implements Streams.
func (b *Broker) ListQueues(_ Who, _ time.Time, done func([]stream.Listed, error)) {
	done(nil, nil)
}

// FindRecords implements Streams. Where the log has none of what the index has found, the index is told and asked again.
func (b *Broker) FindRecords(at At, q stream.Find, done func(FoundRecords, error)) {
	s, err := b.stream(at)
	if err != nil {
		done(FoundRecords{}, err)
		return
	}
	Ask(s.ref, s.deadline, q, func(found stream.Found, err error) {
		if err != nil || len(found.Offsets) == 0 {
			done(FoundRecords{More: found.More}, err)
			return
		}
		b.pick(s, found.Offsets, MaxAnswerBytes, func(p *picker, err error) {
			if len(p.records) == 0 {
				done(FoundRecords{}, err)
				return
			}
			done(FoundRecords{Records: p.records, More: found.More + int64(len(p.want))}, nil)
		})
	})
}

// Take implements Streams.
func (b *Broker) Take(at At, t stream.Take, done func(Taken, error)) (cancel func()) {
	s, err := b.stream(at)
	if err != nil {
		done(Taken{}, err)
		return func() {}
	}
	Ask(s.ref, s.deadline, t, func(a stream.Taken, err error) {
		if err != nil || len(a.Deliveries) == 0 {
			done(Taken{Taken: a}, err)
			return
		}
		offsets := make([]record.Offset, len(a.Deliveries))
		for i, d := range a.Deliveries {
			offsets[i] = d.Offset
		}
		slices.Sort(offsets)
		b.pick(s, offsets, 1<<30, func(p *picker, err error) {
			out := Taken{Taken: a}
			out.Deliveries = nil
			for _, d := range a.Deliveries {
				if i, ok := slices.BinarySearchFunc(p.records, d.Offset, byOffset); ok {
					out.Deliveries, out.Records = append(out.Deliveries, d), append(out.Records, p.records[i])
				}
			}
			done(out, cmp.Or(err))
		})
	})
	return func() {}
}

// pick reads the records at ascending offsets, on the pool: its caller runs on the stream's actor. done gets what was read,
// also beside an error.
func (b *Broker) pick(s streamAt, offsets []record.Offset, most int, done func(*picker, error)) {
	p := &picker{view: s.replica.View.Load(), store: b.c.Store, recent: &b.recent, want: offsets, most: most}
	if p.view == nil {
		done(p, fault.New(fault.LeaderNotAvailable, "partition %s/%d has stopped on this member", s.topic.Name, s.partition).
			WithHint("retry in a moment"))
		return
	}
	err := b.c.Submit(func() {
		err := brokenRead() // a panic is the pool's to report, but the client has its answer first
		defer func() { done(p, err) }()
		if err = p.run(); err != nil {
			err = fault.New(fault.CodeOf(err), "partition %s/%d: %w", s.topic.Name, s.partition, err)
		}
	})
	if err != nil {
		done(p, busy(err))
	}
}
