package kafka

// AlterPartitionReassignments, versions 0 and 1, both flexible (KIP-455).
//
// v1 says whether the replication factor may change (KIP-860). The order of the replicas is preserved, and the balancer leaves
// the partition alone from then on. Null cancels a reassignment: the partition keeps the replicas that are voters at that point.
// A list of two replicas is rejected, since the requesting tool would treat a third one as a failure.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

func (c *conn) alterPartitionReassignments(k *call, body []byte) error {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	r := kmsg.NewPtrAlterPartitionAssignmentsResponse()
	r.AllowReplicationFactorChange = req.AllowReplicationFactorChange
	r.Topics = []kmsg.AlterPartitionAssignmentsResponseTopic{}
	denied := k.onCluster(access.Alter)
	r.ErrorCode, r.ErrorMessage = k.code(denied), kafkaMessage(denied)
	k.answer = func(o *output) { o.message(r) }
	var asked []broker.Reassignment
	var answers []*kmsg.AlterPartitionAssignmentsResponseTopicPartition
	for _, t := range req.Topics {
		rt := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		rt.Topic, rt.Partitions = t.Topic, make([]kmsg.AlterPartitionAssignmentsResponseTopicPartition, len(t.Partitions))
		topic, err := k.topicUnless(denied, t.Topic)
		for i, p := range t.Partitions {
			rp := &rt.Partitions[i]
			rp.Partition = p.Partition
			rp.ErrorCode, rp.ErrorMessage = checkReassignment(k, req, topic, err, p)
			if rp.ErrorCode != 0 {
				continue
			}
			one := broker.Reassignment{Topic: t.Topic, Partition: record.Partition(p.Partition)}
			if p.Replicas != nil {
				one.Members = memberIDs(p.Replicas)
			}
			asked, answers = append(asked, one), append(answers, rp)
		}
		r.Topics = append(r.Topics, rt)
	}
	if len(asked) == 0 {
		return nil
	}
	k.owe()
	c.s.port.Reassign(k.who, asked, c.after(req.TimeoutMillis), func(errs []error) {
		for i, err := range errs {
			answers[i].ErrorCode, answers[i].ErrorMessage = k.code(err), kafkaMessage(err)
		}
		k.done()
	})
	return nil
}

// checkReassignment rejects what needs no request to the controller. err is the error of looking up the topic.
func checkReassignment(
	k *call, req *kmsg.AlterPartitionAssignmentsRequest, t broker.Topic, err error, p kmsg.AlterPartitionAssignmentsRequestTopicPartition,
) (code int16, message *string) {
	switch err = partitionIn(t, err, p.Partition); {
	case err != nil:
	case p.Replicas == nil && len(t.Partitions[p.Partition].Next) == 0:
		return wireNoReassignment, new("no reassignment of this partition is under way")
	case p.Replicas == nil:
	case len(p.Replicas) == 0:
		err = fault.New(fault.InvalidReplicaAssignment, "the list of replicas is empty")
	case k.version >= 1 && !req.AllowReplicationFactorChange && len(p.Replicas) != len(t.Partitions[p.Partition].Wished()):
		err = fault.New(fault.InvalidReplicationFactor, "the partition has %d replicas, and the request does not allow to change that",
			len(t.Partitions[p.Partition].Wished()))
	}
	return k.code(err), kafkaMessage(err)
}

// partitionIn rejects a partition that does not exist. err is the error of looking up the topic. The response already has the
// topic's name, so the message does not repeat it for each partition.
func partitionIn(t broker.Topic, err error, p int32) error {
	if err != nil && fault.CodeOf(err) != fault.UnknownTopicOrPartition {
		return err
	}
	if p >= 0 && int(p) < len(t.Partitions) {
		return nil
	}
	return fault.New(fault.UnknownTopicOrPartition, "there is no partition %d", p)
}
