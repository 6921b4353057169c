package harness

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/record"
)

// Produce asks one node to append a record to partition 0 of a topic, acks=all, and returns its offset or the node's error,
// without translation or retry. The client may speak no version above those of Kafka 2.8, which name topics.
func Produce(ctx context.Context, to *kgo.Broker, topic string, value []byte) (offset int64, err error) {
	var one record.Builder
	if err := one.Append(&record.Record{Value: value, TimestampMs: time.Now().UnixMilli()}); err != nil {
		return 0, err
	}
	batch, err := one.Build(0, record.CodecNone)
	if err != nil {
		return 0, err
	}
	q := kmsg.NewProduceRequest()
	q.Acks, q.TimeoutMillis = -1, 3000
	rp := kmsg.NewProduceRequestTopicPartition()
	rp.Records = batch
	rt := kmsg.NewProduceRequestTopic()
	rt.Topic, rt.Partitions = topic, append(rt.Partitions, rp)
	q.Topics = append(q.Topics, rt)
	resp, err := to.RetriableRequest(ctx, &q)
	if err != nil {
		return 0, err
	}
	answer := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	return answer.BaseOffset, kerr.ErrorForCode(answer.ErrorCode)
}
