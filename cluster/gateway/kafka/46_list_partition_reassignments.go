package kafka

// ListPartitionReassignments, version 0, flexible.
//
// There are none, whichever partitions are asked for: what is not being moved is not listed.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/access"
)

func (c *conn) listPartitionReassignments(k *call, body []byte) error {
	if err := k.decode(body, kmsg.NewPtrListPartitionReassignmentsRequest()); err != nil {
		return err
	}
	k.answer = func(o *output) {
		r := kmsg.NewPtrListPartitionReassignmentsResponse()
		r.Topics = []kmsg.ListPartitionReassignmentsResponseTopic{}
		denied := k.onCluster(access.Describe)
		r.ErrorCode, r.ErrorMessage = k.code(denied), kafkaMessage(denied)
		o.message(r)
	}
	return nil
}
