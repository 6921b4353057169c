package client

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Queue distributes the records of a topic to any number of workers, record by record, and redelivers each until it is
// acknowledged. A Queue is only a handle: it holds no resources, needs no Close, and is safe for concurrent use. All its methods
// block, and retry retryable errors. Besides their own errors they return fault.UnknownQueue, fault.UnknownTopicOrPartition, and
// fault.UnsupportedVersion from a node of an earlier build.
type Queue struct {
	c    *Client
	name QueueName
}

// Queue returns a handle for a queue of a topic. It sends no request: see Create and Ensure.
func (c *Client) Queue(topic, name string) *Queue {
	return &Queue{c, QueueName{Topic: topic, Name: name}}
}

// Queues lists the queues of all topics, sorted by name and topic. They include the durable consumers of NATS clients.
func (c *Client) Queues(ctx context.Context) (all []QueueName, err error) {
	err = c.callQueues(ctx, func(ctx context.Context, t QueueTransport) (err error) {
		all, err = t.ListQueues(ctx)
		return err
	})
	return all, err
}

// Name returns the topic and the name of the queue.
func (q *Queue) Name() QueueName { return q.name }

// Create creates the queue. An existing queue with the same settings is not an error. Errors: fault.QueueAlreadyExists,
// fault.InvalidConfig.
func (q *Queue) Create(ctx context.Context, c QueueConfig) error { return q.put(ctx, c, QueueCreate) }

// Ensure creates the queue unless it exists. An existing queue keeps its settings. Error: fault.InvalidConfig.
func (q *Queue) Ensure(ctx context.Context, c QueueConfig) error { return q.put(ctx, c, QueueEnsure) }

// Update replaces all settings but the start. Error: fault.InvalidConfig.
func (q *Queue) Update(ctx context.Context, c QueueConfig) error { return q.put(ctx, c, QueueUpdate) }

// CreateOrUpdate gives the queue these settings, whether it exists or not. Error: fault.InvalidConfig.
func (q *Queue) CreateOrUpdate(ctx context.Context, c QueueConfig) error {
	return q.put(ctx, c, QueueCreateOrUpdate)
}

func (q *Queue) put(ctx context.Context, c QueueConfig, mode QueuePut) error {
	c.AckWait, c.StartTime, c.Backoff = wholeMs(c.AckWait), c.StartTime.Truncate(time.Millisecond), slices.Clone(c.Backoff)
	for i, d := range c.Backoff {
		c.Backoff[i] = wholeMs(d)
	}
	return q.c.callQueues(ctx, func(ctx context.Context, t QueueTransport) error { return t.PutQueue(ctx, q.name, c, mode) })
}

// Delete deletes the queue, and ends the Take calls that are waiting on it. The records stay in the topic. After an error the
// queue may remain on some partitions: delete it again.
func (q *Queue) Delete(ctx context.Context) error {
	again := false
	return q.c.callQueues(ctx, func(ctx context.Context, t QueueTransport) error {
		err := t.DeleteQueue(ctx, q.name)
		if again && errors.Is(err, fault.UnknownQueue) { // the previous attempt succeeded
			return nil
		}
		again = true
		return err
	})
}

// Pause stops deliveries until the given time. Records that are already delivered can still be settled.
func (q *Queue) Pause(ctx context.Context, until time.Time) error {
	until = until.Truncate(time.Millisecond)
	return q.c.callQueues(ctx, func(ctx context.Context, t QueueTransport) error { return t.PauseQueue(ctx, q.name, until) })
}

// Resume ends a pause.
func (q *Queue) Resume(ctx context.Context) error { return q.Pause(ctx, time.Time{}) }

// Reset discards the unacknowledged deliveries in the given partitions, or in all if none is given, and delivers again from to.
// The zero Start means the first record that is not done. Delivery counts restart at 1. Error: fault.InvalidRequest for an offset
// before the queue's configured start.
func (q *Queue) Reset(ctx context.Context, to Start, partitions ...record.Partition) error {
	if to.kind == startOffset && to.n < 0 {
		return fault.New(fault.InvalidRequest, "queue %q cannot be reset to offset %d", q.name.Name, to.n).WithHint("offsets begin at 0")
	}
	if len(partitions) == 0 {
		m, err := q.c.Topic(ctx, q.name.Topic)
		if err != nil {
			return err
		}
		for p := range m.Partitions {
			partitions = append(partitions, record.Partition(p))
		}
	}
	moves, err := q.resolveStart(ctx, to, partitions)
	if err != nil {
		return err
	}
	return q.c.callQueues(ctx, func(ctx context.Context, t QueueTransport) error { return t.ResetQueue(ctx, q.name, moves) })
}

// resolveStart resolves a Start to an offset in each partition. A queue sees only committed records.
func (q *Queue) resolveStart(ctx context.Context, to Start, partitions []record.Partition) (moves []QueueReset, err error) {
	var queries []OffsetQuery
	for _, p := range partitions {
		queries = append(queries, to.queries(q.name.Topic, p)...)
	}
	var answers []OffsetAnswer
	if len(queries) > 0 {
		if answers, err = q.c.Offsets(ctx, ReadCommitted.ask(queries)...); err != nil {
			return nil, err
		}
	}
	each := len(queries) / len(partitions)
	for i, p := range partitions {
		move := QueueReset{Partition: p, Offset: -1}
		if to != (Start{}) {
			if move.Offset, err = to.resolve(answers[i*each : (i+1)*each]); err != nil {
				return nil, err
			}
		}
		moves = append(moves, move)
	}
	return moves, nil
}

// Describe returns the counts of waiting and unacknowledged records, and the reason if nothing is being delivered. Each partition
// lists its first records that are not done, at most oldest of them. A partition that does not respond has Err set.
func (q *Queue) Describe(ctx context.Context, oldest int) (d QueueDescription, err error) {
	err = q.c.callQueues(ctx, func(ctx context.Context, t QueueTransport) (err error) {
		d, err = t.DescribeQueue(ctx, q.name, max(oldest, 0))
		return err
	})
	return d, err
}

// callQueues retries a request until it succeeds or fails permanently. The context passed to ask also ends when the client closes.
func (c *Client) callQueues(ctx context.Context, ask func(context.Context, QueueTransport) error) error {
	t, ok := c.t.(QueueTransport)
	if !ok {
		return fault.New(fault.UnsupportedVersion, "the transport of this client does not support queues").
			WithHint("implement QueueTransport")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.stopped, cancel)()
	var gone error
	err := c.retry(ctx, func() error {
		err := ask(ctx, t)
		// That incarnation of the topic never comes back, and damage stays.
		if errors.Is(err, fault.UnknownTopicID) || fault.CodeOf(err) == fault.CorruptRecord {
			gone, err = err, nil
		}
		return err
	})
	return cmp.Or(err, gone)
}

// wholeMs rounds away from zero, so that what was not zero does not become a default.
func wholeMs(d time.Duration) time.Duration {
	whole := d.Truncate(time.Millisecond)
	switch {
	case whole == d || d.Abs() > time.Duration(1<<62):
		return whole
	case d < 0:
		return whole - time.Millisecond
	}
	return whole + time.Millisecond
}
