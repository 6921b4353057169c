//go:build node || integration

package stored

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

// Goal: a stored consumer group (KIP-848) continues its handover. Method: the members send heartbeats with their stored epochs, and
// "b" gets its partition only after "a" has revoked it.
func TestStoredConsumerGroup(t *testing.T) {
	archives, _ := filepath.Glob("testdata/*-consumers*.tar.zst")
	if len(archives) == 0 {
		t.Fatal("there is no archive")
	}
	for _, archive := range archives {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "data")
			if _, err := Unpack(archive, dir); err != nil {
				t.Fatal(err)
			}
			m := clustertest.Start(t, cluster.Config{DataDir: dir, Kafka: "127.0.0.1:0"})
			handoverGoesOn(t, t.Context(), m)
		})
	}
}

func handoverGoesOn(t *testing.T, ctx context.Context, m *cluster.Member) {
	c, err := kgo.NewClient(kgo.SeedBrokers(m.KafkaAddr()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	heartbeat := func(member string, instance *string, want string) {
		t.Helper()
		req := kmsg.ConsumerGroupHeartbeatRequest{
			Group: "handover", MemberID: member, InstanceID: instance, MemberEpoch: 2, RebalanceTimeoutMillis: -1,
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		r, err := req.RequestWith(ctx, c)
		if err != nil || r.Assignment == nil {
			t.Fatalf("member %s: %+v, %v", member, r, err)
		}
		got := fmt.Sprint("epoch ", r.MemberEpoch)
		for _, topic := range r.Assignment.Topics {
			got += fmt.Sprint(" ", topic.Partitions)
		}
		if got != want {
			t.Errorf("member %s has %s, want %s", member, got, want)
		}
	}
	heartbeat("b", nil, "epoch 3")
	heartbeat("a", new("one"), "epoch 3 [0]")
	heartbeat("b", nil, "epoch 3 [1]")
}
