package broker

import (
	"cmp"
	"errors"
	"time"

	"github.com/millstream-io/millstream/actors"
	streamactor "github.com/millstream-io/millstream/actors/stream"
	"github.com/millstream-io/millstream/cluster/internal/remotelog"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// ErrStreamStopping means that the actor of an idle stream is stopping, so its next incarnation cannot start yet.
var ErrStreamStopping = errors.New("its stream is stopping")

// stoppingDelay is the delay between two checks for a stopping actor. An actor does nothing slow while it stops.
const stoppingDelay = 2 * time.Millisecond

// streamAt is a stream whose partition this node leads.
type streamAt struct {
	topic     *placement.Topic
	partition record.Partition
	replica   Replica
	ref       actors.Ref
	deadline  time.Time
}

// stream finds the actor of a stream. It never waits, so that calls keep their order.
func (b *Broker) stream(at At) (streamAt, error) {
	t, r, err := b.route(at.Topic, at.TopicID, at.Partition)
	if t != nil && t.Internal {
		err = fault.New(fault.InvalidTopic, "topic %q is internal: it is no stream, and has no queues", t.Name)
	} else if t != nil {
		err = cmp.Or(CheckStreams(b.Table()), err) // a relay relies on this error, even if another node leads the partition
	}
	if err != nil {
		return streamAt{}, err
	}
	ref, err := b.c.Directory.Stream(record.TopicPartition{Topic: t.ID, Partition: at.Partition})
	return streamAt{t, at.Partition, r, ref, b.by(at.Deadline)}, err
}

// awake is like stream, for a request that may be reordered: if the actor is stopping, it waits for the next one.
func (b *Broker) awake(at At, then func(streamAt, error)) {
	s, err := b.stream(at)
	if !errors.Is(err, ErrStreamStopping) || s.deadline.Sub(b.c.Now()) <= stoppingDelay {
		then(s, err)
		return
	}
	at.Deadline = s.deadline
	time.AfterFunc(stoppingDelay, func() { b.awake(at, then) })
}

// CheckStreams checks that the cluster can have streams. Errors: fault.UnsupportedVersion while any node runs a build without
// them; fault.InvalidTopic if such a build has let a client create a topic with the name of their internal topic.
func CheckStreams(table *placement.Table) error {
	switch t := table.Topics[config.QueuesTopic]; {
	case t == nil:
		return meta.KnowStreams(table)
	case !t.Internal:
		return fault.New(fault.InvalidTopic, "streams and queues need the name %s, and a topic of a client has it", t.Name).
			WithHint("copy its records to another topic, and delete it")
	}
	return nil
}

// QueuesTopic is the internal topic of streams and queues; nil in a cluster that has never used them.
func QueuesTopic(table *placement.Table) *placement.Topic {
	if t := table.Topics[config.QueuesTopic]; t != nil && t.Internal {
		return t
	}
	return nil
}

// afterEnd handles a stream whose actor stopped during a request. An actor that was only idle is restarted; otherwise the error
// says what happened to the stream.
func (b *Broker) afterEnd(s streamAt, why error, then func(streamAt, error)) {
	b.awake(At{TopicID: s.topic.ID, Partition: s.partition, Deadline: s.deadline}, func(next streamAt, err error) {
		switch {
		case b.Table().ByID[s.topic.ID] == nil:
			then(s, fault.New(fault.UnknownTopicOrPartition, "topic %q was deleted", s.topic.Name))
		case err != nil || next.ref == s.ref || next.ref.Identity().Epoch != s.ref.Identity().Epoch:
			then(s, cmp.Or(err, why))
		default:
			then(next, nil)
		}
	})
}

// askStream sends a request to the actor of a stream, and expects a response of type A.
func askStream[A any](b *Broker, at At, body any, done func(A, error)) {
	b.awake(at, func(s streamAt, err error) {
		if err != nil {
			var none A
			done(none, err)
			return
		}
		askAwake(b, s, body, func(_ streamAt, a A, err error) { done(a, err) })
	})
}

// askAwake retries once if the actor stops for being idle at that moment. done receives the stream that responded.
func askAwake[A any](b *Broker, s streamAt, body any, done func(streamAt, A, error)) {
	request := streamactor.Request{Body: body, Deadline: s.deadline}
	Ask(s.ref, s.deadline, request, func(a A, err error) {
		if fault.CodeOf(err) != fault.NotLeader {
			done(s, a, err)
			return
		}
		b.afterEnd(s, err, func(next streamAt, err error) {
			if err != nil {
				done(s, a, err)
				return
			}
			Ask(next.ref, s.deadline, request, func(a A, err error) { done(next, a, err) })
		})
	})
}

// DescribeStream implements Streams.
func (b *Broker) DescribeStream(at At, q stream.Describe, done func(stream.Description, error)) {
	askStream(b, at, q, func(d stream.Description, err error) {
		d.FirstTime, d.LastTime = recordTime(d.FirstTime), recordTime(d.LastTime)
		if err != nil {
			done(d, err)
			return
		}
		b.followers(at, func(all []stream.Follower) {
			d.Followers = all
			done(d, nil)
		})
	})
}

// PurgeStream implements Streams.
func (b *Broker) PurgeStream(at At, p stream.Purge, done func(stream.Removed, error)) {
	b.askToRemove(at, p, done)
}

// PutQueue implements Streams.
func (b *Broker) PutQueue(at At, p stream.PutQueue, done func(stream.Put, error)) {
	if err := cmp.Or(b.checkDeadLetters(at, p.Config.DeadLetters), checkFiltersKnown(b.Table(), p.Config)); err != nil {
		done(stream.Put{}, err)
		return
	}
	topic := p.Config.DeadLetters
	if topic == "" || p.Spread || !b.c.OnlyKnownTopics || b.Table().Topics[topic] != nil {
		askStream(b, at, p, done)
		return
	}
	b.settle(b.by(at.Deadline), func() { // the topic may just have been created through another node
		if b.Table().Topics[topic] != nil {
			askStream(b, at, p, done)
			return
		}
		done(stream.Put{}, fault.New(fault.InvalidConfig, "dead letters cannot go to topic %q: it is missing, and with "+
			"Config.OnlyKnownTopics the node creates none", topic).WithHint("create it before the queue"))
	})
}

// checkFiltersKnown rejects filters with which an earlier build would not load the queue. Error: fault.UnsupportedVersion.
func checkFiltersKnown(table *placement.Table, c queue.Config) error {
	if err := meta.KnowConsumerFeatures(table); err != nil && len(c.Filters) <= queue.MaxFilters && c.FiltersOverlap() {
		return err
	}
	return nil
}

// checkDeadLetters rejects a topic that could never accept dead letters, or that would feed them back into their queue.
func (b *Broker) checkDeadLetters(at At, topic string) error {
	if topic == "" {
		return nil
	}
	why := config.CheckName(topic)
	if t, err := b.topic(at.Topic, at.TopicID); err == nil && t.Name == topic {
		why = errors.New("the queue would get them again")
	} else if config.Reserved(topic) {
		why = errors.New("it is internal")
	}
	if why == nil {
		return nil
	}
	return fault.New(fault.InvalidConfig, "dead letters cannot go to topic %q: %v", topic, why).WithHint("name a topic of their own")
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

// FindRecords implements Streams. If the log no longer has any of the records found, it informs the index and retries.
func (b *Broker) FindRecords(at At, q stream.Find, done func(FoundRecords, error)) {
	b.awake(at, func(s streamAt, err error) {
		if err != nil {
			done(FoundRecords{}, err)
			return
		}
		b.find(s, q, done)
	})
}

func (b *Broker) find(s streamAt, q stream.Find, done func(FoundRecords, error)) {
	askAwake(b, s, q, func(s streamAt, found stream.Found, err error) {
		if err != nil || len(found.Offsets) == 0 {
			done(FoundRecords{More: found.More}, err)
			return
		}
		b.pick(s, found.Offsets, MaxAnswerBytes, func(p *picker, err error) {
			switch {
			case err != nil: // even after some records: a request for the newest record of each subject would miss the rest
				done(FoundRecords{}, err)
			case len(p.records) == 0:
				b.find(s, q, done)
			default:
				stream.DropRollups(p.records, found.Inert)
				done(FoundRecords{Records: p.records, More: found.More + int64(len(p.want))}, nil)
			}
		})
	})
}

// ReadRecords reads the records at ascending offsets from a local replica, up to MaxAnswerBytes. It omits records that are no
// longer in the log. left is the number of offsets that it did not reach; an error refers to the first of them.
func (b *Broker) ReadRecords(tp record.TopicPartition, offsets []record.Offset, done func(records []record.Record, left int, err error)) {
	t, r, err := b.route("", tp.Topic, tp.Partition)
	if err != nil {
		done(nil, len(offsets), err)
		return
	}
	b.pick(streamAt{topic: t, partition: tp.Partition, replica: r}, offsets, MaxAnswerBytes, func(p *picker, err error) {
		done(p.records, len(p.want), err)
	})
}

// pick reads the records at ascending offsets. It reads on the pool, because its caller runs on the stream's actor, and informs
// that actor of offsets that are no longer in the log. done receives the records read, even with an error.
func (b *Broker) pick(s streamAt, offsets []record.Offset, most int, done func(*picker, error)) {
	b.pickJob(s, offsets, most, done).submit()
}

// pickJob prepares pick, for a caller that may abandon it.
func (b *Broker) pickJob(s streamAt, offsets []record.Offset, most int, done func(*picker, error)) *logJob {
	p := &picker{
		store: b.c.Store, recent: &b.recent, want: offsets, most: most,
		remote: b.c.Remote, log: remotelog.Log{Topic: s.topic.Name, Partition: s.partition, Latest: s.replica.View},
	}
	return &logJob{b: b, deadline: s.deadline, step: p.step, done: func(err error) {
		if len(p.gone) > 0 {
			s.ref.Tell(streamactor.Missing{Offsets: p.gone})
		}
		if err != nil {
			err = fault.New(fault.CodeOf(err), "partition %s/%d: %w", s.topic.Name, s.partition, err)
		}
		done(p, err)
	}}
}
