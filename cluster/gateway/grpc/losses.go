package grpc

import (
	"cmp"
	"context"

	"github.com/millstream-io/millstream/cluster/broker"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
)

// losses serves apiv1.Losses.
type losses struct {
	apiv1.UnsafeLossesServer
	d *door
}

// ReviewLosses implements apiv1.LossesServer.
func (s *losses) ReviewLosses(ctx context.Context, r *apiv1.ReviewLossesRequest) (*apiv1.ReviewLossesResponse, error) {
	a, err := answerOf(ctx, func(done func(broker.LossesReviewed)) {
		s.d.port.ReviewLosses(whoOf(ctx), r.Acknowledge, s.d.by(ctx), done)
	})
	if err := cmp.Or(err, a.Err); err != nil {
		return nil, err
	}
	response := &apiv1.ReviewLossesResponse{}
	for _, l := range a.Losses {
		response.Losses = append(response.Losses, &apiv1.Loss{
			Number: l.Number, Topic: l.Topic, Partition: int32(l.Partition), Offsets: l.Offsets, Cause: l.Cause,
			TimeMs: l.Time.UnixMilli(), Consequence: l.Consequence, Acknowledged: l.Acknowledged,
		})
	}
	return response, nil
}
