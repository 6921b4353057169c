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

// wire speaks about the topic in bare requests, with one connection for writing and one for reading, each made when it is
// first needed. It is safe for concurrent use.
type wire struct {
	client *kgo.Client
	id     [16]byte
}

// dial makes n wires. hangUp ends them.
func dial(ctx context.Context, address string, n int) (wires []wire, hangUp func(), err error) {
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
		wires = append(wires, wire{c, topics[topic].ID})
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
		_ = b.Append(&r) // it refuses only what is too large
	}
	return b.Frame()
}

// produce writes a batch to each of the partitions [from, to), and waits until that is acknowledged.
func (w wire) produce(ctx context.Context, from, to int, batch []byte) error {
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

// place is how far a partition has been read, and where it ends.
type place struct{ next, end int64 }

// fetch asks once for the partitions that are not read to their ends, and moves their places on. The first of them has the
// number first. It reports whether all are read.
func (w wire) fetch(ctx context.Context, first int, places []place) (read bool, err error) {
	t := kmsg.FetchRequestTopic{Topic: topic, TopicID: w.id}
	for i, at := range places {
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
			if err := errors.Join(kerr.ErrorForCode(p.ErrorCode), places[int(p.Partition)-first].pass(p.RecordBatches)); err != nil {
				return false, fmt.Errorf("read partition %d: %w", p.Partition, err)
			}
		}
	}
	return false, kerr.ErrorForCode(answer.ErrorCode)
}

// pass moves the place behind batches, which have to follow it without a gap.
func (at *place) pass(batches []byte) error {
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
func (w wire) scan(ctx context.Context, from, to int, at place) error {
	places := make([]place, to-from)
	for i := range places {
		places[i] = at
	}
	for {
		if read, err := w.fetch(ctx, from, places); read || err != nil {
			return err
		}
	}
}
