package kafka

// ConsumerGroupDescribe, versions 0 to 1 (KIP-848).
//
// A group of another kind is GROUP_ID_NOT_FOUND, upon which tools try DescribeGroups. v1 the protocol of each member (KIP-1099).

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// The member types of version 1.
const (
	memberTypeClassic  = 0
	memberTypeConsumer = 1
)

func (c *conn) consumerGroupDescribe(k *call, body []byte) error {
	req := kmsg.NewPtrConsumerGroupDescribeRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	r := kmsg.NewPtrConsumerGroupDescribeResponse()
	k.answer = func(o *output) {
		for i := range r.Groups {
			if g := &r.Groups[i]; req.IncludeAuthorizedOperations && g.ErrorCode == 0 {
				g.AuthorizedOperations = k.operations(access.Group, g.Group)
			}
		}
		o.message(r)
	}
	k.owe()
	c.s.port.DescribeGroups(k.who, once(req.Groups), c.after(groupTimeoutMs), func(list []broker.DescribedGroup) {
		for i := range list {
			r.Groups = append(r.Groups, describedConsumerGroup(k, &list[i]))
		}
		k.done()
	})
	return nil
}

// checkDescribed returns the error of a request that describes only groups of one kind.
func checkDescribed(d *broker.DescribedGroup, kind group.Kind) error {
	switch {
	case d.Err != nil:
		return d.Err
	case d.State == group.Dead:
		return fault.New(fault.GroupIDNotFound, "group %q does not exist", d.Name)
	case d.Kind != kind:
		return fault.New(fault.GroupIDNotFound, "group %q is a %s group, not a %s group", d.Name, d.Kind, kind)
	case d.Redacted:
		return fault.New(fault.TopicDenied, "group %q is assigned topics that the client may not describe", d.Name)
	}
	return nil
}

func describedConsumerGroup(k *call, d *broker.DescribedGroup) kmsg.ConsumerGroupDescribeResponseGroup {
	rg := kmsg.NewConsumerGroupDescribeResponseGroup()
	rg.Group = d.Name
	if err := checkDescribed(d, group.KindConsumer); err != nil {
		rg.ErrorCode, rg.ErrorMessage = k.code(err), kafkaMessage(err)
		return rg
	}
	rg.State, rg.Epoch, rg.AssignmentEpoch, rg.AssignorName = d.State.String(), d.Generation, d.AssignmentEpoch, d.Protocol
	for _, m := range d.Members {
		rm := kmsg.ConsumerGroupDescribeResponseGroupMember{
			MemberID: m.ID, InstanceID: orNull(m.Instance), RackID: orNull(m.Rack), MemberEpoch: m.Epoch, MemberType: memberTypeConsumer,
			ClientID: m.ClientID, ClientHost: m.ClientHost, SubscribedTopics: m.Topics, SubscribedTopicRegex: orNull(m.Pattern),
			Assignment: describedAssignment(m.Assigned), TargetAssignment: describedAssignment(m.Target),
		}
		if m.Classic {
			rm.MemberType = memberTypeClassic
		}
		rg.Members = append(rg.Members, rm)
		k.force(elementBytes + assignmentBytes(m.Assigned) + assignmentBytes(m.Target))
	}
	return rg
}

func describedAssignment(topics []group.TopicPartitions) (a kmsg.Assignment) {
	for _, t := range topics {
		a.TopicPartitions = append(a.TopicPartitions, kmsg.AssignmentTopicPartition{TopicID: t.ID, Topic: t.Topic, Partitions: t.Partitions})
	}
	return a
}
