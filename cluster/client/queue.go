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

// Queue hands the records of a topic to any number of workers, one by one, and delivers each again until it is acknowledged.
// It is only a name: it holds nothing, needs no Close, and is safe for concurrent use. All its calls block, and ask again where
// that may help. Beside their own errors there are fault.UnknownQueue, fault.UnknownTopicOrPartition, and
// fault.UnsupportedVersion from a member of an earlier build.
type Queue struct {
	c    *Client
	name QueueName
}

// Queue names a queue of a topic. It asks nobody: see Create and Ensure.
func (c *Client) Queue(topic, name string) *Queue {
	return &Queue{c, QueueName{Topic: topic, Name: name}}
}

// Queues names the queues of all topics, ascending by name and topic. The durable consumers of NATS clients are among them.
func (c *Client) Queues(ctx context.Context) (all []QueueName, err error) {
	err = c.askQueues(ctx, func(ctx context.Context, t QueueTransport) (err error) {
		all, err = t.ListQueues(ctx)
		return err
	})
	return all, err
}

// Name returns the topic and the name of the queue.
func (q *Queue) Name() QueueName { return q.name }

// Create makes the queue. One that is there with the same settings is no error. Errors: fault.QueueAlreadyExists,
// fault.InvalidConfig.
func (q *Queue) Create(ctx context.Context, c QueueConfig) error { return q.put(ctx, c, QueueCreate) }

// Ensure makes the queue unless it is there. One that is there keeps its settings. Error: fault.InvalidConfig.
func (q *Queue) Ensure(ctx context.Context, c QueueConfig) error { return q.put(ctx, c, QueueEnsure) }

// Update replaces all settings but the start. Error: fault.InvalidConfig.
func (q *Queue) Update(ctx context.Context, c QueueConfig) error { return q.put(ctx, c, QueueUpdate) }

// CreateOrUpdate gives the queue these settings, whether it is there or not. Error: fault.InvalidConfig.
func (q *Queue) CreateOrUpdate(ctx context.Context, c QueueConfig) error {
	return q.put(ctx, c, QueueCreateOrUpdate)
}

func (q *Queue) put(ctx context.Context, c QueueConfig, mode QueuePut) error {
	c.AckWait, c.StartTime, c.Backoff = wholeMs(c.AckWait), c.StartTime.Truncate(time.Millisecond), slices.Clone(c.Backoff)
	for i, d := range c.Backoff {
		c.Backoff[i] = wholeMs(d)
	}
	return q.c.askQueues(ctx, func(ctx context.Context, t QueueTransport) error { return t.PutQueue(ctx, q.name, c, mode) })
}

// Delete deletes the queue, and ends the takes that wait at it. The records stay in the topic. After an error it may be left
// on some partitions: delete it again.
func (q *Queue) Delete(ctx context.Context) error {
	again := false
	return q.c.askQueues(ctx, func(ctx context.Context, t QueueTransport) error {
		err := t.DeleteQueue(ctx, q.name)
		if again && errors.Is(err, fault.UnknownQueue) { // the attempt before went through
			return nil
		}
		again = true
		return err
	})
}

// Pause has the queue deliver nothing until a time. What is out can still be settled.
func (q *Queue) Pause(ctx context.Context, until time.Time) error {
	until = until.Truncate(time.Millisecond)
	return q.c.askQueues(ctx, func(ctx context.Context, t QueueTransport) error { return t.PauseQueue(ctx, q.name, until) })
}

// Resume ends a pause.
func (q *Queue) Resume(ctx context.Context) error { return q.Pause(ctx, time.Time{}) }

// Reset forgets what is out in partitions, in all where none is named, and delivers from a place on: from the first record that
// is not done where that is the zero Start. Deliveries count from 1 again. Error: fault.InvalidRequest for a place before where
// the queue was told to start.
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
	moves, err := q.places(ctx, to, partitions)
	if err != nil {
		return err
	}
	return q.c.askQueues(ctx, func(ctx context.Context, t QueueTransport) error { return t.ResetQueue(ctx, q.name, moves) })
}

// places looks up where a start is in partitions. A queue sees committed records only.
func (q *Queue) places(ctx context.Context, to Start, partitions []record.Partition) (moves []QueueReset, err error) {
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

// Describe tells what waits, what is out, and why nothing is delivered. Each partition lists up to oldest of the records that
// are not done. A partition that does not answer has its Err set.
func (q *Queue) Describe(ctx context.Context, oldest int) (d QueueDescription, err error) {
	err = q.c.askQueues(ctx, func(ctx context.Context, t QueueTransport) (err error) {
		d, err = t.DescribeQueue(ctx, q.name, max(oldest, 0))
		return err
	})
	return d, err
}

// askQueues asks until there is an answer for good. The context of ask also ends with the client.
func (c *Client) askQueues(ctx context.Context, ask func(context.Context, QueueTransport) error) error {
	t, ok := c.t.(QueueTransport)
	if !ok {
		return fault.New(fault.UnsupportedVersion, "the transport of this client knows no queues").
			WithHint("give it the methods of QueueTransport")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.stopped, cancel)()
	var gone error
	err := c.retry(ctx, func() error {
		err := ask(ctx, t)
		if errors.Is(err, fault.UnknownTopicID) { // that life of the topic never comes back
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
