//go:build node || integration

package stored

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// resumes has a new member of the consumer group read on. The control is a group without offsets, which must get more.
func (x *Consumed) resumes(t *testing.T, ctx context.Context, m *cluster.Member) {
	if d, err := m.Client().DescribeGroup(ctx, x.Group); err != nil || d.Kind != "consumer" {
		t.Errorf("the group is %+v, %v", d, err)
	}
	x.appendEnds(t, ctx, m)
	if got := x.readToEnds(t, ctx, m, kgo.ConsumerGroup(x.Group), kgo.ServerSideBalancer()); !slices.Equal(got, x.Remaining) {
		t.Errorf("the group has read %q, want %q", got, x.Remaining)
	}
	if got := x.readToEnds(t, ctx, m, kgo.ConsumerGroup("new"), kgo.ServerSideBalancer()); len(got) <= len(x.Remaining) {
		t.Errorf("a group without offsets has read only %q", got)
	}
}

// redelivers has a new member of the share group accept what is left. The control is a reader without a group, which must get more.
func (x *Consumed) redelivers(t *testing.T, ctx context.Context, m *cluster.Member) {
	x.appendEnds(t, ctx, m)
	// A member that misses a heartbeat of its short session gets its records twice.
	if got := slices.Compact(x.readToEnds(t, ctx, m, kgo.ShareGroup(x.Group))); !slices.Equal(got, x.Remaining) {
		t.Errorf("the share group has got %q, want %q", got, x.Remaining)
	}
	if got := x.readToEnds(t, ctx, m); len(got) <= len(x.Remaining) {
		t.Errorf("a reader without a group has read only %q", got)
	}
}

func endOf(p record.Partition) string { return fmt.Sprint("the end of ", p) }

// appendEnds adds a record to each partition, by which readToEnds knows that nothing more comes.
func (x *Consumed) appendEnds(t *testing.T, ctx context.Context, m *cluster.Member) {
	for p := range record.Partition(Partitions) {
		if _, err := m.Client().Produce(ctx, client.Record{Topic: x.Topic, Value: []byte(endOf(p))}.At(p)); err != nil {
			t.Fatal(err)
		}
		x.Remaining = append(x.Remaining, endOf(p))
	}
	slices.Sort(x.Remaining)
}

// readToEnds returns the values that a Kafka client gets up to the last record of each partition, sorted.
func (x *Consumed) readToEnds(t *testing.T, ctx context.Context, m *cluster.Member, opts ...kgo.Opt) (values []string) {
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(m.KafkaAddr()), kgo.ConsumeTopics(x.Topic), kgo.FetchMaxWait(50*time.Millisecond))...)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for p := range record.Partition(Partitions) {
		for !slices.Contains(values, endOf(p)) {
			fetches := c.PollFetches(ctx)
			if ctx.Err() != nil {
				t.Fatalf("after %q: %v", values, fetches.Err())
			}
			fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
		}
	}
	slices.Sort(values)
	return values
}
