package remote

import (
	"context"
	"errors"
	"math"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"

	"github.com/millstream-io/millstream/cluster/client"
)

// The enums of apiv1.Queue have the same values as those of package client.
var _ client.QueueTransport = (*transport)(nil)

// reasonBytes is how much of a reason is sent: more than a node keeps.
const reasonBytes = 1024

// PutQueue implements client.QueueTransport.
func (t *transport) PutQueue(ctx context.Context, q client.QueueName, c client.QueueConfig, mode client.QueuePut) error {
	_, err := t.queues.PutQueue(t.with(ctx), &apiv1.PutQueueRequest{
		Topic: q.Topic, Name: q.Name, Mode: apiv1.QueuePut(mode), Config: &apiv1.QueueConfig{
			Filters: c.Filters, Start: apiv1.QueueStart(c.Start), StartOffset: int64(c.StartOffset), StartTimeMs: wire.Ms(c.StartTime),
			AckWaitMs: c.AckWait.Milliseconds(), BackoffMs: convert(c.Backoff, time.Duration.Milliseconds),
			MaxDeliveries: int64(c.MaxDeliveries), DeadLetterTopic: c.DeadLetters, MaxOut: int64(c.MaxOut),
		},
	})
	return t.queueError(ctx, err)
}

// DeleteQueue implements client.QueueTransport.
func (t *transport) DeleteQueue(ctx context.Context, q client.QueueName) error {
	_, err := t.queues.DeleteQueue(t.with(ctx), &apiv1.DeleteQueueRequest{Topic: q.Topic, Name: q.Name})
	return t.queueError(ctx, err)
}

// PauseQueue implements client.QueueTransport.
func (t *transport) PauseQueue(ctx context.Context, q client.QueueName, until time.Time) error {
	_, err := t.queues.PauseQueue(t.with(ctx), &apiv1.PauseQueueRequest{Topic: q.Topic, Name: q.Name, UntilMs: wire.Ms(until)})
	return t.queueError(ctx, err)
}

// ResetQueue implements client.QueueTransport.
func (t *transport) ResetQueue(ctx context.Context, q client.QueueName, to []client.QueueReset) error {
	moves := convert(to, func(m client.QueueReset) *apiv1.QueueReset {
		move := &apiv1.QueueReset{Partition: int32(m.Partition)}
		if m.Offset >= 0 {
			move.Offset = (*int64)(&m.Offset)
		}
		return move
	})
	_, err := t.queues.ResetQueue(t.with(ctx), &apiv1.ResetQueueRequest{Topic: q.Topic, Name: q.Name, Partitions: moves})
	return t.queueError(ctx, err)
}

// ListQueues implements client.QueueTransport.
func (t *transport) ListQueues(ctx context.Context) ([]client.QueueName, error) {
	a, err := t.queues.ListQueues(t.with(ctx), &apiv1.ListQueuesRequest{})
	if err != nil {
		return nil, t.queueError(ctx, err)
	}
	return convert(a.Queues, func(q *apiv1.ListedQueue) client.QueueName { return client.QueueName{Topic: q.Topic, Name: q.Name} }), nil
}

// DescribeQueue implements client.QueueTransport.
func (t *transport) DescribeQueue(ctx context.Context, q client.QueueName, oldest int) (client.QueueDescription, error) {
	a, err := t.queues.DescribeQueue(t.with(ctx), &apiv1.DescribeQueueRequest{Topic: q.Topic, Name: q.Name, Oldest: unsigned(oldest)})
	if err != nil {
		return client.QueueDescription{}, t.queueError(ctx, err)
	}
	c := a.GetConfig()
	d := client.QueueDescription{
		QueueName: q, QueueCounts: queueCounts(a.Counts), Created: wire.Time(a.CreatedMs), PausedUntil: wire.Time(a.PausedUntilMs),
		Acks: client.QueueAcks(a.Acks), Hold: a.Hold, Partitions: convert(a.Partitions, queuePartition), Config: client.QueueConfig{
			Filters: c.GetFilters(), Start: client.QueueStart(c.GetStart()), StartOffset: record.Offset(c.GetStartOffset()),
			StartTime: wire.Time(c.GetStartTimeMs()), AckWait: wire.Duration(c.GetAckWaitMs()), MaxDeliveries: int(c.GetMaxDeliveries()),
			DeadLetters: c.GetDeadLetterTopic(), MaxOut: int(c.GetMaxOut()),
		},
	}
	for _, ms := range c.GetBackoffMs() {
		d.Config.Backoff = append(d.Config.Backoff, wire.Duration(ms))
	}
	return d, nil
}

