package inprocess

import (
	"cmp"
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/queues"
	"github.com/millstream-io/millstream/proto/record"
)

var (
	_ client.QueueTransport       = local{}
	_ client.ConditionalTransport = local{}
)

func (l local) queues() queues.Caller {
	return queues.Caller{Port: l.node.Cluster, Who: l.mover(), Now: l.node.Now}
}

// PutQueue implements client.QueueTransport.
func (l local) PutQueue(ctx context.Context, q client.QueueName, c client.QueueConfig, mode client.QueuePut) error {
	return l.queues().PutQueue(ctx, q, c, mode)
}

// DeleteQueue implements client.QueueTransport.
func (l local) DeleteQueue(ctx context.Context, q client.QueueName) error {
	return l.queues().DeleteQueue(ctx, q)
}

// PauseQueue implements client.QueueTransport.
func (l local) PauseQueue(ctx context.Context, q client.QueueName, until time.Time) error {
	return l.queues().PauseQueue(ctx, q, until)
}

// ResetQueue implements client.QueueTransport.
func (l local) ResetQueue(ctx context.Context, q client.QueueName, to []client.QueueReset) error {
	return l.queues().ResetQueue(ctx, q, to)
}

// DescribeQueue implements client.QueueTransport.
func (l local) DescribeQueue(ctx context.Context, q client.QueueName, oldest int) (client.QueueDescription, error) {
	return l.queues().DescribeQueue(ctx, q, oldest)
}

// ListQueues implements client.QueueTransport.
func (l local) ListQueues(ctx context.Context) ([]client.QueueName, error) {
	return l.queues().ListQueues(ctx)
}

// Take implements client.QueueTransport.
func (l local) Take(ctx context.Context, r client.TakeRequest) ([]client.QueueDelivery, error) {
	return l.queues().Take(ctx, r)
}

// Settle implements client.QueueTransport.
func (l local) Settle(ctx context.Context, r client.SettleRequest) error {
	return l.queues().Settle(ctx, r)
}

// ProduceAt implements client.ConditionalTransport.
func (l local) ProduceAt(ctx context.Context, at client.Position, records []record.Record) error {
	var b record.Builder
	b.Reset()
	for i := range records {
		if err := b.Append(&records[i]); err != nil {
			return err
		}
	}
	frame, err := b.Build(broker.FrameRoom, record.CodecNone)
	if err != nil {
		return err
	}
	p := broker.Produce{
		Who: l.mover(), Topic: at.Topic, Partition: at.Partition, Acks: int8(client.AcksAll), Frame: frame, Deadline: l.by(ctx),
		ExpectEnd: &at.Offset,
	}
	a, err := broker.Await(ctx, func(done func(broker.Produced)) { l.node.Cluster.Produce(p, done) })
	return cmp.Or(err, a.Err)
}
