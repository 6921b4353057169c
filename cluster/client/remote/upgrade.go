package remote

import (
	"context"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
)

// HoldUpgrade serves client.Client.HoldUpgrade.
func (t *transport) HoldUpgrade(ctx context.Context) error {
	_, err := t.upgrades.HoldUpgrade(t.with(ctx), &apiv1.HoldUpgradeRequest{})
	return t.refusal(ctx, err)
}

// FinishUpgrade serves client.Client.FinishUpgrade.
func (t *transport) FinishUpgrade(ctx context.Context) error {
	_, err := t.upgrades.FinishUpgrade(t.with(ctx), &apiv1.FinishUpgradeRequest{})
	return t.refusal(ctx, err)
}
