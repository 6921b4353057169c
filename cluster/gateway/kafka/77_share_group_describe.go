package kafka

// ShareGroupDescribe, version 1.
//
// A group of another kind is GROUP_ID_NOT_FOUND. A repeated group gets one response.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/access"
)

func (c *conn) shareGroupDescribe(k *call, body []byte) error {
	req := kmsg.NewPtrShareGroupDescribeRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	r := kmsg.NewPtrShareGroupDescribeResponse()
	k.answer = func(o *output) {
		for i := range r.Groups {
			if g := &r.Groups[i]; req.IncludeAuthorizedOperations && g.ErrorCode == 0 {
				g.AuthorizedOperations = k.operations(access.Group, g.GroupID)
			}
		}
		o.message(r)
	}
	k.owe()
	c.s.port.DescribeGroups(k.who, once(req.GroupIDs), c.after(groupTimeoutMs), func(all []broker.DescribedGroup) {
		for i := range all {
			r.Groups = append(r.Groups, describedShareGroup(k, &all[i]))
		}
		k.done()
	})
	return nil
}

func describedShareGroup(k *call, d *broker.DescribedGroup) kmsg.ShareGroupDescribeResponseGroup {
	rg := kmsg.ShareGroupDescribeResponseGroup{GroupID: d.Name, AuthorizedOperations: operationsUnknown}
	if err := checkDescribed(d, group.KindShare); err != nil {
		rg.ErrorCode, rg.ErrorMessage = k.code(err), kafkaMessage(err)
		return rg
	}
	rg.GroupState, rg.GroupEpoch, rg.AssignmentEpoch, rg.Assignor = d.State.String(), d.Generation, d.AssignmentEpoch, d.Protocol
	for _, m := range d.Members {
		rm := kmsg.ShareGroupDescribeResponseGroupMember{
			MemberID: m.ID, RackID: orNull(m.Rack), MemberEpoch: m.Epoch, ClientID: m.ClientID, ClientHost: m.ClientHost,
			SubscribedTopicNames: m.Topics,
		}
		for _, t := range m.Assigned {
			rm.Assignment.TopicPartitions = append(rm.Assignment.TopicPartitions,
				kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{TopicID: t.ID, Topic: t.Topic, Partitions: t.Partitions})
		}
		rg.Members = append(rg.Members, rm)
		k.force(elementBytes + assignmentBytes(m.Assigned))
	}
	return rg
}
