package kafka

// DescribeProducers, version 0, flexible.
//
// Who has written to the partitions with an idempotent producer and is not forgotten: a week, or when there are too
// many. A follower answers as far as it has come. The last timestamp is the time of the append. The coordinator
// epoch is that of the producer's last marker, and the first offset that of its open transaction; -1 where it has none.
// A partition that is named twice, and those behind the producers that one answer holds, are INVALID_REQUEST.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// producersTimeoutMs bounds the request, which names no time.
const producersTimeoutMs = 30_000

func (c *conn) describeProducers(k *call, body []byte) error {
	req := kmsg.NewPtrDescribeProducersRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	var wanted []broker.PartitionName
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			wanted = append(wanted, broker.PartitionName{Topic: t.Topic, Partition: record.Partition(p)})
		}
	}
	var described []broker.DescribedProducers
	k.answer = func(o *output) { o.message(describedProducers(k, req, described)) }
	k.owe()
	c.s.port.DescribeProducers(k.who, wanted, c.after(producersTimeoutMs), func(d []broker.DescribedProducers) {
		described = d
		k.done()
	})
	return nil
}

// describedProducers makes the answer in the shape of the request.
func describedProducers(k *call, req *kmsg.DescribeProducersRequest, described []broker.DescribedProducers) kmsg.Response {
	r := kmsg.NewPtrDescribeProducersResponse()
	r.Topics = make([]kmsg.DescribeProducersResponseTopic, 0, len(req.Topics))
	for _, t := range req.Topics {
		topic := kmsg.NewDescribeProducersResponseTopic()
		topic.Topic = t.Topic
		topic.Partitions = make([]kmsg.DescribeProducersResponseTopicPartition, 0, len(t.Partitions))
		for _, p := range t.Partitions {
			d := described[0]
			described = described[1:]
			topic.Partitions = append(topic.Partitions, activeProducers(k, p, d))
		}
		r.Topics = append(r.Topics, topic)
	}
	return r
}

func activeProducers(k *call, p int32, d broker.DescribedProducers) kmsg.DescribeProducersResponseTopicPartition {
	out := kmsg.NewDescribeProducersResponseTopicPartition()
	out.Partition, out.ErrorCode, out.ErrorMessage = p, k.code(d.Err), kafkaMessage(d.Err)
	out.ActiveProducers = make([]kmsg.DescribeProducersResponseTopicPartitionActiveProducer, len(d.Active))
	for i, a := range d.Active {
		w := &out.ActiveProducers[i]
		w.Default()
		w.ProducerID, w.ProducerEpoch = int64(a.ID), int32(a.Epoch)
		w.LastSequence, w.LastTimestamp = int32(a.Last), a.LastMs
		w.CoordinatorEpoch, w.CurrentTxnStartOffset = int32(a.CoordinatorEpoch), int64(a.Open)
	}
	return out
}
