package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/stored"
)

// perPartition is how many records the topics of this file have in each partition.
const perPartition = 6

// consumeInvoices leaves a consumer group (KIP-848) whose member has committed another offset in each partition, and has left.
func consumeInvoices(ctx context.Context, m *cluster.Member, w *stored.Written) error {
	x := &stored.Consumed{Group: "billing", Topic: "invoices"}
	w.Consumed = x
	if err := produceNumbered(ctx, m, x.Topic); err != nil {
		return err
	}
	member, err := kgo.NewClient(kgo.SeedBrokers(m.KafkaAddr()), kgo.ConsumeTopics(x.Topic), kgo.ConsumerGroup(x.Group),
		kgo.ServerSideBalancer(), kgo.DisableAutoCommit())
	if err != nil {
		return err
	}
	defer member.Close()
	var records, done []*kgo.Record
	for len(records) < perPartition*stored.Partitions {
		fetches := member.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		records = append(records, fetches.Records()...)
	}
	for _, r := range records {
		if r.Offset < 2+int64(r.Partition) {
			done = append(done, r)
		} else {
			x.Remaining = append(x.Remaining, string(r.Value))
		}
	}
	if err := member.CommitRecords(ctx, done...); err != nil {
		return err
	}
	d, err := m.Client().DescribeGroup(ctx, x.Group)
	if err == nil && d.Kind != "consumer" {
		err = fmt.Errorf("the group is of the kind %q", d.Kind)
	}
	return err
}

// shareMails leaves a share group that has accepted the records at even offsets, and no others. Its last member outlives the nodes,
// and holds the records that it has not accepted.
func shareMails(ctx context.Context, m *cluster.Member, w *stored.Written) error {
	x := &stored.Consumed{Group: "senders", Topic: "mails"}
	w.Shared = x
	err := m.Client().AlterGroupConfigs(ctx, x.Group, client.SettingsChange{Set: map[string]string{
		"share.auto.offset.reset": "earliest", "share.record.lock.duration.ms": "3600000", "share.delivery.count.limit": "25",
		// The stored member keeps its partitions until its session ends, and the tests wait for that.
		"share.session.timeout.ms": "2000", "share.heartbeat.interval.ms": "200",
	}})
	if err := errors.Join(err, produceNumbered(ctx, m, x.Topic)); err != nil {
		return err
	}
	for p := range record.Partition(stored.Partitions) {
		for offset := 1; offset < perPartition; offset += 2 {
			x.Remaining = append(x.Remaining, numbered(x.Topic, p, offset))
		}
	}
	// A member polls only once, because its next poll would accept all that it holds.
	for toAccept := perPartition*stored.Partitions - len(x.Remaining); ; {
		member, err := kgo.NewClient(kgo.SeedBrokers(m.KafkaAddr()), kgo.ConsumeTopics(x.Topic), kgo.ShareGroup(x.Group))
		if err != nil {
			return err
		}
		fetches := member.PollFetches(ctx)
		for _, r := range fetches.Records() {
			if r.Offset%2 == 0 {
				r.Ack(kgo.AckAccept)
				toAccept--
			}
		}
		if err := errors.Join(fetches.Err(), member.FlushAcks(ctx)); err != nil || toAccept == 0 {
			return err
		}
		member.Close()
	}
}

func produceNumbered(ctx context.Context, m *cluster.Member, topic string) error {
	_, err := m.Client().CreateTopic(ctx, client.NewTopic{Name: topic, Partitions: stored.Partitions})
	for p := range record.Partition(stored.Partitions) {
		for offset := 0; offset < perPartition && err == nil; offset++ {
			_, err = m.Client().Produce(ctx, client.Record{Topic: topic, Value: []byte(numbered(topic, p, offset))}.At(p))
		}
	}
	return err
}

func numbered(topic string, p record.Partition, offset int) string {
	return fmt.Sprintf("%s/%d@%d", topic, p, offset)
}
