package broker

import (
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
)

// Tiering is the state of a partition's tiered storage at its leader. client.PartitionTiering explains the fields.
type Tiering struct {
	LocalStart     record.Offset `json:"local_start"`
	RemoteEnd      record.Offset `json:"remote_end"`
	RemoteBytes    int64         `json:"remote_bytes"`
	RemoteSegments int64         `json:"remote_segments"`
	UploadLagBytes int64         `json:"upload_lag_bytes"`
	UploadLagMs    int64         `json:"upload_lag_ms"`
	UploadError    string        `json:"upload_error,omitempty"`
}

// hiddenUploadError replaces an error that may name the bucket and its server.
const hiddenUploadError = "the cause is shown to users who may describe the cluster"

// tiering returns nil unless the query asks for it and the topic is tiered.
func (b *Broker) tiering(q OffsetQuery, v *segment.View) *Tiering {
	if !q.WithTiering || b.c.Tiering == nil {
		return nil
	}
	topic, err := b.Topic(Who{}, TopicRef{Name: q.Topic})
	if err != nil || topic.Config.Tiering == nil {
		return nil
	}
	return new(b.c.Tiering(record.TopicPartition{Topic: topic.ID, Partition: q.Partition}, v))
}
