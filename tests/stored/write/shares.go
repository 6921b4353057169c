package main

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
)

// shareRecords leaves a share group with a record in each state, named by its value. Its dead-letter topic is missing.
func shareRecords(ctx context.Context, m *cluster.Member) error {
	if _, err := m.Client().CreateTopic(ctx, client.NewTopic{Name: "shared", Partitions: 1}); err != nil {
		return err
	}
	admin, err := kgo.NewClient(kgo.SeedBrokers(m.KafkaAddr()), kgo.DefaultProduceTopic("shared"))
	if err != nil {
		return err
	}
	defer admin.Close()
	for _, value := range []string{"removed", "released", "accepted", "rejected"} {
		if err := admin.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr(); err != nil {
			return err
		}
	}
	for _, request := range shareSetup() { // TestStoredShares finds any that was refused
		if _, err := admin.Request(ctx, request); err != nil {
			return err
		}
	}
	worker, err := kgo.NewClient(kgo.SeedBrokers(m.KafkaAddr()), kgo.ShareGroup("share.workers"), kgo.ConsumeTopics("shared"))
	if err != nil {
		return err
	}
	defer worker.Close()
	records := worker.PollFetches(ctx).Records()
	if len(records) != 3 {
		return fmt.Errorf("the share group got %d records, want 3", len(records))
	}
	records[1].Ack(kgo.AckAccept)
	records[2].Ack(kgo.AckReject)
	return worker.FlushAcks(ctx)
}

// shareSetup configures the group, starts it at the first record, and deletes that record.
func shareSetup() []kmsg.Request {
	return []kmsg.Request{
		&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "share.workers",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
				{Name: "errors.deadletterqueue.topic.name", Value: new("shared-dead")},
				{Name: "errors.deadletterqueue.copy.record.enable", Value: new("true")},
			},
		}}},
		&kmsg.AlterShareGroupOffsetsRequest{GroupID: "share.workers", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
			Topic: "shared", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}},
		}}},
		&kmsg.DeleteRecordsRequest{TimeoutMillis: 30_000, Topics: []kmsg.DeleteRecordsRequestTopic{{
			Topic: "shared", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}},
		}}},
	}
}
