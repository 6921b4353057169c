package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// nodesProtocol is the assignor that Millstream shows for an application that runs on its nodes.
const nodesProtocol = "millstream-nodes"

// GroupStatus reports whether an application runs, and whether as a job. It blocks.
func (p *Port) GroupStatus(ctx context.Context, app string) (status call.Status, job bool, _ error) {
	describe := kmsg.NewPtrDescribeGroupsRequest()
	describe.Groups = []string{app}
	described, err := ask[*kmsg.DescribeGroupsResponse](ctx, p, anyBroker, describe)
	if err != nil {
		return "", false, err
	}
	for _, g := range described.Groups {
		if len(g.Members) > 0 {
			return call.Running, g.Protocol != nodesProtocol, nil
		}
		if err := brokerError(g.ErrorCode, nil, "describe group %q", app); err != nil && fault.CodeOf(err) != fault.GroupIDNotFound {
			return "", false, err
		}
	}
	return call.Stopped, false, nil
}
