package main

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cmd/millstream/load"
)

// spreadDoor is a franz-go client of a three-node cluster, for topics with several partitions. Records go to the partitions
// round-robin, as records with many keys do. A producer's order then holds only within a partition, so this client's reader
// checks it.
type spreadDoor struct {
	brokers []string
	create  func(ctx context.Context, partitions int, topics ...string) error
}

// Create returns when each partition has three replicas in sync and has acknowledged a first record, which readers skip. So no
// election and no follower's first fetch is measured.
func (d spreadDoor) Create(ctx context.Context, partitions int, topics ...string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	if err := d.create(ctx, partitions, topics...); err != nil {
		return err
	}
	c, err := kgo.NewClient(kgo.SeedBrokers(d.brokers...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(20*time.Millisecond))
	if err != nil {
		return err
	}
	defer c.Close()
	var first []*kgo.Record
	for _, topic := range topics {
		for p := range partitions {
			first = append(first, &kgo.Record{Topic: topic, Partition: int32(p), Key: []byte("first")})
		}
	}
	if err := eventually(time.Minute, 20*time.Millisecond, func() error {
		found, err := kadm.NewClient(c).ListTopics(ctx, topics...)
		whole := 0
		found.EachPartition(func(p kadm.PartitionDetail) {
			if p.Leader >= 0 && len(p.Replicas) == nodeCount && len(p.ISR) == nodeCount {
				whole++
			}
		})
		if err == nil && whole != len(first) {
			err = fmt.Errorf("%d of %d partitions have a leader and %d replicas in sync", whole, len(first), nodeCount)
		}
		return err
	}); err != nil {
		return err
	}
	return c.ProduceSync(ctx, first...).FirstErr()
}

// Writer implements load.Door.
func (d spreadDoor) Writer(ctx context.Context, topic string) (load.Writer, error) {
	return load.Kafka{Brokers: d.brokers, Options: []kgo.Opt{kgo.RecordPartitioner(kgo.RoundRobinPartitioner())}}.Writer(ctx, topic)
}

// Reader implements load.Door. Each topic must have one producer.
func (d spreadDoor) Reader(_ context.Context, topics ...string) (load.Reader, error) {
	r, err := d.reader(topics...)
	r.order = partitionOrder{}
	return r, err
}

func (d spreadDoor) reader(topics ...string) (spreadReader, error) {
	c, err := kgo.NewClient(kgo.SeedBrokers(d.brokers...), kgo.ConsumeTopics(topics...), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	return spreadReader{client: c}, err
}

type spreadReader struct {
	client *kgo.Client
	order  partitionOrder // nil: not checked
}

// Read implements load.Reader.
func (r spreadReader) Read(ctx context.Context, each func([]byte) error) error {
	fetched := r.client.PollFetches(ctx)
	for it := fetched.RecordIter(); !it.Done(); {
		record := it.Next()
		if record.Key != nil { // from Create
			continue
		}
		if r.order != nil {
			m, err := load.Parse(record.Value)
			if err == nil {
				err = r.order.take(record.Partition, m)
			}
			if err != nil {
				return err
			}
		}
		if err := each(record.Value); err != nil {
			return err
		}
	}
	return fetched.Err()
}

// Close implements load.Reader.
func (r spreadReader) Close() { r.client.Close() }

// partitionOrder holds the lowest sequence number that may come next, by producer and partition.
type partitionOrder map[[2]int]int64

func (o partitionOrder) take(partition int32, m load.Mark) error {
	key := [2]int{m.Producer, int(partition)}
	if next := o[key]; m.Sequence < next {
		return fmt.Errorf("partition %d has record %d of producer %d after record %d", partition, m.Sequence, m.Producer, next-1)
	}
	o[key] = m.Sequence + 1
	return nil
}
