package kafka

// DescribeQuorum, versions 0 to 2, all flexible (KIP-595).
//
// It describes partition 0 of __cluster_metadata, the name by which Kafka's tools know the metadata log. Other partitions get
// UNKNOWN_TOPIC_OR_PARTITION. Its offsets are indexes of metadata commands. v1 the times when a voter was last heard from and
// last caught up, which are now for the leader (KIP-836) · v2 the nodes (KIP-853), without endpoints, because voters have no
// separate ones.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

const metadataTopic = "__cluster_metadata"

func (c *conn) describeQuorum(k *call, body []byte) error {
	req := kmsg.NewPtrDescribeQuorumRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	k.answer = func(o *output) {
		r := kmsg.NewPtrDescribeQuorumResponse()
		r.Topics, r.Nodes = []kmsg.DescribeQuorumResponseTopic{}, []kmsg.DescribeQuorumResponseNode{}
		if err := k.onCluster(access.Describe); err != nil {
			r.ErrorCode, r.ErrorMessage = k.code(err), kafkaMessage(err)
			o.message(r)
			return
		}
		told := false
		for _, t := range req.Topics {
			rt := kmsg.NewDescribeQuorumResponseTopic()
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				if t.Topic == metadataTopic && p.Partition == 0 && told {
					continue // only once: a small request must not cause an arbitrarily large response
				}
				told = told || t.Topic == metadataTopic && p.Partition == 0
				rt.Partitions = append(rt.Partitions, c.quorumOf(k, t.Topic, p.Partition))
			}
			r.Topics = append(r.Topics, rt)
		}
		for _, m := range c.s.port.Quorum(k.who).Voters {
			n := kmsg.NewDescribeQuorumResponseNode()
			n.NodeID, n.Listeners = int32(m), []kmsg.DescribeQuorumResponseNodeListener{}
			r.Nodes = append(r.Nodes, n)
		}
		o.message(r)
	}
	return nil
}

func (c *conn) quorumOf(k *call, topic string, p int32) kmsg.DescribeQuorumResponseTopicPartition {
	r := kmsg.NewDescribeQuorumResponseTopicPartition()
	r.Partition, r.LeaderID, r.LeaderEpoch, r.HighWatermark = p, noNode, -1, -1
	r.CurrentVoters = []kmsg.DescribeQuorumResponseTopicPartitionReplicaState{}
	r.Observers = []kmsg.DescribeQuorumResponseTopicPartitionReplicaState{}
	if topic != metadataTopic || p != 0 {
		err := fault.New(fault.UnknownTopicOrPartition, "only the metadata log has a quorum to describe").
			WithHint("ask for partition 0 of %s", metadataTopic)
		r.ErrorCode, r.ErrorMessage = k.code(err), kafkaMessage(err)
		return r
	}
	q := c.s.port.Quorum(k.who)
	r.LeaderID, r.LeaderEpoch, r.HighWatermark = int32(q.Leader), int32(q.Epoch), q.End
	for _, m := range q.Voters {
		v := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
		v.ReplicaID, v.LogEndOffset = int32(m), q.End
		if m == q.Leader {
			v.LastFetchTimestamp = c.s.o.Now().UnixMilli()
			v.LastCaughtUpTimestamp = v.LastFetchTimestamp
		}
		r.CurrentVoters = append(r.CurrentVoters, v)
	}
	return r
}
