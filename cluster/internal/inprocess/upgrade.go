package inprocess

import (
	"cmp"
	"context"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/own"
)

// HoldUpgrade serves client.Client.HoldUpgrade.
func (l local) HoldUpgrade(ctx context.Context) error { return l.alterUpgrade(ctx, broker.HoldUpgrade) }

// FinishUpgrade serves client.Client.FinishUpgrade.
func (l local) FinishUpgrade(ctx context.Context) error {
	return l.alterUpgrade(ctx, broker.FinishUpgrade)
}

func (l local) alterUpgrade(ctx context.Context, step broker.UpgradeStep) error {
	refusal, err := broker.Await(ctx, func(done func(error)) { l.node.Broker.AlterUpgrade(own.Who, step, l.by(ctx), done) })
	return cmp.Or(err, refusal)
}
