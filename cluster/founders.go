package cluster

import (
	"context"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

// minSafeNodes is the smallest cluster that survives the loss of a node.
const minSafeNodes = 3

// foundersWarnAfter is how long a start waits for the other founding nodes before it logs a warning.
const foundersWarnAfter = 5 * time.Second

// awaitFounders delays the first start of a node that has met two others until the cluster can lose any of them. The founding
// node is alone at first: a topic created then would keep one replica, and no node could succeed it as the controller.
func (m *Member) awaitFounders(ctx context.Context) error {
	if m.standing.Met < minSafeNodes {
		return nil
	}
	const stage = "waiting until three nodes keep the metadata"
	members := strings.Join(m.config.Join, ",")
	m.reached(stage + ": " + members)
	slow := time.AfterFunc(foundersWarnAfter, func() { m.config.Logger.Warn(stage, "members", members) })
	defer slow.Stop()
	return m.patiently(ctx, func() error {
		v := m.directory.here.Load().byID[m.id.metadata].view.Load()
		if v != nil && len(v.Voters) >= minSafeNodes && v.VotersSettled {
			return nil
		}
		return fault.New(fault.LeaderNotAvailable, stage).WithHint("check that all of these are running: %s", members)
	})
}
