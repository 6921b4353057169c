package main

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/kafkaload"
)

// partitionsAtOnce is how many partitions one request writes to.
const partitionsAtOnce = 500

// manyPartitions writes one batch of 1 KB to each partition in every round.
func (t *trial) manyPartitions(ctx context.Context) error {
	const records = 10
	if err := t.start(); err != nil {
		return err
	}
	if err := t.step("make the topic", func() error { return kafkaload.Create(ctx, t.node.Kafka, topic, t.size, nil) }); err != nil {
		return err
	}
	wires, hangUp, err := dial(ctx, t.node.Kafka, 2)
	if err != nil {
		return err
	}
	defer hangUp()
	batch, end := batchOf(records, 100), int64(t.rounds*records)
	if err := t.step("produce", func() error { return t.spread(ctx, wires, t.size, t.rounds, batch, partitionsAtOnce) }); err != nil {
		return err
	}
	if err := t.step("fetch", func() error { return wires[0].scan(ctx, 0, t.size, cursor{end: end}) }); err != nil {
		return err
	}
	sent, err := t.toWaitingReader(ctx, wires[0], end)
	if err != nil {
		return err
	}
	if err := t.starts(ctx, end*int64(t.size)+sent); err != nil {
		return err
	}
	return t.oneMoreTopic(ctx)
}

// spread writes a batch to each partition in every round. Each client has its share of the partitions, and writes to atOnce of
// them per request.
func (t *trial) spread(ctx context.Context, wires []rawClient, partitions, rounds int, batch []byte, atOnce int) error {
	return together(ctx, len(wires), func(ctx context.Context, i int) error {
		from, to := i*partitions/len(wires), (i+1)*partitions/len(wires)
		for range rounds {
			for p := from; p < to; p += atOnce {
				if err := wires[i].produce(ctx, p, min(p+atOnce, to), batch); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// toWaitingReader sends one record at a time, each when a franz-go consumer has received the previous one. The consumer reads all
// partitions, whose end offset is end.
func (t *trial) toWaitingReader(ctx context.Context, w rawClient, end int64) (sent int64, err error) {
	reader, err := kgo.NewClient(kgo.SeedBrokers(t.node.Kafka), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().At(end)), kgo.FetchMaxWait(200*time.Millisecond))
	if err != nil {
		return 0, err
	}
	defer reader.Close()
	batch := batchOf(1, 100)
	one := func(i int) error {
		p := i * 7919 % t.size
		if err := w.produce(ctx, p, p+1, batch); err != nil {
			return err
		}
		sent++
		f := reader.PollFetches(ctx)
		for f.Err() == nil && f.NumRecords() == 0 {
			f = reader.PollFetches(ctx)
		}
		if f.Err() == nil && (f.NumRecords() != 1 || int(f.Records()[0].Partition) != p) {
			return fmt.Errorf("INVALID: %d records came in the place of one of partition %d", f.NumRecords(), p)
		}
		return f.Err()
	}
	for i := range 3 { // until the reader knows all partitions
		if err := one(i); err != nil {
			return sent, err
		}
	}
	err = t.each("a record to a waiting reader", one)
	return sent, err
}

func (t *trial) oneMoreTopic(ctx context.Context) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(t.node.Kafka))
	if err != nil {
		return err
	}
	defer c.Close()
	admin := kadm.NewClient(c)
	return t.each("make and delete one more topic", func(i int) error {
		name := fmt.Sprintf("more-%d", i)
		if _, err := admin.CreateTopic(ctx, 1, 1, nil, name); err != nil {
			return err
		}
		_, err := admin.DeleteTopic(ctx, name)
		return err
	})
}
