package grpc

import (
	"cmp"
	"context"

	"github.com/millstream-io/millstream/cluster/broker"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
)

// upgrades serves apiv1.Upgrades.
type upgrades struct {
	apiv1.UnsafeUpgradesServer
	d *door
}

// HoldUpgrade implements apiv1.UpgradesServer.
func (s *upgrades) HoldUpgrade(ctx context.Context, _ *apiv1.HoldUpgradeRequest) (*apiv1.HoldUpgradeResponse, error) {
	if err := s.alter(ctx, broker.HoldUpgrade); err != nil {
		return nil, err
	}
	return &apiv1.HoldUpgradeResponse{}, nil
}

// FinishUpgrade implements apiv1.UpgradesServer.
func (s *upgrades) FinishUpgrade(ctx context.Context, _ *apiv1.FinishUpgradeRequest) (*apiv1.FinishUpgradeResponse, error) {
	if err := s.alter(ctx, broker.FinishUpgrade); err != nil {
		return nil, err
	}
	return &apiv1.FinishUpgradeResponse{}, nil
}

func (s *upgrades) alter(ctx context.Context, step broker.UpgradeStep) error {
	refusal, err := answerOf(ctx, func(done func(error)) { s.d.port.AlterUpgrade(whoOf(ctx), step, s.d.by(ctx), done) })
	return cmp.Or(err, refusal)
}
