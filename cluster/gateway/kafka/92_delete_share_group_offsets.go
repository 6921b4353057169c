package kafka

// DeleteShareGroupOffsets, version 0.
//
// A repeated topic gets one response.

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (c *conn) deleteShareGroupOffsets(k *call, body []byte) error {
	req := kmsg.NewPtrDeleteShareGroupOffsetsRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	var topics []string
	for _, t := range req.Topics {
		topics = append(topics, t.Topic)
	}
	topics = once(topics)
	r := kmsg.NewPtrDeleteShareGroupOffsetsResponse()
	k.answer = func(o *output) { o.message(r) }
	k.owe()
	c.s.port.DeleteShareOffsets(k.who, req.GroupID, topics, c.after(groupTimeoutMs), func(errs []error, err error) {
		r.ErrorCode, r.ErrorMessage = k.code(err), kafkaMessage(err)
		for i := 0; err == nil && i < len(topics); i++ {
			t := kmsg.DeleteShareGroupOffsetsResponseTopic{
				Topic: topics[i], ErrorCode: k.code(errs[i]), ErrorMessage: kafkaMessage(errs[i]),
			}
			if errs[i] == nil {
				t.TopicID = k.idOfTopic(topics[i], nil)
			}
			r.Topics = append(r.Topics, t)
		}
		k.done()
	})
	return nil
}
