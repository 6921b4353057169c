package kafka

// DescribeCluster, versions 0 to 2, flexible from the first.
//
// v1 kind of endpoint: only brokers (1) are described, controllers (2) have no endpoint of their own · v2
// nodes that are away are listed as fenced, on request (KIP-1073).

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/access"
)

const (
	endpointBrokers     int8 = 1
	endpointControllers int8 = 2
)

func (c *conn) describeCluster(k *call, body []byte) error {
	req := kmsg.NewPtrDescribeClusterRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	k.answer = func(o *output) { o.message(c.describedCluster(k, req)) }
	return nil
}

// describedCluster makes the answer.
func (c *conn) describedCluster(k *call, req *kmsg.DescribeClusterRequest) kmsg.Response {
	r := kmsg.NewPtrDescribeClusterResponse()
	cluster := c.s.port.Cluster(k.who)
	r.ClusterID = cluster.ID
	r.ControllerID = noNode
	if k.version >= 1 {
		r.EndpointType = req.EndpointType
	}
	switch {
	case k.version >= 1 && req.EndpointType == endpointControllers:
		r.ErrorCode = wireMismatchedEndpointType
	case k.version >= 1 && req.EndpointType != endpointBrokers:
		r.ErrorCode = wireUnsupportedEndpoint
	}
	if r.ErrorCode != 0 {
		text := "only the brokers of the cluster are described; ask for endpoint type 1"
		r.ErrorMessage = &text
		return r
	}
	nodes := c.nodes(cluster)
	r.ControllerID = controllerID(cluster, nodes)
	if req.IncludeFencedBrokers {
		nodes = c.allNodes(cluster)
	}
	for _, n := range nodes {
		b := kmsg.NewDescribeClusterResponseBroker()
		b.NodeID, b.Host, b.Port, b.Rack, b.IsFenced = n.id, n.host, n.port, n.rack, n.away
		r.Brokers = append(r.Brokers, b)
	}
	if req.IncludeClusterAuthorizedOperations {
		r.ClusterAuthorizedOperations = k.operations(access.Cluster, access.ClusterName)
	}
	return r
}
