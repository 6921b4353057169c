package queues

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// maxSettlements is how many outcomes one request may have.
const maxSettlements = 100_000

// outcomes maps the client's outcomes to the engine's.
var outcomes = map[client.Outcome]queue.Outcome{
	client.OutcomeAck: queue.Ack, client.OutcomeLater: queue.Later, client.OutcomeWorking: queue.Working,
	client.OutcomeReject: queue.Reject, client.OutcomeRelease: queue.Unsent,
}

// Settle implements client.QueueTransport. An invalid request settles nothing.
func (c Caller) Settle(ctx context.Context, r client.SettleRequest) error {
	t, err := c.find(r.QueueName, r.TopicID)
	if err != nil {
		return err
	}
	if len(r.Settlements) > maxSettlements {
		return fault.New(fault.InvalidRequest, "%d outcomes in one request, at most %d are taken", len(r.Settlements), maxSettlements).
			WithHint("settle fewer at a time")
	}
	of := map[record.Partition]stream.Settle{}
	for _, s := range r.Settlements {
		if err := t.has(s.Partition); err != nil {
			return err
		}
		outcome, known := outcomes[s.Outcome]
		if !known || s.Offset < 0 || s.Delay < 0 || s.Deliveries < 0 {
			return fault.New(fault.InvalidRequest, "offset %d, delivery %d, cannot be settled with outcome %d and a delay of %s",
				s.Offset, s.Deliveries, s.Outcome, s.Delay).WithHint("name an outcome, and no negative number")
		}
		settle := of[s.Partition]
		settle.Name, settle.Durable = t.name, settle.Durable || outcome != queue.Working
		settle.Settlements = append(settle.Settlements, queue.Settlement{
			Offset: s.Offset, Outcome: outcome, Delay: s.Delay, Count: s.Deliveries,
			Reason: strings.ToValidUTF8(s.Reason[:min(len(s.Reason), queue.MaxReasonBytes)], ""),
		})
		of[s.Partition] = settle
	}
	results, err := each(ctx, t, slices.Sorted(maps.Keys(of)), func(at broker.At, done func(stream.Done, error)) {
		t.Port.Settle(at, of[at.Partition], done)
	})
	if slices.ContainsFunc(results, result[stream.Done].missing) {
		return t.unknown()
	}
	return firstError(results, err)
}
