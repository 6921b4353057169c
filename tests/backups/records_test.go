//go:build integration

package backups

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

func dial(t *testing.T, brokers string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(brokers, ",")...), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.FetchMaxWait(200*time.Millisecond))...)
	check(t, err)
	t.Cleanup(c.Close)
	return c
}

// createTopic takes settings as key=value.
func createTopic(t *testing.T, brokers, name string, partitions int32, settings ...string) {
	t.Helper()
	configs := map[string]*string{}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		configs[key] = &value
	}
	_, err := kadm.NewClient(dial(t, brokers)).CreateTopic(within(t), partitions, -1, configs, name)
	check(t, err)
}

// produce writes key=value pairs to a partition, each in its own batch. A key alone is a tombstone.
func produce(t *testing.T, brokers, topic string, partition int32, pairs ...string) {
	t.Helper()
	c := dial(t, brokers)
	defer c.Close()
	for _, pair := range pairs {
		r := &kgo.Record{Topic: topic, Partition: partition}
		r.Key, r.Value, _ = bytes.Cut([]byte(pair), []byte("="))
		check(t, c.ProduceSync(within(t), r).FirstErr())
	}
}

// read returns the committed records of a topic up to its high watermarks, so it fails if a transaction stays open.
func read(t *testing.T, brokers, topic string) (records []*kgo.Record) {
	t.Helper()
	ctx, c := within(t), dial(t, brokers, kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	defer c.Close()
	ends := map[int32]int64{}
	clustertest.Await(t, "the offsets of "+topic, func() bool {
		first, errFirst := kadm.NewClient(c).ListStartOffsets(ctx, topic)
		last, errLast := kadm.NewClient(c).ListEndOffsets(ctx, topic)
		clear(ends)
		last.Each(func(o kadm.ListedOffset) {
			if o.Offset > first[topic][o.Partition].Offset {
				ends[o.Partition] = o.Offset
			}
		})
		return errors.Join(errFirst, errLast, first.Error(), last.Error()) == nil
	})
	for c.AddConsumeTopics(topic); len(ends) > 0; {
		fetches := c.PollFetches(ctx)
		check(t, fetches.Err())
		for _, r := range fetches.Records() {
			if r.Offset+1 >= ends[r.Partition] {
				delete(ends, r.Partition)
			}
			if !r.Attrs.IsControl() {
				records = append(records, r)
			}
		}
	}
	slices.SortStableFunc(records, func(a, b *kgo.Record) int { return int(a.Partition - b.Partition) })
	return records
}

// contents is all that a consumer sees of a topic's records.
func contents(t *testing.T, m *cluster.Member, topic string) (lines []string) {
	t.Helper()
	for _, r := range read(t, m.KafkaAddr(), topic) {
		lines = append(lines, fmt.Sprintf("%d/%d e%d t%d %s=%s %v", r.Partition, r.Offset, r.LeaderEpoch, r.Timestamp.UnixMilli(),
			r.Key, r.Value, r.Headers))
	}
	return lines
}

func wantContents(t *testing.T, m *cluster.Member, topic string, want []string) {
	t.Helper()
	if got := contents(t, m, topic); len(want) == 0 || !slices.Equal(got, want) {
		t.Fatalf("topic %s has %d records, want %d:\n%.80q\n%.80q", topic, len(got), len(want), got, want)
	}
}
