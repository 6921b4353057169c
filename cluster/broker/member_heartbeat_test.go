package broker_test

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: no join reaches a coordinator while a node would drop the rows of its group. Method: a second node with the last version
// before those rows, and with the newest. This fixture's directory responds to everything with NotCoordinator.
func TestJoinWaitsForUpgrade(t *testing.T) {
	m := start(t, 1, nil)
	join := func(kind group.Kind) error {
		h := broker.MemberHeartbeat{Group: "g", Deadline: soon(), MemberHeartbeat: group.MemberHeartbeat{Kind: kind}}
		return <-once(t, func(done func(error)) {
			m.broker.MemberHeartbeat(h, func(_ group.MemberAssignment, err error) { done(err) })
		})
	}
	wantCode(t, "a single node", join(group.KindConsumer), fault.NotCoordinator)
	for version, want := range map[uint32]fault.Code{15: fault.UnsupportedVersion, meta.Newest: fault.NotCoordinator} {
		table := *m.table.Load()
		table.Members = map[record.MemberID]*placement.Member{1: {ID: 1, Newest: meta.Newest}, 2: {ID: 2, Newest: version}}
		m.table.Store(&table)
		wantCode(t, "a consumer group", join(group.KindConsumer), want)
		wantCode(t, "a share group", join(group.KindShare), want)
	}
}
