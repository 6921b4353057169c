package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/proto/record"
)

// rawClient sends raw Kafka requests for the topic. It has one connection for produce and one for fetch, each opened on first
// use. It is safe for concurrent use.
type rawClient struct {
	client *kgo.Client
	id     [16]byte
}

// dial creates n clients. hangUp closes them.
func dial(ctx context.Context, address string, n int) (wires []rawClient, hangUp func(), err error) {
	hangUp = func() {
		for _, w := range wires {
			w.client.Close()
		}
	}
	asker, err := kgo.NewClient(kgo.SeedBrokers(address))
	if err != nil {
		return nil, nil, err
	}
	defer asker.Close()
	topics, err := kadm.NewClient(asker).ListTopics(ctx, topic)
	if err = errors.Join(err, topics.Error()); err != nil {
		return nil, nil, err
	}
	for range n {
		c, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ProduceRequestTimeout(time.Minute))
		if err != nil {
			hangUp()
			return nil, nil, err
		}
		wires = append(wires, rawClient{c, topics[topic].ID})
	}
	return wires, hangUp, nil
}

// batchOf makes a batch of records that do not compress. The first byte of each value is its number in the batch, modulo 10.
func batchOf(records, valueBytes int) []byte {
	var b record.Builder
	r := record.Record{TimestampMs: time.Now().UnixMilli(), Value: make([]byte, valueBytes)}
	for i := range records {
		measure.Fill(r.Value, uint64(i))
		r.Value[0] = byte(i % 10)
		_ = b.Append(&r) // it fails only for an oversized record
	}
	return b.Frame()
}

// produce writes a batch to each of the partitions [from, to), and waits until that is acknowledged.
func (w rawClient) produce(ctx context.Context, from, to int, batch []byte) error {
	t := kmsg.ProduceRequestTopic{Topic: topic, TopicID: w.id}
	for p := from; p < to; p++ {
		t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: int32(p), Records: batch})
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis, req.Topics = -1, 60_000, []kmsg.ProduceRequestTopic{t}
	answer, err := req.RequestWith(ctx, w.client.SeedBrokers()[0])
	if err != nil {
		return err
	}
	for _, t := range answer.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("write to partition %d: %w", p.Partition, err)
			}
		}
	}
	return nil
}

// cursor is how far a partition has been read, and where it ends.
type cursor struct{ next, end int64 }

// fetch sends one request for the partitions that are not read to their ends, and advances their cursors. places[0] belongs to
// partition first. It reports whether all are read.
func (w rawClient) fetch(ctx context.Context, first int, cursors []cursor) (read bool, err error) {
	t := kmsg.FetchRequestTopic{Topic: topic, TopicID: w.id}
	for i, at := range cursors {
		if at.next < at.end {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.FetchOffset, p.PartitionMaxBytes = int32(first+i), at.next, 1<<20
			t.Partitions = append(t.Partitions, p)
		}
	}
	if len(t.Partitions) == 0 {
		return true, nil
	}
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.Topics = 5000, 1, 8<<20, []kmsg.FetchRequestTopic{t}
	answer, err := req.RequestWith(ctx, w.client.SeedBrokers()[0])
	if err != nil {
		return false, err
	}
	for _, t := range answer.Topics {
		for _, p := range t.Partitions {
			if err := errors.Join(kerr.ErrorForCode(p.ErrorCode), cursors[int(p.Partition)-first].pass(p.RecordBatches)); err != nil {
				return false, fmt.Errorf("read partition %d: %w", p.Partition, err)
			}
		}
	}
	return false, kerr.ErrorForCode(answer.ErrorCode)
}

// pass advances the cursor past batches, which must follow it without a gap.
func (at *cursor) pass(batches []byte) error {
	for len(batches) > 0 {
		b, rest, err := record.Next(batches)
		if err != nil {
			return err
		}
		if int64(b.BaseOffset()) != at.next {
			return fmt.Errorf("INVALID: offset %d in the place of %d", b.BaseOffset(), at.next)
		}
		at.next, batches = int64(b.LastOffset())+1, rest
	}
	return nil
}

// scan reads the partitions [from, to), each from the offset at.next to at.end. It waits for what is not there yet.
func (w rawClient) scan(ctx context.Context, from, to int, at cursor) error {
	cursors := make([]cursor, to-from)
	for i := range cursors {
		cursors[i] = at
	}
	for {
		if read, err := w.fetch(ctx, from, cursors); read || err != nil {
			return err
		}
	}
}
