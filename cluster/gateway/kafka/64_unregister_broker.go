package kafka

// UnregisterBroker, version 0, flexible.
//
// It starts the removal of a node that is away, like `millstream cluster remove`: the node stays listed as fenced until its replicas
// are rebuilt elsewhere. A live node is rejected, because a removal is permanent here, while Kafka's broker could register again.

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

const wireBrokerIDNotRegistered int16 = 102

const unregisterTimeoutMs = 30_000

func (c *conn) unregisterBroker(k *call, body []byte) error {
	req := kmsg.NewPtrUnregisterBrokerRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	r := kmsg.NewPtrUnregisterBrokerResponse()
	k.answer = func(o *output) { o.message(r) }
	respond := func(err error) { r.ErrorCode, r.ErrorMessage = k.code(err), kafkaMessage(err) }
	if err := k.onCluster(access.Alter); err != nil {
		respond(err)
		return nil
	}
	nodes := c.s.port.Cluster(k.who).Members
	switch i := slices.IndexFunc(nodes, func(m *broker.Member) bool { return int32(m.ID) == req.BrokerID }); {
	case i < 0:
		r.ErrorCode, r.ErrorMessage = wireBrokerIDNotRegistered, new(fmt.Sprintf("node %d is not registered", req.BrokerID))
	case !nodes[i].Away:
		respond(fault.New(fault.InvalidRequest, "node %d is running", req.BrokerID).
			WithHint("stop it first, or move its replicas and remove it: millstream cluster remove %d", req.BrokerID))
	default:
		k.owe()
		leave := broker.MemberChange{Member: nodes[i].ID, State: broker.Leaving}
		c.s.port.ChangeMember(k.who, leave, c.after(unregisterTimeoutMs), func(changed broker.MemberChanged) {
			respond(changed.Err)
			k.done()
		})
	}
	return nil
}
