package kafka

// AlterShareGroupOffsets, version 0.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

func (c *conn) alterShareGroupOffsets(k *call, body []byte) error {
	req := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	var to []broker.ShareOffset
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			to = append(to, broker.ShareOffset{Topic: t.Topic, Partition: record.Partition(p.Partition), Start: record.Offset(p.StartOffset)})
		}
	}
	r := kmsg.NewPtrAlterShareGroupOffsetsResponse()
	k.answer = func(o *output) { o.message(r) }
	k.owe()
	c.s.port.AlterShareOffsets(k.who, req.GroupID, to, c.after(groupTimeoutMs), func(errs []error, err error) {
		r.ErrorCode, r.ErrorMessage = k.code(err), kafkaMessage(err)
		for i := 0; err == nil && i < len(to); i++ {
			if name := to[i].Topic; i == 0 || name != to[i-1].Topic {
				r.Topics = append(r.Topics, kmsg.AlterShareGroupOffsetsResponseTopic{Topic: name, TopicID: k.idOfTopic(name, errs[i])})
			}
			t := &r.Topics[len(r.Topics)-1]
			t.Partitions = append(t.Partitions, kmsg.AlterShareGroupOffsetsResponseTopicPartition{
				Partition: int32(to[i].Partition), ErrorCode: k.code(errs[i]), ErrorMessage: kafkaMessage(errs[i]),
			})
		}
		k.done()
	})
	return nil
}

// idOfTopic returns the id to send with a topic's result: zero if the topic is missing or was denied.
func (k *call) idOfTopic(name string, result error) record.TopicID {
	if fault.CodeOf(result).Denied() {
		return record.TopicID{}
	}
	t, _ := k.conn.s.port.Topic(k.who, broker.TopicRef{Name: name})
	return t.ID
}