func queuePartition(p *apiv1.QueuePartition) client.QueuePartition {
	out := client.QueuePartition{
		QueueCounts: queueCounts(p.Counts), Partition: record.Partition(p.Partition), Floor: record.Offset(p.Floor),
		Next: record.Offset(p.Next), Hold: p.Hold, Err: wire.Refusal(p.Error),
	}
	for _, o := range p.Oldest {
		out.Oldest = append(out.Oldest, client.QueueRecord{
			Offset: record.Offset(o.Offset), Deliveries: int(o.Deliveries), Since: wire.Time(o.SinceMs), Due: wire.Time(o.DueMs),
			Holder: o.Holder,
		})
	}
	return out
}

func queueCounts(c *apiv1.QueueCounts) client.QueueCounts {
	return client.QueueCounts{
		Waiting: c.GetWaiting(), Delayed: c.GetDelayed(), Out: c.GetOut(), Redelivered: c.GetRedelivered(), GivenUp: c.GetGivenUp(),
		Takers: c.GetTakers(), Dropped: c.GetDropped(), Removed: c.GetRemoved(),
	}
}

// Take implements client.QueueTransport.
func (t *transport) Take(ctx context.Context, r client.TakeRequest) ([]client.QueueDelivery, error) {
	a, err := t.queues.Take(t.with(ctx), &apiv1.TakeRequest{
		Topic: r.Topic, Name: r.Name, MaxRecords: unsigned(r.MaxRecords), MaxBytes: unsigned(r.MaxBytes),
		MaxWaitMs: unsigned(r.MaxWait.Milliseconds()),
	})
	if err != nil {
		return nil, t.queueError(ctx, err)
	}
	return convert(a.Records, func(d *apiv1.TakenRecord) client.QueueDelivery {
		from := d.GetRecord()
		rec := client.Record{
			Topic: r.Topic, Partition: record.Partition(a.Partition), Offset: record.Offset(from.GetOffset()),
			TimestampMs: from.GetTimestampMs(), Key: from.GetKey(), Value: from.GetValue(),
		}
		for _, h := range from.GetHeaders() {
			rec.Headers = append(rec.Headers, record.Header{Key: h.Key, Value: h.Value})
		}
		return client.QueueDelivery{Record: rec, TopicID: topicID(a.TopicId), Deliveries: int(d.Deliveries), AckWait: wire.Duration(d.AckWaitMs)}
	}), nil
}

// Settle implements client.QueueTransport.
func (t *transport) Settle(ctx context.Context, r client.SettleRequest) error {
	all := convert(r.Settlements, func(s client.Settlement) *apiv1.QueueSettlement {
		return &apiv1.QueueSettlement{
			Partition: int32(s.Partition), Offset: int64(s.Offset), Outcome: apiv1.QueueOutcome(s.Outcome), Deliveries: int64(s.Deliveries),
			DelayMs: s.Delay.Milliseconds(), Reason: strings.ToValidUTF8(s.Reason[:min(len(s.Reason), reasonBytes)], ""),
		}
	})
	_, err := t.queues.Settle(t.with(ctx), &apiv1.SettleRequest{Topic: r.Topic, Name: r.Name, TopicId: idOf(r.TopicID), Settlements: all})
	return t.queueError(ctx, err)
}

// queueError is like refusal, but explains the error of a node that lacks the queue service. A node's own errors are unchanged.
func (t *transport) queueError(ctx context.Context, err error) error {
	if status.Code(err) == codes.Unimplemented && !errors.As(wire.RefusalOf(err), new(*fault.Error)) {
		return fault.New(fault.UnsupportedVersion, "node %s does not support queues", t.addr).WithHint("upgrade the nodes")
	}
	return t.refusal(ctx, err)
}

// unsigned clamps a limit to the range of its field on the wire.
func unsigned[N int | int64](n N) uint32 { return uint32(min(max(int64(n), 0), math.MaxUint32)) }
