package kafka

// DescribeShareGroupOffsets, versions 0 and 1.
//
// v1 the lag (KIP-1226). Null topics request all that the group has offsets for. A repeated group gets one response.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

func (c *conn) describeShareGroupOffsets(k *call, body []byte) error {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	seen := map[string]bool{}
	groups := slices.DeleteFunc(req.Groups, func(g kmsg.DescribeShareGroupOffsetsRequestGroup) bool {
		repeated := seen[g.GroupID]
		seen[g.GroupID] = true
		return repeated
	})
	r := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
	r.Groups = make([]kmsg.DescribeShareGroupOffsetsResponseGroup, len(groups))
	k.answer = func(o *output) { o.message(r) }
	for i, g := range groups {
		rg := &r.Groups[i]
		rg.GroupID = g.GroupID
		if i >= maxShareOffsetGroups {
			rg.ErrorCode = fault.CoordinatorLoadInProgress.Kafka()
			continue
		}
		k.owe()
		c.s.port.DescribeShareOffsets(k.who, g.GroupID, requestedShareOffsets(g), c.after(groupTimeoutMs),
			func(offsets []broker.ShareOffset, err error) {
				rg.ErrorCode, rg.ErrorMessage, rg.Topics = k.code(err), kafkaMessage(err), describedShareOffsets(k, offsets)
				k.force(len(offsets) * elementBytes)
				k.done()
			})
	}
	return nil
}

// maxShareOffsetGroups bounds the coordinators that one request starts. Further groups get an error on which clients retry.
const maxShareOffsetGroups = 1000

func requestedShareOffsets(g kmsg.DescribeShareGroupOffsetsRequestGroup) []group.TopicPartition {
	if g.Topics == nil {
		return nil
	}
	wanted := []group.TopicPartition{}
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			wanted = append(wanted, group.TopicPartition{Topic: t.Topic, Partition: record.Partition(p)})
		}
	}
	return wanted
}

func describedShareOffsets(k *call, offsets []broker.ShareOffset) (topics []kmsg.DescribeShareGroupOffsetsResponseGroupTopic) {
	for i, o := range offsets {
		if i == 0 || o.Topic != offsets[i-1].Topic {
			topics = append(topics, kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: o.Topic, TopicID: o.TopicID})
		}
		t := &topics[len(topics)-1]
		t.Partitions = append(t.Partitions, kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{
			Partition: int32(o.Partition), StartOffset: int64(o.Start), LeaderEpoch: int32(o.LeaderEpoch), Lag: o.Lag,
			ErrorCode: k.code(o.Err), ErrorMessage: kafkaMessage(o.Err),
		})
	}
	return topics
}
