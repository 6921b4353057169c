package cluster

import (
	"context"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/proto/fault"
)

// What is told of a group; see package broker.
type (
	GroupReport     = broker.GroupReport
	GroupAssignment = broker.GroupAssignment
	JournalLine     = broker.GroupEvent
)

// GroupEvent is JournalLine. A client's GroupEvent is what a subscription tells.
//
// Deprecated: use JournalLine.
type GroupEvent = JournalLine

// GroupReport tells of a group, whichever member coordinates it. It blocks until the group has answered or ctx ends. The
// journal is kept in memory: it begins anew with each life of the coordinator, which ends when the group has
// had no members for a while. Errors: fault.GroupIDNotFound; fault.NotCoordinator while the coordinator moves;
// fault.CoordinatorNotAvailable, fault.CoordinatorLoadInProgress while the member starts; fault.InvalidGroupID;
// fault.RequestTimedOut.
func (m *Member) GroupReport(ctx context.Context, name string) (GroupReport, error) {
	if !m.status.Ready() {
		return GroupReport{}, fault.New(fault.CoordinatorNotAvailable, "group %q: the node is starting", name).
			WithHint("try again in a moment")
	}
	return m.cluster.InspectGroup(ctx, own.Who, name)
}

// Group is GroupReport. A client's Group makes the caller a member of one.
//
// Deprecated: use GroupReport.
func (m *Member) Group(ctx context.Context, name string) (GroupReport, error) {
	return m.GroupReport(ctx, name)
}
