package cluster

import (
	"context"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

// safeMembers is how many members it takes for one of them to be missed.
const safeMembers = 3

// foundersPatience is after how long the log says that a start waits for other founders.
const foundersPatience = 5 * time.Second

// awaitFounders holds the first start of a member that has met two others until the cluster can lose any of them. Its
// founder is alone at first: a topic that is made then keeps one replica, and nobody could follow it as the controller.
func (m *Member) awaitFounders(ctx context.Context) error {
	if m.standing.Met < safeMembers {
		return nil
	}
	const stage = "waiting until three members keep the metadata"
	members := strings.Join(m.config.Join, ",")
	m.reached(stage + ": " + members)
	slow := time.AfterFunc(foundersPatience, func() { m.config.Logger.Warn(stage, "members", members) })
	defer slow.Stop()
	return m.patiently(ctx, func() error {
		v := m.directory.here.Load().byID[m.id.metadata].view.Load()
		if v != nil && len(v.Voters) >= safeMembers && v.VotersSettled {
			return nil
		}
		return fault.New(fault.LeaderNotAvailable, stage).WithHint("see that all of these run: %s", members)
	})
}
