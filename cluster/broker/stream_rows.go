package broker

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/queuestate"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// StreamRows is the part of Inner through which streams persist their state rows. Each call goes to the partition of
// config.QueuesTopic that At names, and is safe to retry. Package queuestate documents the calls.
type StreamRows interface {
	OpenRows(at At, o OpenRows, done func(queuestate.Life, error))
	LoadRows(at At, q queuestate.Load, done func(queuestate.Loaded, error))
	SaveRows(at At, s SaveRows, done func(stream.Done, error))
	HasQueues(at At, q queuestate.HasQueues, done func(queuestate.Has, error))
	PageOfQueues(at At, q queuestate.Queues, done func(queuestate.Listed, error))
}

// OpenRows starts a new incarnation of a stream, in a raft term of its partition. Error: fault.FencedLeaderEpoch if a later term
// has had one.
type OpenRows struct {
	Stream queuestate.Stream
	Term   record.Epoch
	// Alone means that the partition has no other replica. A later term is then one that its log has lost, and does not fence.
	Alone bool
}

// SaveRows stores rows of an incarnation. The rows are read-only.
type SaveRows struct {
	Stream queuestate.Stream
	Life   queuestate.Life
	Number uint64
	Rows   []state.StateRow
}

// RowsAt returns the partition that holds the rows of a stream.
func RowsAt(s queuestate.Stream, deadline time.Time) At {
	return At{Topic: config.QueuesTopic, Partition: queuestate.PartitionOf(s, config.QueuesPartitions), Deadline: deadline}
}

// MakeQueuesTopic creates the internal topic if it is missing. Errors: those of CheckStreams and of CreateTopics.
func (b *Broker) MakeQueuesTopic(deadline time.Time, done func(error)) {
	if err := CheckStreams(b.Table()); err != nil { // a controller of an earlier build would create it regardless
		done(err)
		return
	}
	b.internalTopic(config.QueuesTopic, config.QueuesPartitions, deadline, func(_ *placement.Topic, err error) { done(err) })
}

// askQueueState sends a request to the replica of a partition of the internal topic, and returns the response of its state machine.
func askQueueState[A any](b *Broker, at At, m any, done func(A, error)) {
	var none A
	_, r, err := b.route(config.QueuesTopic, record.TopicID{}, at.Partition)
	if err = cmp.Or(err, CheckStreams(b.Table())); err != nil {
		done(none, err)
		return
	}
	r.Ref.Ask(at.Deadline, m, func(answer any, err error) {
		reply, err := replyOf(answer, err)
		a, _ := reply.Answer.(A)
		done(a, err)
	})
}

func queryQueueState[A any](b *Broker, at At, query any, done func(A, error)) {
	askQueueState(b, at, partition.Query{Question: query, Deadline: at.Deadline}, done)
}

func (b *Broker) appendRows(at At, frame []byte, done func(stream.Done, error)) {
	askQueueState(b, at, partition.Append{Acks: -1, Epoch: record.NoEpoch, Frame: frame, Deadline: at.Deadline}, done)
}

// OpenRows implements StreamRows.
func (b *Broker) OpenRows(at At, o OpenRows, done func(queuestate.Life, error)) {
	queryQueueState(b, at, queuestate.Last{Stream: o.Stream}, func(last queuestate.Life, err error) {
		if err != nil {
			done(queuestate.Life{}, err)
			return
		}
		incarnation := last.Next(o.Term)
		if o.Alone {
			incarnation.Term = max(o.Term, last.Term)
		}
		b.appendRows(at, queuestate.OpenFrame(o.Stream, incarnation, b.c.Now().UnixMilli()), func(_ stream.Done, err error) {
			if fault.CodeOf(err) == fault.FencedLeaderEpoch && last.Term <= o.Term { // perhaps fenced by its own earlier attempt
				err = fault.New(fault.LeaderNotAvailable, "two incarnations of stream %s started at once: %v", o.Stream, err).WithHint("try again")
			}
			done(incarnation, err)
		})
	})
}

// LoadRows implements StreamRows.
func (b *Broker) LoadRows(at At, q queuestate.Load, done func(queuestate.Loaded, error)) {
	queryQueueState(b, at, q, done)
}

// SaveRows implements StreamRows.
func (b *Broker) SaveRows(at At, s SaveRows, done func(stream.Done, error)) {
	frame, err := queuestate.SaveFrame(s.Stream, s.Life, s.Number, s.Rows, b.c.Now().UnixMilli())
	if err != nil {
		done(stream.Done{}, err)
		return
	}
	b.appendRows(at, frame, done)
}

// HasQueues implements StreamRows.
func (b *Broker) HasQueues(at At, q queuestate.HasQueues, done func(queuestate.Has, error)) {
	queryQueueState(b, at, q, done)
}

// PageOfQueues implements StreamRows.
func (b *Broker) PageOfQueues(at At, q queuestate.Queues, done func(queuestate.Listed, error)) {
	queryQueueState(b, at, q, done)
}

// ListQueues implements Streams.
func (b *Broker) ListQueues(_ Who, deadline time.Time, done func([]stream.Listed, error)) {
	ListQueues(b, b.by(deadline), done)
}

// ListQueues reads all pages of all partitions through a port. It omits queues of deleted topics, whose rows are removed a little
// later.
func ListQueues(port Inner, deadline time.Time, done func([]stream.Listed, error)) {
	if QueuesTopic(port.Table()) == nil {
		done(nil, nil)
		return
	}
	var (
		found [config.QueuesPartitions][]queuestate.Queue
		errs  [config.QueuesPartitions]error
		left  atomic.Int64
		page  func(p record.Partition, after queuestate.Queue)
	)
	left.Store(config.QueuesPartitions)
	page = func(p record.Partition, after queuestate.Queue) {
		at := At{Topic: config.QueuesTopic, Partition: p, Deadline: deadline}
		port.PageOfQueues(at, queuestate.Queues{After: after}, func(l queuestate.Listed, err error) {
			found[p], errs[p] = append(found[p], l.Queues...), err
			if n := len(l.Queues); l.More && n > 0 {
				page(p, queuestate.Queue{Stream: l.Queues[n-1].Stream, Name: l.Queues[n-1].Name})
			} else if left.Add(-1) == 0 {
				done(listed(port.Table(), slices.Concat(found[:]...), cmp.Or(errs[:]...)))
			}
		})
	}
	for p := range record.Partition(config.QueuesPartitions) {
		page(p, queuestate.Queue{})
	}
}

func listed(table *placement.Table, queues []queuestate.Queue, err error) (out []stream.Listed, _ error) {
	if err != nil {
		return nil, err
	}
	for _, q := range queues {
		if t := table.ByID[q.Stream.Topic]; t != nil {
			out = append(out, stream.Listed{Topic: t.Name, Partition: q.Stream.Partition, Name: q.Name, Client: q.Client})
		}
	}
	slices.SortFunc(out, func(a, b stream.Listed) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return out, nil
}
