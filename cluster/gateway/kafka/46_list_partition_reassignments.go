package kafka

// ListPartitionReassignments, version 0, flexible (KIP-455).
//
// It includes the balancer's moves. Null means all topics. Partitions that are not moving are omitted, and so is a damaged
// replica that is being rebuilt on the same node.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/access"
)

func (c *conn) listPartitionReassignments(k *call, body []byte) error {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	k.answer = func(o *output) {
		r := kmsg.NewPtrListPartitionReassignmentsResponse()
		r.Topics = []kmsg.ListPartitionReassignmentsResponseTopic{}
		denied := k.onCluster(access.Describe)
		r.ErrorCode, r.ErrorMessage = k.code(denied), kafkaMessage(denied)
		if denied == nil {
			r.Topics = append(r.Topics, c.reassignments(k, req.Topics)...)
		}
		o.message(r)
	}
	return nil
}

func (c *conn) reassignments(k *call, topics []kmsg.ListPartitionReassignmentsRequestTopic) (
	all []kmsg.ListPartitionReassignmentsResponseTopic,
) {
	asked := map[string][]int32{}
	for _, t := range topics {
		asked[t.Topic] = append(asked[t.Topic], t.Partitions...)
	}
	for _, t := range c.s.port.Topics(k.who) {
		rt := kmsg.ListPartitionReassignmentsResponseTopic{Topic: t.Name}
		for n, p := range t.Partitions {
			if len(p.Next) == 0 || topics != nil && !slices.Contains(asked[t.Name], int32(n)) {
				continue
			}
			if adding, removing := p.Changing(); len(adding)+len(removing) > 0 {
				rt.Partitions = append(rt.Partitions, kmsg.ListPartitionReassignmentsResponseTopicPartition{
					Partition: int32(n), Replicas: nodeIDs(p.Members()), AddingReplicas: nodeIDs(adding), RemovingReplicas: nodeIDs(removing),
				})
			}
		}
		if len(rt.Partitions) > 0 {
			all = append(all, rt)
		}
	}
	return all
}
