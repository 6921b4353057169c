package inprocess

import (
	"cmp"
	"context"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
)

// ReviewLosses serves client.Client.ReviewLosses.
func (l local) ReviewLosses(ctx context.Context, acknowledge []uint64) (all []client.Loss, _ error) {
	a, err := broker.Await(ctx, func(done func(broker.LossesReviewed)) { l.port().ReviewLosses(l.who(), acknowledge, l.by(ctx), done) })
	for _, loss := range a.Losses {
		all = append(all, client.Loss(loss))
	}
	return all, cmp.Or(err, a.Err)
}
