package kafka

// ShareGroupHeartbeat, version 1.
//
// Version 0 of keys 76 to 79 was the early access of Kafka 4.0, which later releases do not serve either.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
)

func (c *conn) shareGroupHeartbeat(k *call, body []byte) error {
	req := kmsg.NewPtrShareGroupHeartbeatRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	r := kmsg.NewPtrShareGroupHeartbeatResponse()
	k.answer = func(o *output) { o.message(r) }
	if err := checkShareMember(&req.GroupID, &req.MemberID); err != nil {
		r.ErrorCode, r.ErrorMessage = k.code(err), kafkaMessage(err)
		return nil
	}
	k.owe()
	c.s.port.MemberHeartbeat(broker.MemberHeartbeat{
		Who: k.who, Group: req.GroupID, Deadline: c.after(groupTimeoutMs),
		MemberHeartbeat: group.MemberHeartbeat{
			Kind: group.KindShare, Member: identityOf(req.MemberID, nil), Epoch: req.MemberEpoch, RebalanceMs: -1,
			ClientID: k.who.ClientID, ClientHost: "/" + hostOf(k.who.Remote), Rack: req.RackID, Topics: req.SubscribedTopicNames,
		},
	}, func(a group.MemberAssignment, err error) {
		r.ErrorCode, r.ErrorMessage = k.code(err), kafkaMessage(err)
		r.MemberID, r.MemberEpoch, r.HeartbeatIntervalMillis = orNull(a.Member), a.Epoch, int32(a.Interval.Milliseconds())
		if a.Partitions != nil {
			r.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
		}
		for _, t := range a.Partitions {
			r.Assignment.TopicPartitions = append(r.Assignment.TopicPartitions,
				kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: t.ID, Partitions: t.Partitions})
		}
		k.done()
	})
	return nil
}
