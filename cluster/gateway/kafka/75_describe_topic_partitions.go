package kafka

// DescribeTopicPartitions, version 0, flexible (KIP-966).
//
// Topics in the order of their names, each once; none named means all. At most so many partitions as the client
// asks for, from 1 to 2000; where there are more, the cursor names the first one that was left out, and the client
// asks again with it. A cursor whose topic has gone goes on with the next one. Every replica counts as in sync, so
// none is eligible beside them: both lists are empty, never null (Java's Admin takes no null there).

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// mostPartitionsTold is how many partitions one answer describes, as in Kafka.
const mostPartitionsTold = 2000

func (c *conn) describeTopicPartitions(k *call, body []byte) error {
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	k.answer = func(o *output) { o.message(c.describedTopicPartitions(k, req)) }
	return nil
}

// askedTopic is a topic that is asked for, or why the port does not tell of it.
type askedTopic struct {
	broker.Topic
	err error
}

// askedTopics finds the topics of a request, each once, ascending by name.
func (c *conn) askedTopics(who broker.Who, req *kmsg.DescribeTopicPartitionsRequest) []askedTopic {
	if len(req.Topics) == 0 {
		all := c.s.port.Topics(who)
		out := make([]askedTopic, len(all))
		for i, t := range all {
			out[i].Topic = t
		}
		return out
	}
	names := make([]string, len(req.Topics))
	for i, t := range req.Topics {
		names[i] = t.Topic
	}
	slices.Sort(names)
	names = slices.Compact(names)
	out := make([]askedTopic, len(names))
	for i, name := range names {
		out[i].Topic, out[i].err = c.s.port.Topic(who, broker.TopicRef{Name: name})
		out[i].Name = name
	}
	return out
}

// describedTopicPartitions makes the answer.
func (c *conn) describedTopicPartitions(k *call, req *kmsg.DescribeTopicPartitionsRequest) kmsg.Response {
	r := kmsg.NewPtrDescribeTopicPartitionsResponse()
	r.Topics = []kmsg.DescribeTopicPartitionsResponseTopic{}
	topics := c.askedTopics(k.who, req)
	if req.Cursor != nil {
		from, _ := slices.BinarySearchFunc(topics, req.Cursor.Topic,
			func(t askedTopic, name string) int { return strings.Compare(t.Name, name) })
		topics = topics[from:]
	}
	nodes := c.allNodes(c.s.port.Cluster(k.who))
	left := int(min(max(req.ResponsePartitionLimit, 1), mostPartitionsTold))
	for i := range topics {
		t, first := &topics[i], int32(0)
		if req.Cursor != nil && req.Cursor.Topic == t.Name {
			first = req.Cursor.Partition
		}
		if refusal := t.refused(first); refusal != fault.None {
			topic := kmsg.NewDescribeTopicPartitionsResponseTopic()
			topic.Topic, topic.ErrorCode = &t.Name, refusal.Kafka()
			topic.Partitions = []kmsg.DescribeTopicPartitionsResponseTopicPartition{}
			r.Topics = append(r.Topics, topic)
			continue
		}
		if left == 0 {
			r.NextCursor = cursorAt(t.Name, first)
			break
		}
		topic := c.topicPartitions(k.who, nodes, &t.Topic, int(first), left)
		topic.AuthorizedOperations = k.operations(access.Topic, t.Name)
		r.Topics = append(r.Topics, topic)
		left -= len(topic.Partitions)
		if next := int(first) + len(topic.Partitions); next < len(t.Partitions) {
			r.NextCursor = cursorAt(t.Name, int32(next))
			break
		}
	}
	return r
}

// refused says why a topic cannot be described from partition first on.
func (t *askedTopic) refused(first int32) fault.Code {
	switch {
	case first < 0:
		return fault.InvalidRequest
	case t.Name == "":
		return fault.InvalidTopic
	}
	return fault.CodeOf(t.err)
}

func cursorAt(topic string, partition int32) *kmsg.DescribeTopicPartitionsResponseNextCursor {
	cursor := kmsg.NewDescribeTopicPartitionsResponseNextCursor()
	cursor.Topic, cursor.Partition = topic, partition
	return &cursor
}

// topicPartitions describes at most so many partitions of a topic, from one on.
func (c *conn) topicPartitions(who broker.Who, nodes []node, t *broker.Topic, first, most int,
) kmsg.DescribeTopicPartitionsResponseTopic {
	out := kmsg.NewDescribeTopicPartitionsResponseTopic()
	out.Topic, out.TopicID, out.IsInternal = &t.Name, t.ID, t.Internal
	end := min(len(t.Partitions), first+most)
	out.Partitions = make([]kmsg.DescribeTopicPartitionsResponseTopicPartition, 0, max(end-first, 0))
	for i := first; i < end; i++ {
		p := kmsg.NewDescribeTopicPartitionsResponseTopicPartition()
		p.Partition = int32(i)
		p.Replicas = nodeIDs(t.Partitions[i].Members())
		var ok bool
		p.LeaderID, p.LeaderEpoch, p.ISR, ok = c.standing(who, nodes, t, record.Partition(i))
		if !ok {
			p.ErrorCode = fault.LeaderNotAvailable.Kafka()
		}
		p.EligibleLeaderReplicas, p.LastKnownELR, p.OfflineReplicas = []int32{}, []int32{}, []int32{}
		out.Partitions = append(out.Partitions, p)
	}
	return out
}
