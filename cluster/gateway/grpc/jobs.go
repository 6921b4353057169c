package grpc

import (
	"context"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
)

// jobs serves apiv1.Jobs.
type jobs struct {
	apiv1.UnsafeJobsServer
	d *door
}

// ForgetJob implements apiv1.JobsServer.
func (s *jobs) ForgetJob(ctx context.Context, r *apiv1.ForgetJobRequest) (*apiv1.ForgetJobResponse, error) {
	waits(ctx)
	ctx, cancel := context.WithDeadline(ctx, s.d.by(ctx))
	defer cancel()
	if err := s.d.port.ForgetJob(ctx, whoOf(ctx), r.Name); err != nil {
		return nil, err
	}
	return &apiv1.ForgetJobResponse{}, nil
}
