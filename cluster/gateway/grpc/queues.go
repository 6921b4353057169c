package grpc

import (
	"context"
	"math"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/internal/queues"
	"github.com/millstream-io/millstream/proto/access"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// queue serves apiv1.Queue. Its enums have the same numbers as those of package client.
type queue struct {
	apiv1.UnimplementedQueueServer
	d *door
}

// of returns the queues as the caller sees them. The time from here on counts as waiting, not as work.
func (s *queue) of(ctx context.Context) queues.Caller {
	waits(ctx)
	return queues.Caller{Port: s.d.port, Who: whoOf(ctx), Now: s.d.o.Now, Stop: s.d.draining}
}

func queueName(r interface {
	GetTopic() string
	GetName() string
}) client.QueueName {
	return client.QueueName{Topic: r.GetTopic(), Name: r.GetName()}
}

// PutQueue implements apiv1.QueueServer.
func (s *queue) PutQueue(ctx context.Context, r *apiv1.PutQueueRequest) (*apiv1.PutQueueResponse, error) {
	from := r.GetConfig()
	c := client.QueueConfig{
		Filters: from.GetFilters(), Start: wire.Word[client.QueueStart](from.GetStart()), StartOffset: record.Offset(from.GetStartOffset()),
		StartTime: wire.Time(from.GetStartTimeMs()), AckWait: wire.Duration(from.GetAckWaitMs()),
		MaxDeliveries: int(from.GetMaxDeliveries()), DeadLetters: from.GetDeadLetterTopic(), MaxOut: int(from.GetMaxOut()),
	}
	for _, ms := range from.GetBackoffMs() {
		c.Backoff = append(c.Backoff, wire.Duration(ms))
	}
	return &apiv1.PutQueueResponse{}, s.of(ctx).PutQueue(ctx, queueName(r), c, wire.Word[client.QueuePut](r.Mode))
}

// DeleteQueue implements apiv1.QueueServer.
func (s *queue) DeleteQueue(ctx context.Context, r *apiv1.DeleteQueueRequest) (*apiv1.DeleteQueueResponse, error) {
	return &apiv1.DeleteQueueResponse{}, s.of(ctx).DeleteQueue(ctx, queueName(r))
}

// PauseQueue implements apiv1.QueueServer.
func (s *queue) PauseQueue(ctx context.Context, r *apiv1.PauseQueueRequest) (*apiv1.PauseQueueResponse, error) {
	return &apiv1.PauseQueueResponse{}, s.of(ctx).PauseQueue(ctx, queueName(r), wire.Time(r.UntilMs))
}

// ResetQueue implements apiv1.QueueServer.
func (s *queue) ResetQueue(ctx context.Context, r *apiv1.ResetQueueRequest) (*apiv1.ResetQueueResponse, error) {
	if err := s.d.some("partitions", len(r.Partitions)); err != nil {
		return nil, err
	}
	to := make([]client.QueueReset, len(r.Partitions))
	for i, p := range r.Partitions {
		to[i] = client.QueueReset{Partition: record.Partition(p.GetPartition()), Offset: -1}
		if p.GetOffset() < 0 {
			return nil, fault.New(fault.InvalidRequest, "queue %q cannot be reset to offset %d", r.Name, p.GetOffset()).
				WithHint("leave the offset out for the first record that is not done")
		}
		if p != nil && p.Offset != nil {
			to[i].Offset = record.Offset(*p.Offset)
		}
	}
	return &apiv1.ResetQueueResponse{}, s.of(ctx).ResetQueue(ctx, queueName(r), to)
}

// ListQueues implements apiv1.QueueServer.
func (s *queue) ListQueues(ctx context.Context, _ *apiv1.ListQueuesRequest) (*apiv1.ListQueuesResponse, error) {
	all, err := s.of(ctx).ListQueues(ctx)
	out := &apiv1.ListQueuesResponse{}
	for _, q := range all {
		out.Queues = append(out.Queues, &apiv1.ListedQueue{Topic: q.Topic, Name: asText(q.Name)})
	}
	return out, err
}

// DescribeQueue implements apiv1.QueueServer.
func (s *queue) DescribeQueue(ctx context.Context, r *apiv1.DescribeQueueRequest) (*apiv1.QueueDescription, error) {
	d, err := s.of(ctx).DescribeQueue(ctx, queueName(r), int(min(r.Oldest, math.MaxInt32)))
	if err != nil {
		return nil, err
	}
	out := &apiv1.QueueDescription{
		Topic: d.Topic, Name: d.Name, Config: queueConfig(d.Config), CreatedMs: wire.Ms(d.Created), PausedUntilMs: wire.Ms(d.PausedUntil),
		Counts: queueCounts(d.QueueCounts), Hold: asText(d.Hold), Acks: apiv1.QueueAcks(d.Acks),
	}
	for _, p := range d.Partitions {
		part := &apiv1.QueuePartition{
			Partition: int32(p.Partition), Error: wire.ErrorOf(p.Err), Counts: queueCounts(p.QueueCounts), Floor: int64(p.Floor),
			Next: int64(p.Next), Hold: asText(p.Hold),
		}
		for _, o := range p.Oldest {
			part.Oldest = append(part.Oldest, &apiv1.QueueRecord{
				Offset: int64(o.Offset), Deliveries: int64(o.Deliveries), SinceMs: wire.Ms(o.Since), DueMs: wire.Ms(o.Due),
				Holder: asText(o.Holder),
			})
		}
		out.Partitions = append(out.Partitions, part)
	}
	return out, nil
}

func queueConfig(c client.QueueConfig) *apiv1.QueueConfig {
	out := &apiv1.QueueConfig{
		Start: apiv1.QueueStart(c.Start), StartOffset: int64(c.StartOffset), StartTimeMs: wire.Ms(c.StartTime),
		AckWaitMs: c.AckWait.Milliseconds(), MaxDeliveries: int64(c.MaxDeliveries), DeadLetterTopic: asText(c.DeadLetters),
		MaxOut: int64(c.MaxOut),
	}
	for _, f := range c.Filters {
		out.Filters = append(out.Filters, asText(f))
	}
	for _, d := range c.Backoff {
		out.BackoffMs = append(out.BackoffMs, d.Milliseconds())
	}
	return out
}

func queueCounts(c client.QueueCounts) *apiv1.QueueCounts {
	return &apiv1.QueueCounts{
		Waiting: c.Waiting, Delayed: c.Delayed, Out: c.Out, Redelivered: c.Redelivered, GivenUp: c.GivenUp, Takers: c.Takers,
		Dropped: c.Dropped, Removed: c.Removed,
	}
}

// asText repairs strings that came through other gateways: one that is not UTF-8 would fail the whole response.
func asText(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

// Take implements apiv1.QueueServer.
func (s *queue) Take(ctx context.Context, r *apiv1.TakeRequest) (*apiv1.TakeResponse, error) {
	most := answerBytes(r.MaxBytes)
	if s.d.responses.Contended() { // nothing is reserved, because the call may wait for minutes
		most = min(most, budget.Allowance)
	}
	of := s.of(ctx)
	got, err := of.Take(ctx, client.TakeRequest{
		QueueName: queueName(r), MaxRecords: int(min(r.MaxRecords, math.MaxInt32)), MaxBytes: most,
		MaxWait: s.d.waitWithin(of.Who, wire.Duration(int64(r.MaxWaitMs))),
	})
	if len(got) > 0 && of.Who.Principal != nil { // records that are denied here are redelivered after their ack wait
		err = s.d.stillReads(of.Who, broker.TopicRef{Name: r.Topic})
		if err == nil {
			err = s.d.port.Authorize(of.Who, access.Read, access.Resource{Kind: access.Group, Name: r.Name})
		}
	}
	if err != nil || len(got) == 0 {
		return &apiv1.TakeResponse{}, err
	}
	out, size := &apiv1.TakeResponse{TopicId: got[0].TopicID[:], Partition: int32(got[0].Partition)}, 0
	for _, d := range got {
		for i := range d.Headers {
			d.Headers[i].Key = asText(d.Headers[i].Key)
		}
		rec := &record.Record{Offset: d.Offset, TimestampMs: d.TimestampMs, Key: d.Key, Value: d.Value, Headers: d.Headers}
		size += record.RecordSize(rec)
		out.Records = append(out.Records, &apiv1.TakenRecord{
			Record: structured(rec), Deliveries: int64(d.Deliveries), AckWaitMs: d.AckWait.Milliseconds(),
		})
	}
	s.d.o.Observer.Fetched(size)
	return out, nil
}

// Settle implements apiv1.QueueServer.
func (s *queue) Settle(ctx context.Context, r *apiv1.SettleRequest) (*apiv1.SettleResponse, error) {
	ask := client.SettleRequest{QueueName: queueName(r), Settlements: make([]client.Settlement, len(r.Settlements))}
	if n := len(r.TopicId); n != 0 && n != len(ask.TopicID) {
		return nil, fault.New(fault.InvalidRequest, "a topic id has %d bytes, not %d", len(ask.TopicID), n)
	}
	copy(ask.TopicID[:], r.TopicId)
	for i, o := range r.Settlements {
		ask.Settlements[i] = client.Settlement{
			Partition: record.Partition(o.GetPartition()), Offset: record.Offset(o.GetOffset()), Outcome: wire.Word[client.Outcome](o.GetOutcome()),
			Deliveries: int(o.GetDeliveries()), Delay: wire.Duration(o.GetDelayMs()), Reason: o.GetReason(),
		}
	}
	return &apiv1.SettleResponse{}, s.of(ctx).Settle(ctx, ask)
}
