package queues

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// responseTimeout is how long a partition may take to respond, in addition to the wait of a take.
const responseTimeout = 10 * time.Second

// Port is the part of broker.Port that queues use.
type Port interface {
	broker.Streams
	Topic(who broker.Who, t broker.TopicRef) (broker.Topic, error)
}

// Caller performs queue operations on behalf of one client. Its calls block.
type Caller struct {
	Port Port
	Who  broker.Who
	Now  func() time.Time // the clock of the port's deadlines
	Stop <-chan struct{}  // closed when the node stops, which ends waiting takes; may be nil
}

var _ client.QueueTransport = Caller{}

// target is a queue in one incarnation of its topic.
type target struct {
	Caller
	topic broker.Topic
	name  string
}

func (c Caller) find(q client.QueueName, id record.TopicID) (target, error) {
	if q.Name == "" {
		return target{}, fault.New(fault.InvalidRequest, "a queue of topic %q is not named", q.Topic).WithHint("give it a name")
	}
	t, err := c.Port.Topic(c.Who, broker.TopicRef{Name: q.Topic})
	if err == nil && !id.IsZero() && id != t.ID {
		err = fault.New(fault.UnknownTopicID, "topic %q was deleted and recreated since the records were taken", q.Topic).
			WithHint("take from its new queue")
	}
	return target{c, t, q.Name}, err
}

// at addresses a partition, with the time that it has to respond.
func (t target) at(p record.Partition, within time.Duration) broker.At {
	return broker.At{Who: t.Who, Topic: t.topic.Name, TopicID: t.topic.ID, Partition: p, Deadline: t.Now().Add(within)}
}

// all returns the partitions of the topic.
func (t target) all() []record.Partition {
	all := make([]record.Partition, len(t.topic.Partitions))
	for p := range all {
		all[p] = record.Partition(p)
	}
	return all
}

func (t target) has(p record.Partition) error {
	if p < 0 || int(p) >= len(t.topic.Partitions) {
		return fault.New(fault.UnknownTopicOrPartition, "topic %q has no partition %d", t.topic.Name, p).
			WithHint("it has %d, counted from 0", len(t.topic.Partitions))
	}
	return nil
}

func (t target) unknown() error {
	return fault.New(fault.UnknownQueue, "topic %q has no queue %q", t.topic.Name, t.name).
		WithHint("create it, or check the name with a listing of the queues")
}

// result is the result of one partition.
type result[A any] struct {
	value A
	err   error
}

func (a result[A]) missing() bool { return fault.CodeOf(a.err) == fault.UnknownQueue }

// each sends a request to partitions concurrently, and returns their results in the same order. The error is that of ctx.
func each[A any](ctx context.Context, t target, partitions []record.Partition, ask func(broker.At, func(A, error))) ([]result[A], error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	results, came, within := make([]result[A], len(partitions)), make(chan struct{}, len(partitions)), partitionTimeout(ctx)
	for i, p := range partitions {
		ask(t.at(p, within), func(a A, err error) {
			results[i] = result[A]{a, err}
			came <- struct{}{}
		})
	}
	for range partitions {
		select {
		case <-came:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return results, nil
}

// partitionTimeout returns the timeout for a partition. It is slightly shorter than the caller's, so that the caller learns which
// partition was late.
func partitionTimeout(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(time.Until(deadline)/10*9, responseTimeout)
	}
	return responseTimeout
}

// firstError returns the first error of the results, ignoring partitions that do not have the queue.
func firstError[A any](results []result[A], err error) error {
	for _, a := range results {
		if a.err != nil && !a.missing() {
			return a.err
		}
	}
	return err
}

// anywhere is like firstError, but also fails if no partition has the queue.
func anywhere[A any](t target, results []result[A], err error) error {
	if err = firstError(results, err); err == nil && !slices.ContainsFunc(results, func(a result[A]) bool { return a.err == nil }) {
		return t.unknown()
	}
	return err
}

// ListQueues implements client.QueueTransport.
func (c Caller) ListQueues(ctx context.Context) ([]client.QueueName, error) {
	a, err := broker.Await(ctx, func(done func(result[[]stream.Listed])) {
		c.Port.ListQueues(c.Who, c.Now().Add(partitionTimeout(ctx)), func(l []stream.Listed, err error) { done(result[[]stream.Listed]{l, err}) })
	})
	if err = cmp.Or(err, a.err); err != nil {
		return nil, err
	}
	names := make([]client.QueueName, len(a.value))
	for i, l := range a.value {
		names[i] = client.QueueName{Topic: l.Topic, Name: l.Name}
	}
	return slices.Compact(names), nil
}
