package kafka

// ConsumerGroupHeartbeat, versions 0 to 1 (KIP-848).
//
// Null fields are unchanged since the member's last request. v1 regex subscriptions, and the client chooses its member ID (KIP-1082).

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/fault"
)

const consumerHeartbeatOwnID int16 = 1

func (c *conn) consumerGroupHeartbeat(k *call, body []byte) error {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	r := kmsg.NewPtrConsumerGroupHeartbeatResponse()
	k.answer = func(o *output) { o.message(r) }
	if err := checkConsumerHeartbeat(req); err != nil {
		r.ErrorCode, r.ErrorMessage = k.code(err), kafkaMessage(err)
		return nil
	}
	h := broker.MemberHeartbeat{Who: k.who, Group: req.Group, Deadline: c.after(groupTimeoutMs), MemberHeartbeat: group.MemberHeartbeat{
		Kind: group.KindConsumer, Member: identityOf(req.MemberID, req.InstanceID), Epoch: req.MemberEpoch,
		ClientID: k.who.ClientID, ClientHost: "/" + hostOf(k.who.Remote), Rack: req.RackID, RebalanceMs: req.RebalanceTimeoutMillis,
		Topics: req.SubscribedTopicNames, Pattern: req.SubscribedTopicRegex, Assignor: req.ServerAssignor,
	}}
	if req.Topics != nil {
		h.Owned = make([]group.TopicPartitions, len(req.Topics))
	}
	for i, t := range req.Topics {
		h.Owned[i] = group.TopicPartitions{ID: t.TopicID, Partitions: t.Partitions}
	}
	k.owe()
	c.s.port.MemberHeartbeat(h, func(a group.MemberAssignment, err error) {
		r.ErrorCode, r.ErrorMessage = k.code(err), kafkaMessage(err)
		r.MemberID, r.MemberEpoch, r.HeartbeatIntervalMillis = orNull(a.Member), a.Epoch, int32(a.Interval.Milliseconds())
		if a.Partitions != nil {
			r.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
		}
		for _, t := range a.Partitions {
			topic := kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: t.ID, Partitions: t.Partitions}
			r.Assignment.Topics = append(r.Assignment.Topics, topic)
		}
		k.force(assignmentBytes(a.Partitions))
		k.done()
	})
	return nil
}

// checkConsumerHeartbeat rejects the empty fields that the coordinator could not tell from absent ones.
func checkConsumerHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest) error {
	var field string
	switch {
	case req.Group == "":
		field = "group id"
	case req.MemberID == "" && req.Version >= consumerHeartbeatOwnID:
		field = "member id"
	case req.InstanceID != nil && *req.InstanceID == "":
		field = "instance id"
	default:
		return nil
	}
	return fault.New(fault.InvalidRequest, "the %s of a heartbeat must not be empty", field)
}

// assignmentBytes is what an assignment takes in a response.
func assignmentBytes(topics []group.TopicPartitions) (n int) {
	for _, t := range topics {
		n += elementBytes + number32.size*len(t.Partitions)
	}
	return n
}
