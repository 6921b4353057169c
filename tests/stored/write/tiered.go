package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/stored"
)

// tier writes a topic with so many segments that its list has a page. Only its newest records stay local.
func tier(ctx context.Context, m *cluster.Member, w *stored.Written) error {
	const records, deleted, local = 80, 2, 3
	c, topic := m.Client(), stored.Thinned{Topic: "tiered"}
	_, err := c.CreateTopic(ctx, client.NewTopic{Name: topic.Topic, Partitions: 1, Configs: map[string]string{
		"remote.storage.enable": "true", "segment.bytes": "1024", "local.retention.bytes": "3000",
	}})
	for i := 0; i < records && err == nil; i++ {
		topic.Values = append(topic.Values, fmt.Sprint(i, strings.Repeat(".", 1024)))
		_, err = c.Produce(ctx, client.Record{Topic: topic.Topic, Value: []byte(topic.Values[i])})
	}
	for released := false; err == nil && !released; <-time.After(100 * time.Millisecond) {
		var logs []client.PartitionLog
		logs, err = c.DescribeLogs(ctx, topic.Topic)
		released = err == nil && logs[0].Tiering != nil && logs[0].Tiering.LocalStart == records-local
	}
	_, trimErr := c.DeleteRecords(ctx, topic.Topic, 0, deleted)
	if err := errors.Join(err, trimErr); err != nil {
		return err
	}
	topic.Values = topic.Values[deleted:]
	w.Thinned = append(w.Thinned, topic)
	return nil
}

// tierArchive writes a tiered topic of several partitions, and waits until the older records of each are only in the object store.
func tierArchive(ctx context.Context, m *cluster.Member, w *stored.Written) error {
	const recordsEach = 8
	c := m.NewClient(client.WithPartitioner(client.Explicit), client.WithCompression(record.CodecNone))
	defer func() { _ = c.Close() }() // every record is acknowledged by then
	topic := stored.Topic{NewTopic: client.NewTopic{Name: "archive", Partitions: stored.Partitions, Configs: map[string]string{
		"remote.storage.enable": "true", "segment.bytes": "1024", "local.retention.bytes": "3000", "retention.ms": "-1",
	}}}
	_, err := c.CreateTopic(ctx, topic.NewTopic)
	for i := 0; i < recordsEach*stored.Partitions && err == nil; i++ {
		r := client.Record{
			Topic: topic.Name, Partition: record.Partition(i % stored.Partitions), TimestampMs: stored.Began.UnixMilli() + int64(i),
			Key: fmt.Append(nil, "key ", i), Value: fmt.Append(nil, i, strings.Repeat(".", 1024)),
		}
		r.Offset, err = c.Produce(ctx, r)
		topic.Records = append(topic.Records, r)
	}
	if err != nil {
		return err
	}
	w.Topics, w.Tiered = append(w.Topics, topic), topic.Name
	return stored.Await(ctx, func() error {
		logs, err := c.DescribeLogs(ctx, topic.Name)
		for _, l := range logs {
			if l.Tiering == nil || l.Tiering.LocalStart == 0 || l.Tiering.LocalStart == l.End {
				return fmt.Errorf("a partition is at %+v", l.Tiering)
			}
		}
		return err
	})
}
