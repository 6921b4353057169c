package site

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/record"
)

// NoLeader is the Leader of a partition that has none.
const NoLeader = -1

// Listing is the other cluster's metadata.
type Listing struct {
	ClusterID string
	Topics    map[string]Topic
}

// Topic is a topic of the other cluster.
type Topic struct {
	ID         record.TopicID // zero before Kafka 2.8
	Internal   bool
	Partitions []Leadership // by number
	Err        error        // a *kerr.Error; the other fields are zero then
}

// Leadership says which broker leads a partition.
type Leadership struct {
	Leader   int32
	Epoch    record.Epoch // NoEpoch before Kafka 2.1
	Replicas int
}

// Missing reports whether the other cluster has said that it has no such topic.
func (t Topic) Missing() bool { return errors.Is(t.Err, kerr.UnknownTopicOrPartition) }

// ListTopics describes topics in one request, and creates none. The result has an entry for each name. nil stands for all topics.
func ListTopics(ctx context.Context, source *kgo.Client, names []string) (Listing, error) {
	req := kmsg.NewPtrMetadataRequest()
	if names != nil {
		req.Topics = make([]kmsg.MetadataRequestTopic, len(names))
	}
	for i := range names {
		req.Topics[i].Topic = &names[i]
	}
	resp, err := req.RequestWith(ctx, source)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return Listing{}, fmt.Errorf("list the topics of the other cluster: %w", err)
	}
	l := Listing{Topics: make(map[string]Topic, len(resp.Topics))}
	if resp.ClusterID != nil {
		l.ClusterID = *resp.ClusterID
	}
	for _, name := range names {
		l.Topics[name] = Topic{Err: kerr.UnknownServerError}
	}
	for i := range resp.Topics {
		if t := &resp.Topics[i]; t.Topic != nil {
			l.Topics[*t.Topic] = topicOf(t)
		}
	}
	return l, nil
}

// ProbeName is a group and a topic that do not exist. A request for it shows whether the user may describe all of them.
const ProbeName = "millstream-mirror-probe"

// HidesTopics reports whether the other cluster has said that the mirror's user may not describe all topics.
func HidesTopics(ctx context.Context, source *kgo.Client) bool {
	l, err := ListTopics(ctx, source, []string{ProbeName})
	return err == nil && errors.Is(l.Topics[ProbeName].Err, kerr.TopicAuthorizationFailed)
}

func topicOf(t *kmsg.MetadataResponseTopic) Topic {
	if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
		return Topic{Err: err}
	}
	topic := Topic{ID: t.TopicID, Internal: t.IsInternal, Partitions: make([]Leadership, len(t.Partitions))}
	for i := range topic.Partitions {
		topic.Partitions[i] = Leadership{Leader: NoLeader, Epoch: record.NoEpoch}
	}
	for _, p := range t.Partitions {
		if 0 <= p.Partition && int(p.Partition) < len(topic.Partitions) {
			topic.Partitions[p.Partition] = Leadership{max(p.Leader, NoLeader), record.Epoch(p.LeaderEpoch), len(p.Replicas)}
		}
	}
	return topic
}
