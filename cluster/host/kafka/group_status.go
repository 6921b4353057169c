package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/fault"
)

// GroupStatus reports whether an application runs, and whether as a job, whose instances are the members of its group. It blocks.
func (p *Port) GroupStatus(ctx context.Context, app string) (runs, job bool, _ error) {
	describe := kmsg.NewPtrDescribeGroupsRequest()
	describe.Groups = []string{app}
	described, err := ask[*kmsg.DescribeGroupsResponse](ctx, p, anyBroker, describe)
	if err != nil {
		return false, false, err
	}
	for _, g := range described.Groups {
		if len(g.Members) > 0 {
			return true, true, nil
		}
		if err := brokerError(g.ErrorCode, nil, "describe group %q", app); err != nil && fault.CodeOf(err) != fault.GroupIDNotFound {
			return false, false, err
		}
	}
	// An application on Millstream's nodes has no members. Its coordinator tells every member to rejoin, even an unknown one.
	heartbeat := kmsg.NewPtrHeartbeatRequest()
	heartbeat.Group, heartbeat.MemberID = app, "millstream-status"
	response, err := ask[*kmsg.HeartbeatResponse](ctx, p, anyBroker, heartbeat)
	if err == nil {
		err = brokerError(response.ErrorCode, nil, "ask for the status of group %q", app)
	}
	switch fault.CodeOf(err) {
	case fault.RebalanceInProgress:
		return true, false, nil
	case fault.UnknownMember, fault.GroupIDNotFound:
		return false, false, nil
	}
	return false, false, err
}
