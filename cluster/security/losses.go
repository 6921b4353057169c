package security

import (
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
)

// ReviewLosses needs Describe on the cluster, and Alter to acknowledge. It lists only the topics that the caller may see.
func (g *Guard) ReviewLosses(who broker.Who, acknowledge []uint64, deadline time.Time, done func(broker.LossesReviewed)) {
	a, operation := g.authorization(who), access.Describe
	if len(acknowledge) > 0 {
		operation = access.Alter
	}
	if err := a.need(operation, theCluster); err != nil {
		done(broker.LossesReviewed{Err: err})
		return
	}
	g.port.ReviewLosses(who, acknowledge, deadline, func(r broker.LossesReviewed) {
		if len(acknowledge) > 0 {
			a.changed(change{"acknowledge losses", "cluster", access.ClusterName, fmt.Sprintf("%.1000s", fmt.Sprint(acknowledge))}, r.Err)
		}
		r.Losses = slices.DeleteFunc(r.Losses, func(l broker.Loss) bool { return !a.sees(l.Topic) })
		done(r)
	})
}
