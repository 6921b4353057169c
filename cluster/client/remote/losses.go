package remote

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// ReviewLosses serves client.Client.ReviewLosses.
func (t *transport) ReviewLosses(ctx context.Context, acknowledge []uint64) (all []client.Loss, _ error) {
	a, err := t.losses.ReviewLosses(t.with(ctx), &apiv1.ReviewLossesRequest{Acknowledge: acknowledge})
	for _, l := range a.GetLosses() {
		all = append(all, client.Loss{
			Number: l.Number, Topic: l.Topic, Partition: record.Partition(l.Partition), Offsets: l.Offsets, Cause: l.Cause,
			Time: time.UnixMilli(l.TimeMs).UTC(), Consequence: l.Consequence, Acknowledged: l.Acknowledged,
		})
	}
	return all, t.refusal(ctx, err)
}
