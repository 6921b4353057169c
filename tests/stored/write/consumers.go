package main

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
)

// beginHandover leaves a consumer group (KIP-848) in which the static member "a" has yet to revoke a partition for "b". Both
// subscribe with a pattern.
func beginHandover(ctx context.Context, m *cluster.Member) error {
	if _, err := m.Client().CreateTopic(ctx, client.NewTopic{Name: "handover", Partitions: 2}); err != nil {
		return err
	}
	// The members send no more heartbeats, and must outlast the rest of the writing.
	patient := client.SettingsChange{Set: map[string]string{"consumer.session.timeout.ms": "1800000"}}
	if err := m.Client().AlterGroupConfigs(ctx, "handover", patient); err != nil {
		return err
	}
	c, err := kgo.NewClient(kgo.SeedBrokers(m.KafkaAddr()))
	if err != nil {
		return err
	}
	defer c.Close()
	a := kmsg.ConsumerGroupHeartbeatRequest{
		Group: "handover", MemberID: "a", RebalanceTimeoutMillis: 300_000, SubscribedTopicRegex: new("hand.*"),
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	b := a
	a.InstanceID, b.MemberID = new("one"), "b"
	if err := heartbeatUntil(ctx, c, &a, 2); err != nil {
		return err
	}
	if err := heartbeatUntil(ctx, c, &b, 0); err != nil {
		return err
	}
	return heartbeatUntil(ctx, c, &a, 1)
}

// heartbeatUntil returns when a member is assigned so many partitions. It acknowledges nothing.
func heartbeatUntil(ctx context.Context, c *kgo.Client, req *kmsg.ConsumerGroupHeartbeatRequest, partitions int) error {
	for tick := time.Tick(100 * time.Millisecond); ; <-tick {
		r, err := req.RequestWith(ctx, c)
		if err == nil {
			err = kerr.ErrorForCode(r.ErrorCode)
		}
		if err != nil || partitions == 0 {
			return err
		}
		req.MemberEpoch, req.Topics = r.MemberEpoch, nil
		if a := r.Assignment; a != nil && len(a.Topics) == 1 && len(a.Topics[0].Partitions) == partitions {
			return nil
		}
	}
}
