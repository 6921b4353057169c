package load

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// servingPoll is how often a new topic is asked whether it serves.
const servingPoll = 20 * time.Millisecond

// describe asks for the servers, and for the topics that are named.
func (t *kafkaTransport) describe(ctx context.Context, create bool, topics []string) (*kmsg.MetadataResponse, error) {
	q := &kmsg.MetadataRequest{AllowAutoTopicCreation: create, Topics: []kmsg.MetadataRequestTopic{}} // nil would be all
	for _, name := range topics {
		q.Topics = append(q.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	a, err := t.askAny(ctx, q)
	if err != nil {
		return nil, err
	}
	return a.(*kmsg.MetadataResponse), nil
}

// addressOf is "" for a server that is not there.
func addressOf(m *kmsg.MetadataResponse, node int32) string {
	for _, b := range m.Brokers {
		if b.NodeID == node {
			return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		}
	}
	return ""
}

// Metadata describes the topics that are named, and keeps their leaders.
func (t *kafkaTransport) Metadata(ctx context.Context, create bool, topics ...string) ([]client.TopicMetadata, error) {
	m, err := t.describe(ctx, create, topics)
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	var all []client.TopicMetadata
	for _, topic := range m.Topics {
		if topic.Topic == nil {
			continue
		}
		leaders := make([]string, len(topic.Partitions))
		for _, p := range topic.Partitions {
			if p.Partition >= 0 && int(p.Partition) < len(leaders) {
				leaders[p.Partition] = addressOf(m, p.Leader)
			}
		}
		t.leaders[*topic.Topic] = leaders
		all = append(all, client.TopicMetadata{
			Name: *topic.Topic, ID: topic.TopicID, Partitions: make([]client.PartitionMetadata, len(leaders)), Err: refusal(topic.ErrorCode, nil),
		})
	}
	return all, nil
}

// ListOffsets asks for one partition after the other: it is done before the measuring.
func (t *kafkaTransport) ListOffsets(ctx context.Context, queries []client.OffsetQuery) ([]client.OffsetAnswer, error) {
	answers := make([]client.OffsetAnswer, len(queries))
	for i, q := range queries {
		address, err := t.leader(ctx, q.Topic, q.Partition)
		if err == nil {
			answers[i], err = t.listOffset(ctx, address, q)
			err = t.doubt(q.Topic, err)
		}
		answers[i].Err = err
	}
	return answers, nil
}

func (t *kafkaTransport) listOffset(ctx context.Context, address string, q client.OffsetQuery) (none client.OffsetAnswer, err error) {
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp = int32(q.Partition), q.TimestampMs
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: q.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	a, err := t.ask(ctx, address, request)
	if err != nil {
		return none, err
	}
	topics := a.(*kmsg.ListOffsetsResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return none, errNotAnswered
	}
	found := topics[0].Partitions[0]
	return client.OffsetAnswer{Offset: record.Offset(found.Offset), TimestampMs: found.Timestamp}, refusal(found.ErrorCode, nil)
}

var errNotAnswered = fault.New(fault.Unknown, "the server has left a topic or a partition out of its answer")

// askController sends a change of topics to the server that takes those.
func (t *kafkaTransport) askController(ctx context.Context, q kmsg.Request) (kmsg.Response, error) {
	m, err := t.describe(ctx, false, nil)
	if err != nil {
		return nil, err
	}
	if address := addressOf(m, m.ControllerID); address != "" {
		return t.ask(ctx, address, q)
	}
	return t.askAny(ctx, q)
}

// CreateTopics makes topics, with as many replicas as the cluster gives by itself, and returns when they serve.
func (t *kafkaTransport) CreateTopics(ctx context.Context, topics []client.NewTopic) ([]client.TopicAnswer, error) {
	answers := make([]client.TopicAnswer, len(topics))
	for i, topic := range topics {
		one := []kmsg.CreateTopicsRequestTopic{{Topic: topic.Name, NumPartitions: int32(topic.Partitions), ReplicationFactor: -1}}
		a, err := t.askController(ctx, &kmsg.CreateTopicsRequest{TimeoutMillis: millis(kafkaPatience / 2), Topics: one})
		if err != nil {
			return nil, err
		}
		made := a.(*kmsg.CreateTopicsResponse).Topics
		if len(made) != 1 {
			return nil, errNotAnswered
		}
		if err = refusal(made[0].ErrorCode, made[0].ErrorMessage); err == nil {
			err = t.awaitServing(ctx, topic)
		}
		answers[i] = client.TopicAnswer{Name: topic.Name, Partitions: topic.Partitions, Err: err}
	}
	return answers, nil
}

// awaitServing waits for the leaders of a new topic: Apache Kafka says that it is made before they know of it.
func (t *kafkaTransport) awaitServing(ctx context.Context, topic client.NewTopic) error {
	for p := record.Partition(0); int(p) < topic.Partitions; {
		a, _ := t.ListOffsets(ctx, []client.OffsetQuery{{Topic: topic.Name, Partition: p, TimestampMs: client.TimestampLatest}})
		if a[0].Err == nil {
			p++
			continue
		}
		if !fault.CodeOf(a[0].Err).Retryable() {
			return a[0].Err
		}
		select {
		case <-time.After(servingPoll):
		case <-ctx.Done():
			return fault.New(fault.RequestTimedOut, "topic %q was made and does not serve: %w", topic.Name, a[0].Err)
		}
	}
	return nil
}

// DeleteTopics removes topics.
func (t *kafkaTransport) DeleteTopics(ctx context.Context, names []string) ([]client.TopicAnswer, error) {
	answers := make([]client.TopicAnswer, len(names))
	for i, name := range names {
		a, err := t.askController(ctx, &kmsg.DeleteTopicsRequest{TimeoutMillis: millis(kafkaPatience / 2), TopicNames: []string{name}})
		if err != nil {
			return nil, err
		}
		gone := a.(*kmsg.DeleteTopicsResponse).Topics
		if len(gone) != 1 {
			return nil, errNotAnswered
		}
		answers[i] = client.TopicAnswer{Name: name, Err: refusal(gone[0].ErrorCode, gone[0].ErrorMessage)}
	}
	return answers, nil
}
