package client

import (
	"context"

	"github.com/millstream-io/millstream/proto/record"
)

// TopicLogs describes the logs of a topic, partitions in order, starting with 0. Err is
// fault.UnknownTopicOrPartition where it does not exist.
type TopicLogs struct {
	Topic      string
	Partitions []PartitionLog
	Err        error
}

// PartitionLog describes the log of a partition: records that can be read lie in [Start, End). NewestMs is the largest
// timestamp of a record, in milliseconds since 1970, -1 where there is none. Bytes is its size on the disk of the member
// that answered, -1 where that is not known. Err says why Start and End are -1.
type PartitionLog struct {
	Start, End record.Offset
	NewestMs   int64
	Bytes      int64
	Err        error
	Tiering    *PartitionTiering // nil unless the topic has remote.storage.enable=true
}

// PartitionTiering is the state of a partition's tiered storage, as its leader reports it. Lag and error are up to a second old.
type PartitionTiering struct {
	LocalStart     record.Offset `json:"local_start"`            // older records are read from the object store
	RemoteEnd      record.Offset `json:"remote_end"`             // the first offset that is not uploaded yet
	RemoteBytes    int64         `json:"remote_bytes"`           // includes uploaded records that are still local too
	RemoteSegments int64         `json:"remote_segments"`        // the objects that hold those bytes
	UploadLagBytes int64         `json:"upload_lag_bytes"`       // waiting for their upload; an estimate after a leader change
	UploadLagMs    int64         `json:"upload_lag_ms"`          // the age of the oldest record among them
	UploadError    string        `json:"upload_error,omitempty"` // why uploads wait; empty if they do not
}

// DescribeLogs tells where the logs of a topic's partitions begin and end, how young their newest record is, and how
// large they are. It blocks, and has the cluster read from its disk. Refusals of partitions that may pass are asked
// again. Error: fault.UnknownTopicOrPartition.
func (c *Client) DescribeLogs(ctx context.Context, topic string) ([]PartitionLog, error) {
	var t TopicLogs
	err := c.retry(ctx, func() error {
		a, err := c.t.DescribeLogs(ctx, []string{topic})
		if t, err = only(a, err, func(t TopicLogs) error { return t.Err }); err != nil {
			return err
		}
		for _, p := range t.Partitions {
			if p.Err != nil {
				return p.Err
			}
		}
		return nil
	})
	if t.Err != nil || len(t.Partitions) == 0 {
		return nil, err
	}
	return t.Partitions, nil // what was refused to the end is said of each
}

// ClusterDescription tells who is in a cluster. Member is the one that answered, Controller the one that leads the
// metadata, 0 where none is known. Members are ascending by id.
type ClusterDescription struct {
	ID         string
	Member     record.MemberID
	Controller record.MemberID
	Members    []ClusterMember
}

// ClusterMember is one member. Kafka is where its Kafka door is, "host:port", empty without one.
type ClusterMember struct {
	ID    record.MemberID
	Kafka string
	Rack  string
}

// Cluster tells who is in the cluster. It blocks.
func (c *Client) Cluster(ctx context.Context) (d ClusterDescription, err error) {
	err = c.retry(ctx, func() (err error) {
		d, err = c.t.DescribeCluster(ctx)
		return err
	})
	return d, err
}
