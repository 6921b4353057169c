package queues

import (
	"context"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/record"
)

// maxOldest is how many unfinished records one description lists, over all partitions.
const maxOldest = 10_000

// holds are the reasons why a partition delivers nothing, most relevant to the whole queue first.
var holds = []queue.Hold{
	queue.HeldDeadLetter, queue.HeldPaused, queue.HeldMaxOut, queue.HeldPriority, queue.NotHeld, queue.HeldNoTaker,
	queue.HeldOpen, queue.HeldDelayed, queue.HeldEmpty,
}

// acks maps the engine's ack policies to the client's.
var acks = map[queue.Acks]client.QueueAcks{
	queue.AckEach: client.QueueAcksExplicit, queue.AckUpTo: client.QueueAcksAll, queue.AckNone: client.QueueAcksNone,
}

// DescribeQueue implements client.QueueTransport. It changes nothing: a partition that does not have the queue is reported as
// such.
func (c Caller) DescribeQueue(ctx context.Context, q client.QueueName, oldest int) (client.QueueDescription, error) {
	t, err := c.find(q, record.TopicID{})
	if err != nil {
		return client.QueueDescription{}, err
	}
	results, err := t.describe(ctx, t.all(), min(oldest, maxOldest/max(len(t.topic.Partitions), 1)))
	known := slices.IndexFunc(results, func(a result[queue.Description]) bool { return a.err == nil })
	if known < 0 {
		return client.QueueDescription{}, anywhere(t, results, err)
	}
	model := results[known].value
	d := client.QueueDescription{QueueName: q, Config: clientConfig(model.Config, t.prefix()), Created: inMs(model.Created)}
	d.Acks = acks[model.Config.Acks]
	if model.Config.PausedUntil.After(c.Now()) {
		d.PausedUntil = inMs(model.Config.PausedUntil)
	}
	rank := len(holds)
	for n, a := range results {
		p := client.QueuePartition{Partition: record.Partition(n), Err: a.err}
		if a.err == nil {
			p = partitionOf(p.Partition, a.value)
			if r := slices.Index(holds, a.value.Hold); r < rank {
				rank, d.Hold = r, p.Hold
			}
		}
		d.Partitions = append(d.Partitions, p)
		d.Waiting, d.Delayed, d.Out = d.Waiting+p.Waiting, d.Delayed+p.Delayed, d.Out+p.Out
		d.Redelivered, d.GivenUp = d.Redelivered+p.Redelivered, d.GivenUp+p.GivenUp
		d.Dropped, d.Removed = d.Dropped+p.Dropped, d.Removed+p.Removed
		d.Takers = max(d.Takers, p.Takers) // a take waits at every partition
	}
	return d, nil
}

func (t target) describe(ctx context.Context, partitions []record.Partition, oldest int) ([]result[queue.Description], error) {
	return each(ctx, t, partitions, func(at broker.At, done func(queue.Description, error)) {
		t.Port.DescribeQueues(at, stream.DescribeQueues{Name: t.name, Oldest: oldest}, func(a stream.Queues, err error) {
			switch {
			case err != nil:
				done(queue.Description{}, err)
			case len(a.Queues) == 0:
				done(queue.Description{}, t.unknown())
			default:
				done(a.Queues[0], nil)
			}
		})
	})
}

func partitionOf(n record.Partition, d queue.Description) client.QueuePartition {
	p := client.QueuePartition{
		Partition: n, Floor: d.Floor.Next, Next: d.Delivered.Next, Hold: string(d.Hold),
		QueueCounts: client.QueueCounts{
			Waiting: d.Pending, Delayed: int64(d.Delayed), Out: int64(d.Out), Redelivered: int64(d.Redelivered),
			GivenUp: d.GivenUp, Dropped: d.Dropped, Removed: d.Removed, Takers: int64(d.Waiting),
		},
	}
	if d.Detail != "" && p.Hold != "" {
		p.Hold += ": " + d.Detail
	}
	for _, o := range d.Oldest {
		p.Oldest = append(p.Oldest, client.QueueRecord{
			Offset: o.Offset, Deliveries: o.Count, Since: inMs(o.Since), Due: inMs(o.Due), Holder: o.Holder,
		})
	}
	return p
}
