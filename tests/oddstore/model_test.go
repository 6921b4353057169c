//go:build integration

package oddstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/proto/backoff"
)

// The topics.
const (
	local    = "local"    // is not tiered, and is trimmed
	history  = "history"  // is tiered, and keeps everything
	trimmed  = "trimmed"  // is tiered, and trimmed
	expiring = "expiring" // is tiered, and keeps retainedBytes
)

const (
	partitions      = 2
	marker          = "a record of "
	valueBytes      = 1000
	retainedBytes   = 15_000
	retainedRecords = 10 // fit into retainedBytes with all overhead

	// Timestamps of ListOffsets.
	latest, earliest, earliestLocal = -1, -2, -4
)

var topics = []string{local, history, trimmed, expiring}

// model has the acknowledged records of each topic. Records are only appended, so a shallow copy is a snapshot.
type model map[string][partitions]modelLog

type modelLog struct {
	records []*kgo.Record // by offset
	start   int64         // where it was last trimmed
}

// interval says that topics are as they were at some instant between two snapshots.
type interval struct{ before, after model }

func (m model) now() interval { return interval{maps.Clone(m), maps.Clone(m)} }

// observedLog is what a consumer has got of a partition.
type observedLog struct {
	start, end int64
	records    map[int64]*kgo.Record
}

// compare returns the first difference between a partition and the model.
func (i interval) compare(topic string, p int, got observedLog) error {
	before, after := i.before[topic][p], i.after[topic][p]
	latestStart := after.start
	if topic == expiring {
		latestStart = max(0, got.end-retainedRecords)
	}
	if got.start < before.start || got.start > latestStart {
		return fmt.Errorf("it starts at %d, want %d to %d", got.start, before.start, latestStart)
	}
	if got.end < int64(len(before.records)) || got.end > int64(len(after.records)) {
		return fmt.Errorf("it ends at %d, want %d to %d", got.end, len(before.records), len(after.records))
	}
	for offset := range got.end {
		switch r, want := got.records[offset], after.records[offset]; {
		case r == nil && offset >= got.start:
			return fmt.Errorf("offset %d is missing", offset)
		case r == nil:
		case !bytes.Equal(r.Key, want.Key) || !bytes.Equal(r.Value, want.Value) || r.Timestamp.UnixMilli() != want.Timestamp.UnixMilli():
			return fmt.Errorf("offset %d differs: it has %q, want %q", offset, r.Key, want.Key)
		}
	}
	return nil
}

// checkTopics compares all topics of a cluster with the model.
func (i interval) checkTopics(ctx context.Context, broker string) error {
	for _, topic := range topics {
		if err := i.checkTopic(ctx, broker, topic, topic); err != nil {
			return err
		}
	}
	return nil
}

// checkTopic reads all of the topic with this name, and compares it with a topic of the model.
func (i interval) checkTopic(ctx context.Context, broker, name, topic string) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	logs, err := readTopic(ctx, broker, name)
	if err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}
	for p, got := range logs {
		if err := i.compare(topic, p, got); err != nil {
			return fmt.Errorf("%s/%d: %w", name, p, err)
		}
	}
	return nil
}

func newClient(brokers []string, options ...kgo.Opt) (*kgo.Client, error) {
	const soon = 50 * time.Millisecond
	return kgo.NewClient(append(options, kgo.SeedBrokers(brokers...), kgo.MetadataMinAge(soon), kgo.FetchMaxWait(4*soon),
		kgo.RetryBackoffFn(func(int) time.Duration { return soon }))...)
}

func readTopic(ctx context.Context, broker, topic string) (logs [partitions]observedLog, err error) {
	c, err := newClient([]string{broker}, kgo.ConsumeTopics(topic), kgo.KeepRetryableFetchErrors())
	if err != nil {
		return logs, err
	}
	defer c.Close()
	ends, err := listOffsets(ctx, c, topic, latest)
	for p := range logs {
		logs[p] = observedLog{end: ends[p], records: map[int64]*kgo.Record{}}
	}
	var next [partitions]int64
	var retried error
	for next != ends && err == nil {
		fetches := c.PollFetches(ctx)
		for r := range fetches.RecordsAll() {
			logs[r.Partition].records[r.Offset], next[r.Partition] = r, r.Offset+1
		}
		for _, e := range fetches.Errors() {
			if ctx.Err() != nil || errors.Is(e.Err, kerr.CorruptMessage) {
				err = fmt.Errorf("at the offsets %v of %v: %w", next, ends, errors.Join(e.Err, retried))
			}
			retried = e.Err
		}
	}
	if err != nil {
		return logs, err
	}
	starts, err := listOffsets(ctx, c, topic, earliest) // last, because retention goes on during the read
	for p := range logs {
		logs[p].start = starts[p]
	}
	return logs, err
}

func listOffsets(ctx context.Context, c *kgo.Client, topic string, timestamp int64) (offsets [partitions]int64, err error) {
	err = retry(ctx, func() error {
		listed, err := kadm.NewClient(c).ListOffsetsAfterMilli(ctx, timestamp, topic)
		for p := range offsets {
			offsets[p] = listed[topic][int32(p)].Offset
		}
		if err = errors.Join(err, listed.Error()); err == nil && len(listed[topic]) != partitions {
			return fmt.Errorf("it has %d partitions", len(listed[topic]))
		}
		return err
	})
	return offsets, err
}

// retry repeats a request that fails while leaders change.
func retry(ctx context.Context, request func() error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return backoff.Retry(ctx, backoff.Policy{Min: 20 * time.Millisecond, Max: 200 * time.Millisecond}, func() (bool, error) {
		err := request()
		return err != nil, err
	})
}
