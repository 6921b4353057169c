package main

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/kafkaload"
	"github.com/millstream-io/millstream/cmd/millstream/load"
)

const (
	storedPartitions = 100
	storedValueBytes = 200
	storedBatch      = 250 // records
	storedWires      = 4

	// keptBytes may remain after all records have expired: the bucket that is being written, and the index.
	keptBytes = 1<<30 + 256<<20
)

// stored fills a log with t.size records, starts the node on it, reads all of it from the disk, and lets it expire.
func (t *trial) stored(ctx context.Context) error {
	partitions := storedPartitions
	if t.Quick {
		partitions = storedWires
	}
	records := max(1, min(storedBatch, t.size/partitions))
	rounds := max(1, t.size/partitions/records)
	if err := t.start(); err != nil {
		return err
	}
	if err := kafkaload.Create(ctx, t.node.Kafka, topic, partitions, nil); err != nil {
		return err
	}
	err := t.withClients(ctx, "produce", func(wires []rawClient) error {
		return t.spread(ctx, wires, partitions, rounds, batchOf(records, storedValueBytes), partitions)
	})
	if err != nil {
		return err
	}
	if err := t.starts(ctx, int64(partitions*rounds*records)); err != nil {
		return err
	}
	err = t.withClients(ctx, "cold scan", func(wires []rawClient) error {
		return together(ctx, len(wires), func(ctx context.Context, i int) error {
			return wires[i].scan(ctx, i*partitions/len(wires), (i+1)*partitions/len(wires), cursor{end: int64(rounds * records)})
		})
	})
	if err != nil {
		return err
	}
	return t.step("retention", func() error { return t.expire(ctx) })
}

// withClients is a step with connections of its own.
func (t *trial) withClients(ctx context.Context, name string, do func([]rawClient) error) error {
	wires, hangUp, err := dial(ctx, t.node.Kafka, storedWires)
	if err != nil {
		return err
	}
	defer hangUp()
	return t.step(name, func() error { return do(wires) })
}

// expire shortens the retention, and waits until no record is left and the disk has its space back.
func (t *trial) expire(ctx context.Context) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(t.node.Kafka))
	if err != nil {
		return err
	}
	defer c.Close()
	altered, err := kadm.NewClient(c).AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: kadm.StringPtr("1")}}, topic)
	if err != nil {
		return err
	}
	if _, err := altered.On(topic, func(a *kadm.AlterConfigsResponse) error { return a.Err }); err != nil {
		return err
	}
	return await(ctx, func() (bool, error) {
		if n, err := bytesIn(t.data); err != nil || n > keptBytes {
			return false, err
		}
		left, err := load.Kafka{Brokers: []string{t.node.Kafka}}.Length(ctx, topic)
		return left == 0, err
	})
}

// bytesIn is the size of the log's files.
func bytesIn(data string) (n int64, err error) {
	err = filepath.WalkDir(filepath.Join(data, "log"), func(_ string, e fs.DirEntry, err error) error {
		var about fs.FileInfo
		if err == nil {
			about, err = e.Info()
		}
		if err == nil {
			n += about.Size()
		}
		if errors.Is(err, fs.ErrNotExist) { // it was just deleted
			return nil
		}
		return err
	})
	return n, err
}
