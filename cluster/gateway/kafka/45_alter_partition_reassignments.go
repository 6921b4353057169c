package kafka

// AlterPartitionReassignments, versions 0 and 1, flexible from the first.
//
// v1 whether the number of replicas may change. A partition stays where it was placed: to ask for the members that it has
// already is done at once, other members are INVALID_REPLICA_ASSIGNMENT, and to cancel is NO_REASSIGNMENT_IN_PROGRESS.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

func (c *conn) alterPartitionReassignments(k *call, body []byte) error {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	k.answer = func(o *output) {
		r := kmsg.NewPtrAlterPartitionAssignmentsResponse()
		r.AllowReplicationFactorChange = req.AllowReplicationFactorChange
		r.Topics = []kmsg.AlterPartitionAssignmentsResponseTopic{}
		denied := k.onCluster(access.Alter)
		r.ErrorCode, r.ErrorMessage = k.code(denied), kafkaMessage(denied)
		for _, t := range req.Topics {
			rt := kmsg.NewAlterPartitionAssignmentsResponseTopic()
			rt.Topic = t.Topic
			topic, err := k.topicUnless(denied, t.Topic)
			for _, p := range t.Partitions {
				rp := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
				rp.Partition = p.Partition
				rp.ErrorCode, rp.ErrorMessage = reassigned(k, topic, err, p)
				rt.Partitions = append(rt.Partitions, rp)
			}
			r.Topics = append(r.Topics, rt)
		}
		o.message(r)
	}
	return nil
}

// reassigned says what becomes of a wish for replicas of a partition; nil cancels.
func reassigned(k *call, t broker.Topic, err error, p kmsg.AlterPartitionAssignmentsRequestTopicPartition,
) (code int16, message *string) {
	err = partitionIn(t, err, p.Partition)
	if err == nil && p.Replicas == nil {
		text := "no reassignment of this partition is under way"
		return wireNoReassignment, &text
	}
	if err == nil {
		var at []int32
		for _, r := range t.Partitions[p.Partition].Replicas {
			at = append(at, int32(r.Member))
		}
		if !slices.Equal(slices.Sorted(slices.Values(at)), slices.Sorted(slices.Values(p.Replicas))) {
			err = fault.New(fault.InvalidReplicaAssignment, "the partition is on members %v and cannot move", at).
				WithHint("name these members, or make a new topic and copy the records")
		}
	}
	return k.code(err), kafkaMessage(err)
}

// partitionIn refuses a partition that does not exist; err is why its topic is not told of. The answer has the topic's
// name beside it: it is not told again for each partition.
func partitionIn(t broker.Topic, err error, p int32) error {
	if err != nil && fault.CodeOf(err) != fault.UnknownTopicOrPartition {
		return err
	}
	if p >= 0 && int(p) < len(t.Partitions) {
		return nil
	}
	return fault.New(fault.UnknownTopicOrPartition, "there is no partition %d", p)
}
